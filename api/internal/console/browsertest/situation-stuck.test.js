// Work waits for a person. The overview says so, and leads to the step that ends it.

import assert from "node:assert/strict";
import { test } from "node:test";

import { button, createAccount, follow, link, openConsole, replyByPath, rows, see, unfold } from "./harness/console.js";
import { checkView, startReceiver, startServer, until } from "./harness/index.js";
import { newCustomer } from "./portal-fixture.js";

const server = await startServer("--portal-egress-allow=127.0.0.1/32", "--svix-retry-schedule=10ms");
const receiver = await startReceiver(replyByPath);
const { url } = receiver;

// A run is missed at the next full minute, because its URL group is gone. The last test looks at it.
const planner = await createAccount(server);
const addGroup = () => planner.api("POST", "/v2/topics/reports/endpoints", { endpoints: [{ url: `${url}/report` }] });
await addGroup();
const created = await fetch(`${server.url}/v2/schedules/reports`, {
  method: "POST", headers: { Authorization: `Bearer ${planner.key}`, "Upstash-Cron": "* * * * *", "Upstash-Schedule-Id": "report" },
});
assert(created.ok, await created.text());
await planner.api("DELETE", "/v2/topics/reports");

const box = (page, kind) => page.locator(`.condition[data-kind=${kind}]`);

/** Skips the page's waits for its next update, until a condition is shown or gone. */
function waitFor(page, kind, isShown = true) {
  return until(`${kind} to be ${isShown ? "raised" : "cleared"}`, async () => {
    if ((await box(page, kind).count() > 0) === isShown) return true;
    await page.clock.runFor(1000);
  });
}

async function seeCleared(page, kind) {
  await follow(link(page, "Overview").first());
  await waitFor(page, kind, false);
}

/** Creates an account with one customer, who has one endpoint. */
async function shop() {
  const account = await createAccount(server);
  await server.api("PATCH", `/v1/accounts/${account.id}`, { trusted: true }, server.adminToken);
  const customer = await newCustomer({ ...server, api: account.api });
  return { account, customer, endpoint: await customer.addEndpoint() };
}

test("a blocked endpoint never looks healthy, also after a test event, until support skips the message", async (t) => {
  const { account, customer, endpoint } = await shop();
  await customer.api("PUT", `/endpoint/${endpoint.id}/order`, { ordered: true });
  customer.receiver.respond = ({ body }) => ({ status: body.includes("bad") ? 500 : 200 });
  await customer.send({ payload: { bad: true } }, 2);
  for (let i = 0; i < 4; i++) await customer.send({}, 0);
  const { id: ping } = await customer.api("POST", `/endpoint/${endpoint.id}/send-test`, { eventType: "svix.ping" });
  await until("the test event", async () => (await customer.api("GET", `/attempt/msg/${ping}`)).data[0]?.status === 0);

  const portal = await customer.open(t);
  await see(rows(portal, "Endpoints"), /Blocked since .*4 messages waiting/);
  await checkView(portal, "portal-blocked-list");
  await follow(link(portal, endpoint.url));
  await see(box(portal, "endpoint_blocked"), "A failed message blocks the order.");
  assert.doesNotMatch(await portal.locator("main").innerText(), /Healthy|harepost /);
  await checkView(portal, "portal-blocked");

  const { api_key: support } = await account.api("POST", "/v1/keys", { scope: "support" });
  const page = await openConsole(t, server, support);
  for (const list of ["Applications", "Destinations"]) {
    await follow(link(page, list));
    await see(rows(page, list), "Blocked");
  }
  await follow(link(page, "Overview"));
  await checkView(page, "overview-blocked");
  await follow(link(await unfold(box(page, "endpoint_blocked")), "Open endpoint"));
  await button(page, "Skip this message").click();
  await button(page, "Skip").click();
  await until("the waiting messages", () => customer.receiver.requests.length === 7);
  await seeCleared(page, "endpoint_blocked");
  await see(portal, /^Healthy$/);
});

test("an endpoint whose filter drops every message is not idle, until the filter lets one pass", async (t) => {
  const { account, customer, endpoint } = await shop();
  await customer.api("PUT", `/endpoint/${endpoint.id}/filter`, { filter: { data: { currency: "GBP" } } });
  for (let i = 0; i < 25; i++) await customer.send({}, 0);
  const page = await openConsole(t, server, account.key);
  await waitFor(page, "endpoint_filtered");
  await see(page, "Nothing is wrong on your side");
  const portal = await customer.open(t, `/endpoints/${endpoint.id}`);
  await box(portal, "endpoint_filtered").waitFor();
  assert.doesNotMatch(await portal.locator("main").innerText(), /Idle|Nothing was sent/);

  await follow(link(await unfold(box(page, "endpoint_filtered")), "Open endpoint"));
  await follow(link(page, "Open the filter"));
  await follow(link(page, "Advanced settings"));
  await button(page, "Remove the filter").click();
  await button(page, "Remove").click();
  await see(page, "The filter is removed");
  await seeCleared(page, "endpoint_filtered");
});

test("an endpoint that its receiver has disabled is enabled on its page", async (t) => {
  const { account, customer } = await shop();
  customer.receiver.respond = () => ({ status: 410, headers: { "webhook-delivery": "disable" } });
  await customer.send();
  const page = await openConsole(t, server, account.key);
  await waitFor(page, "endpoint_disabled");
  await follow(link(await unfold(box(page, "endpoint_disabled")), "Open endpoint"));
  await button(box(page, "endpoint_disabled"), "Enable").click();
  await button(page, "Not now").click();
  await seeCleared(page, "endpoint_disabled");
});

test("a paused queue and a paused destination are notices, until they are resumed", async (t) => {
  const account = await createAccount(server);
  await account.api("POST", "/v1/queues", { name: "imports", paused: true });
  await account.sendMany(30, { target: `${url}/imports`, body: 1, queue: "imports" });
  await account.api("POST", "/v1/destinations/flow:billing/pause");
  await account.send("queued", url, { flow_key: "billing" });
  const page = await openConsole(t, server, account.key);
  await see(box(page, "queue_paused"), "30 deliveries");
  await see(page, "No errors or warnings");
  assert.equal(await page.getByRole("alert").count(), 0);
  await checkView(page, "overview-notices");

  await follow(link(await unfold(box(page, "queue_paused")), "Open queue"));
  await button(page, "Resume imports").click();
  await seeCleared(page, "queue_paused");
  await follow(link(await unfold(box(page, "destination_paused")), "Open destination"));
  await button(page, "Resume flow:billing").click();
  await seeCleared(page, "destination_paused");
  await see(page, "Nothing is wrong");
});

test("a waiting delivery names the dead letter that blocks its key, and a purge removes only that", async (t) => {
  const account = await createAccount(server);
  const skipped = await account.send("rejected", `${url}/410`, { ordering_key: "shop 7", on_failure: "skip" });
  const second = Math.floor(Date.now() / 1000);
  await until("the next second, by which a purge selects", () => Date.now() >= (second + 1) * 1000);
  const blocker = await account.send("rejected", `${url}/404`, { ordering_key: "shop 7" });
  const waiting = await account.send("queued", url, { ordering_key: "shop 7" });
  const page = await openConsole(t, server, account.key, `/deliveries/${waiting}`);
  await see(page, `The dead letter ${blocker} blocks it`);
  await follow(link(page, "Overview"));
  await follow(link(await unfold(box(page, "order_blocked")), "Open delivery"));
  await button(page, "Replay").waitFor();
  await checkView(page, "console-order-blocked");
  await button(page, "Purge").click();
  await see(page, "Purge 1 dead letter?");
  await button(page.getByRole("dialog"), "Purge").click();
  await until("the delivery", async () => (await account.api("GET", `/v1/deliveries/${waiting}`)).status === "delivered");
  assert.deepEqual((await account.api("GET", "/v1/dead-letters")).data.map((delivery) => delivery.queue_id), [skipped]);
  await seeCleared(page, "order_blocked");

  await follow(link(await unfold(box(page, "dead_letters")), "Show dead letters"));
  await button(page, "Purge").click();
  await button(page.getByRole("dialog"), "Purge").click();
  await seeCleared(page, "dead_letters");
});

test("one failing job is one line, which opens to the advice for its schedule and its dead letters", async (t) => {
  const account = await createAccount(server);
  const delivery = { max_attempts: 2, base_delay_ms: 100, jitter: "none" };
  await account.api("PUT", "/v1/schedules/export", { cron: "0 0 29 2 *", send: { target: `${url}/500`, delivery } });
  await account.api("POST", "/v1/schedules/export/run");
  await until("three conditions", async () => (await account.api("GET", "/v1/conditions")).data.length === 3);
  const page = await openConsole(t, server, account.key);
  const line = page.getByRole("region", { name: "Conditions" }).locator("summary:visible");
  assert.match(await line.textContent(), /^Destination failing .*HTTP 500.*(Schedule failing Dead letters|Dead letters Schedule failing)/);
  await line.click();
  await box(page, "schedule_failing").click();
  await see(box(page, "schedule_failing"), "harepost schedules get export");
  await see(box(page, "dead_letters"), "has 1 dead letter");
  await checkView(page, "overview-one-cause");
});

test("the operator resumes a suspended account beside its condition", async (t) => {
  const account = await createAccount(server);
  await server.api("PATCH", `/v1/accounts/${account.id}`, { suspended: true }, server.adminToken);
  const own = await openConsole(t, server, account.key);
  await unfold(box(own, "account_suspended"));
  assert.equal(await button(own, "Resume account").count(), 0);
  const page = await openConsole(t, server, server.adminToken);
  await button(await unfold(box(page, "account_suspended")), "Resume account").click();
  await waitFor(page, "account_suspended", false);
});

test("a missed run is on the overview, until support makes up for it", async (t) => {
  const { api_key: support } = await planner.api("POST", "/v1/keys", { scope: "support" });
  const page = await openConsole(t, server, support);
  await waitFor(page, "schedule_missed");
  await planner.api("POST", "/v1/schedules/report/pause");
  await addGroup();
  await follow(link(await unfold(box(page, "schedule_missed")), "Open schedule"));
  await see(box(page, "schedule_missed"), "The schedule report has missed");
  await checkView(page, "schedule-missed");
  await button(page, "Run now").click();
  await waitFor(page, "schedule_missed", false);
  assert.equal(await button(page, "Run now").count(), 0, "the server would refuse a second run");
  await seeCleared(page, "schedule_missed");
  await see(page, "Nothing is wrong");
});
