// What a customer does in the portal. Each view is checked when a walk reaches it.

import assert from "node:assert/strict";
import { test } from "node:test";

import { checkPage, checkView, faultAt, MARKUP, tabTo, until } from "./harness/index.js";
import {
  addEventTypes, button, field, follow, isSignedBy, loaded, newCustomer, order, press, rows, see,
  startPortalServer,
} from "./portal-fixture.js";

const server = await startPortalServer();
await addEventTypes(server);

const outage = () => ({ status: 503, body: '{"error":"the database is down"}' });

async function applyFilters(page, table) {
  await press(page, "Apply");
  await loaded(page);
  return rows(page, table).count();
}

test("a customer adds an endpoint, tests it and rotates its secret", async (t) => {
  const { open, receiver, api } = await newCustomer(server);
  const page = await open(t);
  const url = `${receiver.url}/hooks`;
  await checkView(page, "portal-endpoints-empty");
  await follow(page, "Add endpoint");
  await field(page, "Endpoint URL").fill(`${url}#top\u200b`); // as pasted from a chat
  await field(page, "order.shipped").check();
  await field(page, "Search event types").fill("paid");
  assert(await field(page, "order.shipped").isHidden());
  await field(page, "order.paid").check();
  await field(page, "Channels").fill("eu, u/s");
  await field(page, "Rate limit").fill("50");
  await press(page, "Add endpoint");
  await faultAt(page, "Channels", "It must");
  await checkPage(page, "portal-form-error");
  await field(page, "Channels").fill("eu, us");
  await press(page, "Add endpoint");
  await press(page, "Reveal secret");
  const oldSecret = await page.getByText(/^whsec_/).textContent();
  const [saved] = (await api("GET", "/endpoint")).data;
  assert.equal(saved.url, url);
  assert.deepEqual([saved.eventTypes, saved.channels, saved.throttleRate],
    [["order.paid", "order.shipped"], ["eu", "us"], 50]);

  await press(page, "Send test event");
  await see(page, order.id);
  await checkView(page, "portal-test-event");
  await press(page, "Send");
  const first = await receiver.next();
  assert.deepEqual(JSON.parse(first.body), order);
  assert(isSignedBy(first, oldSecret));
  await see(page, "HTTP 200");
  assert.equal(await page.locator("h1").textContent(), "order.paid Test");

  async function rotateAndTest(expiry) {
    await follow(page, url);
    await follow(page, "Settings");
    await press(page, "Rotate secret");
    await field(page, "The old secret expires").selectOption(expiry);
    await press(page, "Rotate");
    const secret = await page.getByText(/^whsec_/).textContent();
    await press(page, "Send test event");
    await field(page, "Event type").selectOption("order.shipped");
    await see(page, "has no example");
    const preview = await field(page, "Payload").textContent();
    await press(page, "Send");
    const request = await receiver.next();
    assert.deepEqual(JSON.parse(request.body), JSON.parse(preview));
    assert(isSignedBy(request, secret));
    return { secret, request };
  }
  const second = await rotateAndTest("In 24 hours");
  assert.notEqual(second.secret, oldSecret);
  assert(isSignedBy(second.request, oldSecret), "the old secret signs until it expires");
  const third = await rotateAndTest("Immediately");
  assert(!isSignedBy(third.request, second.secret), "an expired secret does not sign");
});

test("the list of endpoints takes two requests, however many rows it has", async (t) => {
  const { open, addEndpoint } = await newCustomer(server);
  await Promise.all([addEndpoint(), addEndpoint(), addEndpoint()]);
  const page = await open(t, "/event-types");
  const requests = new Set();
  page.on("request", (request) =>
    request.resourceType() === "fetch" && requests.add(new URL(request.url()).pathname));
  await follow(page, "Endpoints");
  assert.equal(await rows(page, "Endpoints").filter({ hasText: "No attempts" }).count(), 3);
  assert.deepEqual([...requests].map((path) => path.replace(/^\/api\/v1\/app\/\w+/, "")).sort(), ["/conditions", "/endpoint"]);
});

test("an endpoint's row has a chart only if it has attempts in several hours", async (t) => {
  const { open, addEndpoint } = await newCustomer(server);
  await addEndpoint({ description: "Busy for one hour" });
  await addEndpoint({ description: "Busy for two hours" });
  const page = await open(t, "/event-types");
  await page.route(/\/endpoint\?/, async (route) => {
    const json = await (await route.fetch()).json();
    for (const { description, health } of json.data) {
      const busyHours = description.includes("two") ? 2 : 1;
      health.lastDay = Array.from({ length: 24 }, (_, i) => (
        { start: new Date(Date.now() - (23 - i) * 3_600_000).toISOString(), success: i >= 24 - busyHours ? 5 : 0, fail: 0 }));
    }
    await route.fulfill({ json });
  });
  await follow(page, "Endpoints");
  await press(page, "Pause updates"); // so that no request is in the route when the page closes
  const chartOf = (text) => rows(page, "Endpoints").filter({ hasText: text }).getByRole("img", { name: /^Attempts per hour/ });
  await chartOf("two hours").waitFor();
  assert.equal(await chartOf("one hour").count(), 0);
});

test("a customer sees why messages failed, and replays one and then the rest", async (t) => {
  const { open, receiver, addEndpoint, send } = await newCustomer(server);
  const endpoint = await addEndpoint({ description: "Orders for the warehouse" });
  await addEndpoint({ url: `${receiver.url}/billing`, eventTypes: ["invoice.created"] });
  await addEndpoint({ url: `${receiver.url}/staging`, channels: ["eu"], disabled: true });
  await send({ eventType: "user.created" });
  receiver.respond = outage;
  const failures = [await send({ eventId: "evt-1042" }), await send({ eventType: "order.shipped" })];
  const page = await open(t);
  await see(page, "33.3% succeeded");
  await follow(page, endpoint.url);
  await follow(page, "Attempts");
  await checkPage(page, "portal-attempts");
  await field(page, "Response").selectOption("2xx");
  assert.equal(await applyFilters(page, "Attempts"), 1);
  await follow(page, "Overview");
  await field(page, "Status").selectOption("Pending: retrying");
  assert.equal(await applyFilters(page, "Messages"), 2);
  await follow(page, "order.paid");
  await see(page, "the database is down");
  await see(page, /Next try in \d+ min/);

  receiver.respond = () => ({});
  await press(page, /^Replay msg_/);
  await see(page, "Delivered");
  await follow(page, endpoint.url);
  await press(page, "Replay");
  await see(page, "1 message will be sent");
  await press(page, "Start replay");
  await rows(page, "Messages").getByText("Delivered").nth(2).waitFor();
  assert.deepEqual(receiver.requests.slice(3).map(({ headers }) => headers["webhook-id"]),
    failures.map(({ id }) => id));
});

test("a customer replays missed messages, follows the progress and cancels", async (t) => {
  const { open, receiver, addEndpoint, send } = await newCustomer(server);
  await Promise.all(Array.from({ length: 200 }, () => send({}, 0)));
  const { id } = await addEndpoint({ throttleRate: 1 });
  const page = await open(t, `/endpoints/${id}`);
  const tasks = rows(page, "Replays");
  await press(page, "Replay");
  await field(page, "Which messages").selectOption("Missed: never sent to this endpoint");
  await see(page, "200 messages will be sent");
  await checkView(page, "portal-replay");
  await press(page, "Start replay");
  await see(tasks, /\d+ of 200 queued for sending/);
  await see(tasks, /[1-9]\d* of \d+ delivered/);
  await press(page, "Replay");
  await field(page, "Which messages").selectOption("Sent before, even if they arrived");
  await see(page.getByRole("dialog"), /^\d+ messages? will be sent/);
  await press(page, "Start replay");
  await see(tasks, "Waiting for the one before");
  await checkView(page, "portal-tasks");
  await press(tasks.filter({ hasText: "Missed messages" }), "Cancel");
  await see(tasks.filter({ hasText: "Missed messages" }), "Canceled");
  await see(tasks.filter({ hasText: "Sent messages" }), /Sending|Delivered/);
  assert.ok(receiver.requests.length > 0 && receiver.requests.length < 200);
});

test("a test event that gets no response shows the reason", async (t) => {
  const { open, receiver, addEndpoint } = await newCustomer(server);
  const { id } = await addEndpoint({ url: receiver.url.replace("http:", "https:") });
  const page = await open(t, `/endpoints/${id}`);
  await press(page, "Send test event");
  await press(page, "Send");
  await see(page, "No retry is planned");
  assert.match(await page.getByRole("listitem").textContent(), /manual.*no response.*tls/is);
  await checkView(page, "portal-message-failed");
});

test("a customer sets headers, and disables and deletes an endpoint", async (t) => {
  const { open, receiver, api, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint({ headers: { Authorization: "Bearer kept", "X-Old": "1" } });
  const page = await open(t, `/endpoints/${id}/settings`);
  await press(page, "Add header");
  await field(page, "Name").fill("Host");
  await field(page, "Value").fill("eu");
  await press(page, "Save");
  await see(page, "is a reserved header");
  await checkView(page, "portal-header-error");
  await field(page, "Name").fill("X-Region");
  await press(page, "Save");
  await press(page, "Change X-Region");
  await field(page, "Value").fill("west");
  await press(page, "Save");
  await see(page, "west");
  await see(page, "remove the hidden ones first");
  await press(page, "Remove X-Old");
  await press(page, "Remove");
  await button(page, "Remove X-Old").waitFor({ state: "detached" });
  const message = await send();
  const { headers } = await receiver.next();
  assert.deepEqual([headers.authorization, headers["x-region"], headers["x-old"]],
    ["Bearer kept", "west", undefined]);

  await press(page, "Disable endpoint");
  await press(page, "Disable");
  await see(page, "It receives nothing");
  await press(page, "Reveal secret");
  await see(page, "whsec_");
  await checkPage(page, "portal-settings");
  await press(page, "Enable");
  await button(page, "Send test event").waitFor();
  await press(page, "Delete endpoint");
  await press(page, "Delete");
  await see(page, "No endpoints yet");

  await api("DELETE", `/msg/${message.id}/content`);
  await follow(page, "Messages");
  await follow(page, "order.paid");
  await see(page, "Endpoint deleted");
  await see(page, "The payload has expired");
});

test("an edit keeps an archived event type and a password that it cannot see", async (t) => {
  const { open, receiver, api, addEndpoint } = await newCustomer(server);
  await server.api("PATCH", `/v1/accounts/${server.accountId}`, { trusted: true }, server.adminToken);
  await server.api("POST", "/api/v1/event-type", { name: "legacy", description: "Old" });
  const url = `${receiver.url.replace("//", "//user:password@")}/`;
  const { id } = await addEndpoint({ url, eventTypes: ["legacy"], throttleRate: 5 });
  await server.api("DELETE", "/api/v1/event-type/legacy");
  const page = await open(t, `/endpoints/${id}/settings`, { capabilities: ["ManageEndpoint"] });
  await follow(page, "Edit endpoint");
  await checkPage(page, "portal-edit");
  await field(page, "Rate limit").fill("");
  await field(page, "order.paid").check();
  await press(page, "Save");
  await see(page, "Signing secret");
  const saved = await api("GET", `/endpoint/${id}`);
  assert.deepEqual([saved.url, saved.eventTypes.sort(), saved.throttleRate],
    [url, ["legacy", "order.paid"], null]);
});

test("messages arrive live, and can be paged, filtered and found", async (t) => {
  const { open, api, send } = await newCustomer(server);
  const page = await open(t, "/messages");
  await see(page, "No messages yet");
  await api("POST", "/msg",
    '{"eventType":"user.created","eventId":"oldest","payload":{"id":9007199254740993}}');
  await Promise.all(Array.from({ length: 24 }, () => send({}, 0)));
  await send({ eventId: "latest", channels: ["eu"] }, 0);
  await see(page, "latest");
  await field(page, "Time").selectOption("Between dates");
  await field(page, "From").fill("2020-01-01");
  assert.equal(await applyFilters(page, "Messages"), 25);
  assert.equal(new URL(page.url()).searchParams.get("since"), "2020-01-01T05:00:00.000Z");
  await see(page, "latest");
  await follow(page, "Show older");
  assert.match(await rows(page, "Messages").textContent(), /oldest/);
  await field(page, "Channel").fill("eu");
  await applyFilters(page, "Messages");
  await page.reload();
  assert.match(await rows(page, "Messages").textContent(), /latest/);
  await checkPage(page, "portal-messages");
  await field(page, "Event type").fill("user.created");
  assert.equal(await applyFilters(page, "Messages"), 0);
  await see(page, "No messages match");

  await field(page, "Message or event ID").fill("older");
  assert.equal(await applyFilters(page, "Messages"), 0);
  await field(page, "Message or event ID").fill(" oldest ");
  assert.equal(await applyFilters(page, "Messages"), 1);
  await follow(page, "user.created");
  await see(page, "9007199254740993");
});

test("the catalog explains the event types that the token may see", async (t) => {
  const page = await (await newCustomer(server)).open(t, "/event-types");
  assert.equal(await page.getByText("user.scored").count(), 0);
  await checkPage(page, "portal-catalog");
  await field(page, "Search").fill("order paid");
  assert.equal(await rows(page).count(), 1);
  await follow(page, "order.paid");
  await see(page.getByRole("listitem"), "sku");
  await see(field(page, "Example"), order.id);
  await checkPage(page, "portal-event-type");
});

test("a message shows its tags, and an attempt its redirect and details", async (t) => {
  const { open, receiver, addEndpoint, send } = await newCustomer(server);
  receiver.respond = () => ({ status: 308, headers: { Location: "/hooks/" } });
  await addEndpoint();
  await send({ eventType: "order.shipped" });
  await send({ tags: ["project/7", "b"] });
  const page = await open(t, "/messages");
  await field(page, "Tag").fill("project/7");
  await press(page, "Apply");
  await page.getByRole("link", { name: "order.shipped" }).waitFor({ state: "detached" });
  await follow(page, "order.paid");
  await see(page, "project/7, b");
  const attempts = page.getByRole("listitem");
  await see(attempts, `${receiver.url}/hooks/`);
  await see(attempts, "Location: /hooks/");
  await see(attempts, "HTTP 308 Permanent Redirect");
  await see(attempts, "First byte");
  await checkView(page, "portal-attempt-details");
});

test("markup stays text, and long values fit", async (t) => {
  const text = MARKUP + "W".repeat(80);
  const eventType = `long.${"w".repeat(120)}`;
  const schemas = { 1: { properties: { [text]: { description: text } }, examples: [{ text }] } };
  await server.api("POST", "/api/v1/event-type", { name: eventType, description: text, schemas });
  const { open, receiver, addEndpoint, send } = await newCustomer(server, text);
  receiver.respond = () => ({ status: 500, body: text.repeat(20) });
  const { url } = await addEndpoint({
    url: `${receiver.url}/<b>${"w".repeat(150)}</b>`, description: text, headers: { "X-A": text },
  });
  await send({ eventType, payload: { text } });
  const page = await open(t);
  await page.setViewportSize({ width: 360, height: 740 });
  for (const [name, places] of [
    ["Endpoints", 1], [url, 1], ["Attempts", 2], ["Settings", 2], ["Edit endpoint", 1],
    ["Event catalog", 1], [eventType, 4], ["Messages", 0], [eventType, 3],
  ]) {
    await follow(page, name);
    assert.equal(await page.getByText(MARKUP).count(), places + 1, `${name} and the top bar`);
    assert.equal(await page.locator("img, b, a[href^=http]").count(), 0, name);
    assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), name);
  }
  await checkView(page, "portal-markup");
});

test("the keyboard alone adds an endpoint and sends a test event", async (t) => {
  const { open, receiver } = await newCustomer(server);
  const page = await open(t);
  const use = (locator, key = "Enter") => tabTo(locator).then(() => page.keyboard.press(key));
  const focusIsOn = (text) => until(`the focus on ${text}`, () =>
    page.evaluate((want) => document.activeElement.textContent === want, text));
  await use(page.getByRole("link", { name: "Skip to content" }));
  await focusIsOn("Endpoints");
  await use(page.getByRole("link", { name: "Add endpoint" }));
  await focusIsOn("New endpoint");
  await tabTo(field(page, "Endpoint URL"));
  await page.keyboard.type(receiver.url);
  await use(field(page, "order.paid"), "Space");
  await use(button(page, "Add endpoint"));
  await use(button(page, "Reveal secret"));
  await focusIsOn("Hide secret");
  await use(button(page, "Rotate secret"));
  await checkView(page, "portal-rotate");
  await page.keyboard.press("Escape");
  await focusIsOn("Rotate secret");
  await use(button(page, "Send test event"));
  await use(button(page, "Send"));
  assert.deepEqual(JSON.parse((await receiver.next()).body), order);
  await focusIsOn("order.paid Test");
});
