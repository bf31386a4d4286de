import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";

import {
  button, clipboard, createAccount, field, follow, link, openConsole, rows, see, seeRows, unfold, visit,
} from "./harness/console.js";
import { checkPage, checkView, faultAt, MARKUP, screenshot, startReceiver, startServer, steps, until } from "./harness/index.js";

const server = await startServer();
const hmac = (secret, text) => createHmac("sha256", secret).update(text).digest("hex");
const dialog = (page) => page.getByRole("dialog");
const tab = (page, name) => link(page.getByRole("navigation", { name: "Inbox's pages" }), name);
const update = (page) => page.clock.runFor(2000);

/** Posts a webhook as GitHub does, and returns the response. */
function post(url, { secret = "s3cret", id = "d-1", event = "pull_request", body = '{"action":"opened","number":7}', type = "application/json" } = {}) {
  const headers = {
    "Content-Type": type, "X-GitHub-Delivery": id, "X-GitHub-Event": event, "X-Hub-Signature-256": `sha256=${hmac(secret, body)}`,
  };
  return fetch(url, { method: "POST", headers, body });
}

async function newInbox() {
  const account = await createAccount(server);
  const inbox = await account.api("POST", "/api/v1/inbox", { uid: "github-live", provider: "github", secret: "s3cret" });
  return { account, inbox };
}

test("a user adds an inbox, learns why a request is refused, and sees the first message arrive", async (t) => {
  const [account, handler] = await Promise.all([createAccount(server), startReceiver()]);
  const page = await openConsole(t, server, account.key, "/inboxes");
  const step = steps(t, "receive a first webhook", 5);
  await see(page, "No inboxes yet");
  await step(() => follow(link(page, "Add inbox")));
  await field(page, "Provider").selectOption("GitHub");
  await field(page, "Name").fill("github live");
  await field(page, "Forward to").fill(`${handler.url}/github`);
  await button(page, "Add inbox").click();
  await faultAt(page, "Name", /letters, digits/);
  await field(page, "Name").fill("github-live");
  await step(() => button(page, "Add inbox").click());

  for (const text of ["under Settings, Webhooks of the repository", "Waiting for the first request", "Not set"]) await see(page, text);
  await step(() => button(page, "Copy the URL").click());
  const url = await until("the URL", () => clipboard(page));
  await checkView(page, "inbox-waiting");
  await step(() => button(page, "Set secret").click());
  await field(page, "Secret").fill("s3cret");
  await step(() => button(dialog(page), "Save").click());
  await button(page, "Rotate secret").waitFor();

  assert.equal((await post(url, { secret: "other", body: MARKUP })).status, 401);
  await update(page);
  await see(page.getByRole("alert"), /last request was refused.*secret is not the sender's webhook secret/);
  await page.getByRole("list", { name: "Refused requests" }).getByText("Wrong signature").click();
  assert.equal(await field(page, "Received body").textContent(), MARKUP);
  assert.match(await field(page, "Received headers").textContent(), /X-Hub-Signature-256: \(hidden\)/);

  for (let i = 0; i < 2; i++) assert.equal((await post(`${url}?shop=7`)).status, 200);
  assert.equal((await handler.next()).path, "/github?shop=7");
  await update(page);
  await see(page, "Delivered");
  assert.equal(await page.getByRole("alert").count(), 0);
  await see(page, "1 refusal and 1 duplicate");
  await post(url, { id: "d-2" });
  await update(page);
  await seeRows(page, "Messages", 2);
  assert.deepEqual(await page.locator("main h2").allTextContents(), ["Accepted requests", "Requests that made no message", "URL", "Secret"]);
  await checkPage(page, "inbox-received");

  await follow(rows(page, "Duplicates and handshakes").getByRole("link"));
  assert.equal(await page.locator("h1").textContent(), "pull_request.opened");
  assert.match(await field(page, "Received headers").textContent(), /^POST \/in\/…\?shop=7\n.*X-Github-Event: pull_request/is);
  assert.match(await field(page, "Payload").textContent(), /"number": 7/);
  await screenshot(page, "inbox-message");
  await follow(link(page, "All inboxes"));
  await see(rows(page, "Inboxes"), "GitHub");
  await checkPage(page, "inboxes");
});

test("a custom inbox has rules that can be edited, and its secret and URL rotate", async (t) => {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key, "/inboxes/-/new");
  await field(page, "Provider").selectOption("custom");
  await field(page, "Header").fill("X-Signature");
  await field(page, "Signed text").fill("{payload}");
  await field(page, "Name").fill("erp");
  await button(page, "Add inbox").click();
  await faultAt(page, "Signed text", "cannot have {payload}");
  await checkPage(page, "inbox-new");
  await field(page, "Signed text").fill("");
  await button(page, "Add inbox").click();
  for (const [action, secret] of [["Set secret", "first"], ["Rotate secret", "second"]]) {
    await button(page, action).click();
    await field(page, "Secret").fill(secret);
    await button(dialog(page), "Save").click();
  }
  await see(page, "The old secret is also valid until");

  await follow(tab(page, "Settings"));
  await button(page, "Edit rules").click();
  await page.getByText("Response to an accepted request").click();
  await field(page, "Response status").fill("204");
  await button(dialog(page), "Save").click();
  await see(page, /^204$/);
  await screenshot(page, "inbox-settings");
  const { url: old } = await account.api("GET", "/api/v1/inbox/erp");
  const statusOf = async (url, secret) => (await fetch(url, { method: "POST", headers: { "X-Signature": hmac(secret, "x") }, body: "x" })).status;
  assert.deepEqual([await statusOf(old, "first"), await statusOf(old, "second")], [204, 204]);

  await button(page, "Rotate URL").click();
  await field(page, "The old URL expires").selectOption("Immediately");
  await button(dialog(page), "Rotate").click();
  const url = await page.locator(".copyable code", { hasText: "/in/" }).textContent();
  assert.deepEqual([await statusOf(old, "second"), await statusOf(url, "second")], [404, 204]);

  await follow(tab(page, "Settings"));
  await button(page, "Delete inbox").click();
  await field(page, "Type erp to confirm").fill("erp");
  await button(dialog(page), "Delete inbox").click();
  await see(page, "No inboxes yet");
});

test("an inbox's endpoint takes any event types, and a message shows any body", async (t) => {
  const { account, inbox } = await newInbox();
  const page = await openConsole(t, server, account.key, "/inboxes/github-live");
  await follow(link(page, "Add endpoint"));
  await field(page, "Endpoint URL").fill((await startReceiver()).url);
  await field(page, "Event types").fill("push, orders/create");
  await button(page, "Add endpoint").click();
  await see(page, /push, orders.create|orders.create, push/);
  await follow(link(page, "All endpoints"));
  assert.equal(await tab(page, "Endpoints").getAttribute("aria-current"), "page");
  await seeRows(page, "Endpoints", 1);

  for (const [id, type, body, shown] of [
    ["form", "application/x-www-form-urlencoded", "From=%2B4912&payload=%7B%22a%22%3A1%7D", 'From: +4912\npayload: {\n  "a": 1\n}'],
    ["xml", "text/xml", MARKUP, MARKUP],
    ["array", "application/json", "[1]", "[\n  1\n]"],
    ["binary", "application/octet-stream", Buffer.from([0xff, 0]), "ff 00"],
  ]) {
    await post(inbox.url, { id, type, body });
    await visit(page, `/inboxes/github-live/messages/${id}`);
    assert.equal(await field(page, "Payload").textContent(), shown, id);
  }
  await account.api("DELETE", "/api/v1/app/github-live/msg/xml/content");
  await visit(page, "/inboxes/github-live/messages/xml");
  await see(page, "The payload has expired or was deleted");
});

test("a filter is first tried on a message that the endpoint's event types select", async (t) => {
  const { account, inbox } = await newInbox();
  const { id } = await account.api("POST", "/api/v1/app/github-live/endpoint", { url: (await startReceiver()).url, eventTypes: ["pull_request"] });
  await post(inbox.url);
  await post(inbox.url, { id: "d-2", event: "issues" });
  const page = await openConsole(t, server, account.key, `/inboxes/github-live/endpoints/${id}/filter`);
  assert.match(await field(page, "Message").locator("option:checked").textContent(), /^pull_request\.opened/);
});

test("conditions, search, the audit trail and an application's links lead to the inbox", async (t) => {
  const { account, inbox } = await newInbox();
  for (let i = 0; i < 3; i++) await post(inbox.url, { secret: "other" });
  const quiet = await account.api("POST", "/api/v1/inbox", { uid: "quiet", provider: "none" });
  assert.deepEqual((await account.api("GET", `/v1/conditions?app_id=${quiet.id}`)).data, []);
  const page = await openConsole(t, server, account.key);
  const at = () => new URL(page.url()).pathname;
  await follow(link(await unfold(page.locator("[data-kind=inbox_refusing]")), "Open inbox"));
  for (const title of ["Inbox refuses requests", "Webhooks not received"]) await see(page.locator(".condition"), title);
  await screenshot(page, "inbox-refusing");
  await button(page, "Clear requests").click();
  await button(dialog(page), "Clear").click();
  await see(page, "Waiting for the first request");
  assert.equal(await page.locator(".condition").count(), 0);

  await visit(page, "/search?q=github-l");
  await follow(link(rows(page, "Inboxes"), "github-live"));
  assert.equal(at(), `/console/inboxes/${inbox.id}`);
  await visit(page, "/apps?filter=github");
  await see(page, "No application matches");
  await visit(page, "/audit");
  await follow(link(rows(page, "Audit trail").filter({ hasText: "Inbox created" }), "github-live"));
  assert.equal(at(), `/console/inboxes/${inbox.id}/details`);
  await visit(page, "/apps/github-live/messages?since=24h");
  assert.equal(page.url(), `${server.url}/console/inboxes/github-live/messages?since=24h`);

  await account.api("POST", "/api/v1/app", { name: "Acme", uid: "acme" });
  await visit(page, "/inboxes/acme");
  await see(page, "This account has no inbox acme");
});

test("a read key without payloads sees reasons and consumers, but no URL, body, token or action", async (t) => {
  const { account, inbox } = await newInbox();
  const endpoint = "/api/v1/app/github-live/polling-endpoint/laptop";
  await account.api("POST", "/api/v1/app/github-live/endpoint", { uid: "laptop", polling: true });
  await post(inbox.url, { body: '{"card":"tok_4242"}' });
  await post(inbox.url, { body: '{"card":"tok_4242"}', secret: "other" });
  await account.api("GET", `${endpoint}/consumer/ann`);
  const { api_key: key } = await account.api("POST", "/v1/keys", { scope: "read", payloads: false });
  const page = await openConsole(t, server, key);
  const refused = [];
  page.on("response", (response) => response.ok() || refused.push(response.url()));
  for (const [route, expected] of [
    ["", /GitHub/],
    ["/github-live", /signature in X-Hub-Signature-256 does not match.*does not include its headers.*does not include the URL/s],
    ["/github-live/details", /GitHub/],
    ["/github-live/messages/d-1", /does not include payloads.*Not confirmed ann/s],
    ["/github-live/endpoints/laptop", /ann.*1 message.*needs access to payloads/s],
    ["/github-live/endpoints/laptop/settings", /does not include the token/],
  ]) {
    await visit(page, `/inboxes${route}`);
    const text = await page.locator("main").textContent();
    assert.match(text, expected, route);
    assert.doesNotMatch(text, /tok_4242|\/in\/|Add inbox|Add endpoint/, route);
    const buttons = await page.locator("main button").allTextContents();
    assert.deepEqual(buttons.filter((label) => !/^(Pause updates|Copy|Copy code)$/.test(label)), [], route);
  }
  assert.deepEqual(refused, []);
});
