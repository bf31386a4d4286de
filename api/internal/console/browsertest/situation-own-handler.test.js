// The company's own handler breaks. With only a chat channel and the console, its backlog is delivered.

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";

import { button, clipboard, createAccount, follow, link, openConsole, rows, see, unfold, visit } from "./harness/console.js";
import { checkView, screenshot, startReceiver, startServer, until } from "./harness/index.js";
import { newCustomer } from "./portal-fixture.js";

// Slack refuses a body without a text.
const channel = [];
const slack = await startReceiver(({ body }) => {
  const { text } = JSON.parse(body);
  if (!text) return { status: 400, body: "no_text" };
  channel.push(text);
  return { body: "ok" };
});
const server = await startServer(`--events-url=${slack.url}/services/T0/B0/secret`, "--svix-retry-schedule=30m", "--portal-egress-allow=127.0.0.1/32");

/** Creates an account with an inbox, whose handler refuses what the provider has not signed. */
async function shop() {
  const account = await createAccount(server);
  const handler = await startReceiver(({ headers }) => {
    if (!headers["x-hub-signature-256"]) return { status: 400, body: "no signature" };
    return { status: handler.hasBug ? 500 : 200 };
  });
  const inbox = await account.api("POST", "/api/v1/inbox", { uid: "github", provider: "github", secret: "s3cret" });
  const endpoint = await account.api("POST", "/api/v1/app/github/endpoint", { url: `${handler.url}/hooks/private-path` });
  let count = 0;
  async function receive() {
    const body = JSON.stringify({ number: ++count });
    const signature = `sha256=${createHmac("sha256", "s3cret").update(body).digest("hex")}`;
    const headers = { "Content-Type": "application/json", "X-GitHub-Delivery": `d-${count}`, "X-GitHub-Event": "push", "X-Hub-Signature-256": signature };
    assert.equal((await fetch(inbox.url, { method: "POST", headers, body })).status, 200);
  }
  const seeCount = (status, n) => until(`${n} ${status}`, async () => (await account.api("GET", `/v1/deliveries?status=${status}`)).data.length === n);
  return { account, handler, inbox, endpoint, receive, seeCount };
}

const box = (page, kind) => page.locator(`.condition[data-kind=${kind}]`);

test("an alert arrives, the overview shows one outage, and one click delivers the backlog", async (t) => {
  const { account, handler, inbox, receive, seeCount } = await shop();
  const customer = await newCustomer({ ...server, api: account.api });
  await customer.addEndpoint();
  customer.receiver.respond = () => ({ status: 500 });
  for (let i = 0; i < 4; i++) await customer.send({}, 0);
  handler.hasBug = true;
  for (let i = 0; i < 3; i++) await receive();
  await account.send("dead_letter", `${handler.url}/orders`, { headers: { "X-Hub-Signature-256": "x" }, delivery: { max_attempts: 1 } });
  const alert = await until("the alert", () => channel.find((text) => text.includes("of github")));
  assert.match(alert, /^Warning: The endpoint 127\.0\.0\.1:\d+ of github is failing \(500 Internal Server Error\); 3 messages wait\./);

  const page = await openConsole(t, server, account.key);
  const own = page.getByRole("region", { name: "Conditions" }).locator("> .condition");
  assert.equal(await own.count(), 1);
  assert.match(await own.locator("> summary").textContent(), /^Failing .* of github is failing .*Destination failing/);
  assert.ok(await page.locator(".chart rect.bad:not([height='0'])").count() > 0);
  await checkView(page, "own-handler-1-overview");
  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok(await own.locator("> summary > .line-text").evaluate((text) => text.scrollWidth <= text.clientWidth), "the line is cut");
  await page.setViewportSize({ width: 1200, height: 800 });

  await follow(link(await unfold(own), "Show failures").first());
  const row = rows(page, "Failures").first();
  await see(row, "Your inbox's handler"); // although a customer has more failures
  await checkView(page, "own-handler-2-failures");
  const plans = async () => (await account.api("GET", `/v1/deliveries?app=${inbox.id}`)).data.map((delivery) => delivery.next_attempt_at);
  const planned = await plans();
  const tryRepair = async (result) => {
    await button(row, "Retry now").click();
    await until("the attempts", async () => (await account.api("GET", "/v1/jobs")).data[0]?.attempts?.[result] === 3);
    await page.clock.runFor(4000);
  };
  await tryRepair("failed");
  await see(rows(page, "Jobs").first(), "0 of 3 delivered, 3 failed");
  assert.deepEqual(await plans(), planned);
  handler.hasBug = false;
  await tryRepair("delivered");
  await seeCount("delivered", 3);
  await see(rows(page, "Jobs").first(), "3 of 3 delivered");
  await screenshot(page, "own-handler-3-delivered");
});

test("a handler that works again has a notice, whose button delivers its backlog", async (t) => {
  const { account, handler, receive, seeCount } = await shop();
  handler.hasBug = true;
  for (let i = 0; i < 2; i++) await receive();
  await seeCount("retrying", 2);
  handler.hasBug = false;
  await receive();
  await until("the notice", async () => (await account.api("GET", "/v1/conditions")).data.some(({ kind }) => kind === "retries_waiting"));

  const page = await openConsole(t, server, server.adminToken);
  const notice = await unfold(box(page, "retries_waiting"));
  await see(notice, "accepts deliveries, but 2 deliveries wait for a retry");
  await checkView(page, "own-handler-4-notice");
  await button(notice, "Retry now").click();
  await seeCount("delivered", 3);
  assert.deepEqual((await account.api("GET", "/v1/conditions")).data, []);
});

test("a request of an inbox is copied with its own headers, and a paused path can be resumed", async (t) => {
  const { account, handler, receive, seeCount } = await shop();
  await receive();
  await seeCount("delivered", 1);
  const [{ queue_id: id }] = (await account.api("GET", "/v1/deliveries")).data;
  const page = await openConsole(t, server, account.key, `/deliveries/${id}`);
  await button(page, "Copy as curl").click();
  await see(page, "Copied");
  assert.match(await clipboard(page), /--header 'X-Github-Event: push'/i);

  await account.send("delivered", `${handler.url}/orders`, { headers: { "X-Hub-Signature-256": "x" } });
  await account.api("POST", `/v1/destinations/${encodeURIComponent(handler.url)}/pause?path=/orders`);
  await visit(page, "/destinations");
  await button(page, `Resume ${handler.url}/orders`).click();
  await until("the end of the pause", async () => (await account.api("GET", "/v1/destinations?state=paused")).data.length === 0);
});

test("a refused test event raises nothing, and leads to a real message", async (t) => {
  const { account, handler, inbox, endpoint, receive, seeCount } = await shop();
  await receive();
  await seeCount("delivered", 1);
  const page = await openConsole(t, server, account.key);
  await visit(page, `/inboxes/${inbox.id}/endpoints/${endpoint.id}`);
  await button(page, "Send test event").click();
  await button(page.getByRole("dialog"), "Send").click();
  await seeCount("dead_letter", 1);
  await page.clock.runFor(4000);
  await see(page, "A refusal is expected,");
  await checkView(page, "own-handler-5-test");
  assert.deepEqual((await account.api("GET", "/v1/conditions")).data, []);

  await button(page, "Replay a real message").click();
  await see(page, "Received request");
  await page.getByRole("button", { name: /^Replay msg_/ }).click();
  await until("the replay", () => handler.requests.length === 3);
  assert.equal(handler.requests[2].body, handler.requests[0].body);
});
