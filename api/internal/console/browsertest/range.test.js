// The fields for a range of times. The browser's zone is New York.

import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, createAccount, field, follow, link, loaded, openConsole, see, seeRows,
} from "./harness/console.js";
import { checkView, startReceiver, startServer } from "./harness/index.js";

const server = await startServer();
const receiver = await startReceiver();

/** Applies the filters, and returns the range that the page then asks the server for. */
async function apply(page) {
  let asked;
  const record = (request) => request.url().includes("/v1/deliveries?") && (asked = new URL(request.url()));
  page.on("request", record);
  await follow(button(page, "Apply"));
  page.off("request", record);
  return ["since", "until"].map((name) => asked.searchParams.get(name)?.replace(":00.000Z", ""));
}

test("periods stay relative, and dates need no time, also when the clocks change", async (t) => {
  const account = await createAccount(server);
  await account.send("delivered", receiver.url);
  const page = await openConsole(t, server, account.key, "/deliveries?since=1h");
  await seeRows(page, "Deliveries", 1);

  await page.clock.setFixedTime("2025-03-10T15:30:00Z"); // the day before had 23 hours
  for (const [period, want] of [
    ["Last hour", ["2025-03-10T14:30", undefined]],
    ["Today", ["2025-03-10T04:00", undefined]],
    ["Last 7 days", ["2025-03-03T15:30", undefined]],
    ["Yesterday", ["2025-03-09T05:00", "2025-03-10T04:00"]],
  ]) {
    await field(page, "Created").selectOption(period);
    assert.deepEqual(await apply(page), want, period);
  }
  assert.equal(new URL(page.url()).search, "?since=yesterday");
  await see(page, "No deliveries match");
  await page.clock.setFixedTime("2025-11-03T15:30:00Z"); // the day before had 25 hours
  await page.reload();
  await loaded(page);
  assert.deepEqual(await apply(page), ["2025-11-02T04:00", "2025-11-03T05:00"]);

  await field(page, "Created").selectOption("Between dates");
  await field(page, "From").fill("2025-11-02");
  await field(page, "Until").fill("2025-11-01");
  assert.match(await field(page, "Until").evaluate((input) => input.validationMessage), /after the start/);
  await field(page, "Until").fill("2025-11-02");
  assert.deepEqual(await apply(page), ["2025-11-02T04:00", "2025-11-03T05:00"]);
  await field(page, "From, time (optional)").fill("14:02");
  assert.deepEqual(await apply(page), ["2025-11-02T19:02", "2025-11-03T05:00"]);
  const shown = ["From", "From, time (optional)", "Until", "Until, time (optional)"];
  assert.deepEqual(await Promise.all(shown.map((name) => field(page, name).inputValue())),
    ["2025-11-02", "14:02", "2025-11-02", ""]);
  await checkView(page, "console-range");
  await follow(link(page, "Clear"));
  await seeRows(page, "Deliveries", 1);
});
