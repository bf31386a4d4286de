// "Is anything wrong?" The operator looks at all accounts, and follows each figure to its list.

import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, createAccount, field, follow, link, moreFilters, openConsole, replyByPath, rows, see, seeRows, unfold,
} from "./harness/console.js";
import { checkPage, checkView, startReceiver, startServer, steps, until } from "./harness/index.js";

const server = await startServer("--svix-retry-schedule=1h");
const receiver = await startReceiver(replyByPath);
const { url } = receiver;
const [shop, bank] = [await createAccount(server, "Shop"), await createAccount(server, "Bank")];

/**
 * Creates a customer with one endpoint, and waits for the first attempts of its messages.
 * @param {typeof shop} account
 * @param {string} name
 * @param {string} target
 * @param {string[]} types
 */
async function customer({ api }, name, target, types) {
  const { id } = await api("POST", "/api/v1/app", { name, uid: name.split(" ")[0].toLowerCase() });
  await api("POST", `/api/v1/app/${id}/endpoint`, { url: target });
  for (const eventType of types) await api("POST", `/api/v1/app/${id}/msg`, { eventType, payload: {} });
  await until("the attempts", async () => (await api("GET", "/v1/deliveries?status=queued")).data.length === 0);
}

test("the overview says that nothing is wrong", async (t) => {
  const page = await openConsole(t, server, shop.key);
  await see(page, "Nothing is wrong");
});

test("the operator finds the failures of all accounts, and replays them", async (t) => {
  await customer(shop, "Acme Corp", `${url}/acme/500`, ["order.paid", "order.paid"]);
  await customer(bank, "Globex", `${url}/globex`, ["order.paid", "order.sent", "order.sent"]);
  await customer(shop, "Initech", `${url.replace("http", "https")}/tls`, ["order.paid"]);
  for (const account of [shop, bank, bank]) await account.send("rejected", `${url}/404`);
  await bank.send("queued", url, { delay_ms: 3_600_000 });

  const page = await openConsole(t, server, server.adminToken);
  await see(page.getByRole("alert"), "Needs attention");
  await see(await unfold(page.locator("[data-kind=dead_letters]", { hasText: "Bank" })), "Bank has 2 dead letters");
  await see(page.locator("[data-kind=destination_failing]"), "HTTP 404");
  await see(rows(page, "Endpoints that fail most"), `Acme Corp${url}/acme/500`);
  const busiest = await rows(page, "Applications with the most messages").allTextContents();
  assert.deepEqual(busiest, ["GlobexBank3", "Acme CorpShop2", "InitechShop1"]);
  await checkView(page, "console-overview-all");

  const step = steps(t, "replay another account's dead letters", 3);
  await step(() => follow(link(page, "Failed")));
  assert.equal(await field(page, "Account").inputValue(), "");
  await seeRows(page, "Failures", 2);
  const counts = await page.locator('td[data-label="Dead letters"]').allTextContents();
  assert.deepEqual(counts, ["2", "1"]);
  receiver.respond = () => ({});
  await step(() => button(rows(page, "Failures").filter({ hasText: "Bank" }), "Replay").click());
  await see(page, "2 dead letters will be replayed");
  await step(() => button(page, "Start replay").click());
  await see(rows(page, "Jobs").filter({ hasText: "Bank" }), "2 of 2 delivered");
  await until("the replay", async () => (await bank.api("GET", "/v1/deliveries?status=delivered")).data.length === 5);
  assert.equal((await shop.api("GET", "/v1/dead-letters")).data.length, 1);
});

test("each figure leads to a list that agrees with it", async (t) => {
  const page = await openConsole(t, server, server.adminToken);
  for (const [name, count] of Object.entries({ Accepted: 10, Delivered: 5, Pending: 4, "Failed attempts": 6 })) {
    await see(page, new RegExp(`^${name}${count}\\D`));
    await follow(link(page, name));
    await seeRows(page, "Deliveries", count);
    await follow(link(page, "Overview"));
  }
  await follow(link(page, "Median latency"));
  await see(rows(page, "Destinations"), "TLS failure (the target does not speak TLS");
  await checkView(page, "console-destinations-all");
  await button(page, `Pause ${url}/acme/500`).click();
  await button(page, `Resume ${url}/acme/500`).waitFor();
  assert.equal((await shop.api("GET", "/v1/destinations?state=paused")).data.length, 1);
});

test("lists name customers, filter by them, and never switch to an account", async (t) => {
  const page = await openConsole(t, server, server.adminToken, "/failures");
  await see(rows(page, "Failures"), "the target does not speak TLS");
  await checkView(page, "console-failures-all");
  await follow(link(page, "Deliveries"));
  await seeRows(page, "Deliveries", 10);
  await checkView(page, "console-deliveries-all");
  await moreFilters(page);
  await field(page, "Application").fill("Globex");
  await field(page, "Event type").fill("order.sent");
  await page.keyboard.press("Enter");
  await seeRows(page, "Deliveries", 2);
  await follow(link(page, `${url}/globex`).first());
  const panel = page.getByRole("complementary", { name: "Delivery" });
  await see(panel, "Attempt 1");
  assert.equal(new URL(page.url()).searchParams.get("account_id"), bank.id);
  assert.doesNotMatch(await panel.innerText(), /flow:ep_/);
  await checkView(page, "console-delivery-of-message");
  await follow(page.getByRole("link", { name: /^msg_/ }));
  assert.match(page.url(), /\/apps\/app_\w+\/messages\/msg_/);

  await page.goto("/console/settings");
  await see(page, "Choose an account");
  await checkPage(page, "console-choose-account");
  await follow(link(page, "Bank"));
  await see(page, "retry policy of Bank");
});
