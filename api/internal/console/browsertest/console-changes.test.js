import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, createAccount, field, follow, link, openConsole, replyByPath, rows, see,
} from "./harness/console.js";
import { checkPage, checkView, screenshot, startReceiver, startServer, until } from "./harness/index.js";

const server = await startServer("--max-timeout=1h");
const old = await startReceiver(replyByPath);
const LATER = { delay_ms: 3_600_000 };

test("a pending delivery is moved, changed and run, and links to its callback", async (t) => {
  const receiver = await startReceiver();
  await server.api("PATCH", `/v1/accounts/${server.accountId}`, { trusted: true }, server.adminToken); // to send credentials
  const { queue_id: id } = await server.api("POST", "/v1/send", {
    target: `${receiver.url}/v1`, body: { video: 7 }, ...LATER, queue: "renders",
    headers: { Authorization: "Bearer secret", "X-Old": "1" }, delivery: { timeout_ms: 900_000 }, retry_delay: "1000 * pow(2, retried)",
    callback: { target: `${old.url}/done` }, failure_callback: { target: `${old.url}/failed` },
  });
  const stored = () => server.api("GET", `/v1/deliveries/${id}`);
  const page = await openConsole(t, server, server.key, `/deliveries/${id}`);
  for (const text of ["15 min per attempt", "1000 * pow(2, retried)", "If it fails permanently"]) await see(page, text);
  await screenshot(page, "delivery-pending");

  const day = new Date(Date.now() + 3 * 86_400_000).toISOString().slice(0, 10);
  await button(page, "Move").click();
  await field(page, "Next attempt").fill(day);
  await field(page, "Next attempt, time (optional)").fill("09:30");
  await screenshot(page, "delivery-move");
  await button(page.getByRole("dialog"), "Move").click();
  await see(page, "The next attempt is moved");
  assert.match((await stored()).next_attempt_at, new RegExp(`^${day}T1[34]:30:00`)); // from New York's time

  await button(page, "Change").click();
  await field(page, "Target URL").fill(`${receiver.url}/v2`);
  await field(page, "Headers").fill((await field(page, "Headers").inputValue()).replace("X-Old: 1", "X-New: 2"));
  await field(page, "Attempts allowed").fill("9");
  await checkView(page, "delivery-change");
  await button(page, "Save").click();
  await see(page, "9 per send or replay");
  await see(page, /\/v2.*X-New: 2/s);

  await button(page, "Run now").click();
  const { path, headers } = await receiver.next();
  assert.deepEqual([path, headers.authorization, headers["x-old"], headers["x-new"]], ["/v2", "Bearer secret", undefined, "2"]);
  await link(page, "Report of attempt 1").waitFor();
  await checkView(page, "delivery-callbacks");
  await follow(link(page, "Report of attempt 1"));
  await see(page, "delivery.ended");
  await follow(link(page, id));
  await follow(link(page, "Show all reports"));
  await see(rows(page, "Deliveries"), `Callback of ${id}`);
  await screenshot(page, "deliveries-callbacks");
});

test("a filtered list follows a receiver that has moved, after a count", async (t) => {
  const account = await createAccount(server);
  const moved = await startReceiver();
  await account.sendMany(3, { target: `${old.url}/v1/orders`, labels: ["eu"], ...LATER });
  const other = await account.send("queued", `${old.url}/v1/orders`, LATER);
  await account.send("rejected", `${old.url}/v1/410`, { labels: ["eu"] });
  const page = await openConsole(t, server, account.key, "/deliveries?label=eu");
  await follow(link(page, "Change or cancel in bulk"));
  await field(page, "Old URL begins with").fill(`${old.url}/v1`);
  await field(page, "New URL begins with").fill("nowhere");
  await button(page, "Count first").click();
  await page.locator("[name=to][aria-invalid]").waitFor();
  await field(page, "New URL begins with").fill(`${moved.url}/v2`);
  await field(page, "Next attempt").selectOption("Now");
  await button(page, "Count first").click();
  await button(page, "Change 3 deliveries").waitFor();
  await field(page, "Include dead letters").check();
  assert.equal(await button(page, "Change 3 deliveries").count(), 0, "an edit discards the count");
  await button(page, "Count first").click();
  await button(page, "Change 4 deliveries").waitFor();
  await checkPage(page, "bulk-change");
  assert.equal(moved.requests.length, 0);

  await button(page, "Change 4 deliveries").click();
  await see(rows(page, "Jobs"), "4 of 4");
  await see(rows(page, "Jobs"), `${old.url}/v1 → ${moved.url}/v2`);
  await screenshot(page, "bulk-change-job");
  await until("the deliveries", () => moved.requests.length === 4);
  assert.deepEqual(moved.requests.map(({ path }) => path).sort(), ["/v2/410", "/v2/orders", "/v2/orders", "/v2/orders"]);
  assert.equal((await account.api("GET", `/v1/deliveries/${other}`)).target, `${old.url}/v1/orders`);

  // A list of dead letters must not reach the pending ones.
  await account.send("rejected", `${old.url}/v1/410`);
  await page.goto("/console/deliveries/change?status=dead");
  await field(page, "Next attempt").selectOption("Now");
  await button(page, "Count first").click();
  await button(page, "Change 1 delivery").waitFor();
});

test("a destination's quota is set, shown with its use, and reset", async (t) => {
  const account = await createAccount(server);
  const flow = { flow_key: "sms" };
  await account.send("delivered", old.url, flow);
  const page = await openConsole(t, server, account.key, "/destinations");
  await button(page, "Limit flow:sms").click();
  await field(page, "Quota of attempts").fill("1");
  await field(page, "Per period of").fill("6");
  await field(page, "Unit").selectOption("hours");
  await screenshot(page, "quota-dialog");
  await button(page, "Save limits").click();
  await see(page, "At most 1 per 6 hours");

  await account.send("delivered", old.url, flow);
  const id = await account.send("queued", old.url, flow);
  await page.goto(`/console/deliveries/${id}`);
  await see(page, "The flow has used its quota of 1 per 6 hours, until");
  await follow(link(page, "flow:sms"));
  await see(page, "1 of 1 attempt used");
  await checkView(page, "quota");
  await button(page, "Reset quota flow:sms").click();
  await button(page, "Reset").click();
  await until("the delivery", async () => (await account.api("GET", `/v1/deliveries/${id}`)).status === "delivered");
});
