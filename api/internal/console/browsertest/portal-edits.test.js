// The portal's forms and dialogs do what was confirmed, once, and lose nothing without a word.

import assert from "node:assert/strict";
import { test } from "node:test";

import { openConsole, visit } from "./harness/console.js";
import { faultAt, loseResponse, makeCertificate, screenshot, slowDoubleClick, startServer, until } from "./harness/index.js";
import { addEventTypes, button, field, follow, newCustomer, press, see, startPortalServer } from "./portal-fixture.js";

const server = await startPortalServer();
await addEventTypes(server);

const dialog = (page) => page.getByRole("dialog");
const code = (note) => `function handler(webhook) { return webhook; } // ${note}`;

/** Shows a route without loading the page again. */
const show = (page, route) => visit(page, `/portal${route}`);

/** Gives an endpoint a client certificate, and returns it. */
async function addIdentity(api, id, name) {
  const { key, cert } = makeCertificate(name, 400);
  await api("PUT", `/endpoint/${id}/mtls`, { identity: key + cert });
  return key + cert;
}

test("an action that destroys something says what, before it happens", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint({ eventTypes: ["order.paid", "order.shipped", "user.created"], headers: { Authorization: "Bearer old" } });
  const types = async () => (await api("GET", `/endpoint/${id}`)).eventTypes.toSorted();
  const page = await open(t, `/endpoints/${id}/settings`);
  receiver.respond = () => ({ status: 503 });
  await Promise.all([send({ channels: ["eu"] }), send(), send({ eventType: "order.shipped" })]);
  await until("the retries", async () => (await api("GET", `/endpoint/${id}/health`)).waiting === 3);

  for (const [action, warning] of [
    ["Disable endpoint", "3 waiting messages will fail"],
    ["Delete endpoint", "3 waiting messages will never be sent"],
    ["Remove Authorization", "Its hidden value is deleted"],
  ]) {
    await press(page, action);
    await see(dialog(page), warning);
    await screenshot(page, `portal-${action.split(" ")[0].toLowerCase()}-warning`);
    await press(page, "Cancel");
  }

  await follow(page, "Edit endpoint");
  await field(page, "user.created").uncheck();
  await press(page, "Save");
  await see(page, "The endpoint is saved."); // no such message waits
  await follow(page, "Edit endpoint");
  await field(page, "Channels").fill("eu");
  await press(page, "Save");
  await see(dialog(page), "2 waiting messages will be canceled");
  await press(page, "Cancel");
  await field(page, "Channels").fill("");
  await field(page, "order.shipped").uncheck();
  await press(page, "Save");
  await see(dialog(page), "1 waiting message will be canceled");
  await screenshot(page, "portal-drop-warning");
  assert.deepEqual(await types(), ["order.paid", "order.shipped"]);
  await press(page, "Save and drop");
  await button(page, "Add header").waitFor();
  assert.deepEqual(await types(), ["order.paid"]);
  assert.equal((await api("GET", `/endpoint/${id}/msg?status=4`)).data.length, 1, "it is canceled immediately");

  await press(page, "Add header");
  await field(page, "Name").fill("authorization ");
  await field(page, "Value").fill("Bearer new");
  await press(page, "Save");
  await see(dialog(page), "already has Authorization with a hidden value");
  await screenshot(page, "portal-header-twin");
  await field(page, "Name").fill("X-Other");
  await press(page, "Save");
  await dialog(page).waitFor({ state: "detached" });
  await press(page, "Add header");
  await field(page, "Name").fill("authorization ");
  await field(page, "Value").fill("Bearer new");
  await press(page, "Save");
  await see(dialog(page), "already has Authorization with a hidden value");
  await send();
  assert.equal(receiver.requests.at(-1).headers.authorization, "Bearer old");
  await press(page, "Save");
  await see(page, "The header is saved.");
  await send();
  assert.equal(receiver.requests.at(-1).headers.authorization, "Bearer new");

  const other = await addEndpoint({ url: receiver.url.replace("http:", "https:"), eventTypes: ["user.deleted"] });
  await addIdentity(api, other.id, "shop");
  await api("PUT", `/endpoint/${other.id}/order`, { ordered: true });
  await send({ eventType: "user.deleted" });
  await page.route(/\/order$/, async (route) => { // as if its retries were used up
    const json = await (await route.fetch()).json();
    await route.fulfill({ json: { ...json, first: { ...json.first, state: "failed" } } });
  }, { times: 1 });
  await show(page, `/endpoints/${other.id}/advanced`);
  await press(page, "Change order");
  await field(page, "When a message has no retry left").selectOption("skip");
  await see(dialog(page), /Saving skips msg_/);
  await screenshot(page, "portal-order-warning");
  await press(page, "Cancel");
  await press(page, "Replace certificates");
  await field(page, "Present a client certificate").uncheck();
  await see(dialog(page), "Saving deletes the client certificate");
  await screenshot(page, "portal-tls-warning");
});

test("a form saves only what its user has changed", async (t) => {
  const { open, api, receiver, addEndpoint } = await newCustomer(server);
  const url = receiver.url.replace("http:", "https:");
  const { id } = await addEndpoint({ url, description: "Two\nlines", eventTypes: ["user.created", "order.paid"], headers: { "X-Region": "eu" } });
  const at = (method, route, body) => api(method, `/endpoint/${id}${route}`, body);
  const page = await open(t, `/endpoints/${id}/edit`);
  await field(page, "Rate limit").fill("5");
  await at("PATCH", "", { description: "Theirs", eventTypes: ["order.shipped"] });
  await press(page, "Save");
  await see(page, "The endpoint is saved.");
  const saved = await at("GET", "");
  assert.deepEqual([saved.description, saved.eventTypes, saved.throttleRate], ["Theirs", ["order.shipped"], 5]);

  await press(page, "Change X-Region");
  await at("PATCH", "/headers", { headers: { "X-Region": "us" } });
  await press(page, "Save");
  await see(page, "The header is saved.");
  assert.deepEqual((await at("GET", "/headers")).headers, { "X-Region": "us" });
});

test("leaving an editor asks first, if something would be lost", async (t) => {
  const { open, addEndpoint } = await newCustomer(server);
  const { id } = await addEndpoint();
  const page = await open(t);
  for (const [route, label] of [["new", "Description"], [`${id}/edit`, "Description"], [`${id}/filter`, "Field"], [`${id}/transformation`, "Script"]]) {
    await show(page, `/endpoints/${route}`);
    if (label !== "Description") await field(page, "Payload").fill("{}"); // only a sample
    await follow(page, "Messages");
    assert.equal(await page.locator("h1").textContent(), "Messages");

    await show(page, `/endpoints/${route}`);
    await field(page, label).fill("draft");
    await follow(page, "Messages");
    await press(page, "Keep editing");
    assert.equal(await field(page, label).inputValue(), "draft");
    await follow(page, "Messages");
    await press(page, "Discard");
    await see(page, "No messages yet");
  }
});

test("an action happens once, after a lost response and after a double click", async (t) => {
  const { open, api, receiver, send } = await newCustomer(server);
  const page = await open(t, "/endpoints/new");
  async function pressTwice(name, url) {
    await loseResponse(page, url);
    await press(page, name);
    await see(page, "The server cannot be reached.");
    await press(page, name);
  }
  await field(page, "Endpoint URL").fill(receiver.url);
  await pressTwice("Add endpoint", /\/endpoint$/);
  await press(page, "Rotate secret");
  const { data: [{ id }, ...others] } = await api("GET", "/endpoint");
  assert.deepEqual(others, []);
  await pressTwice("Rotate", /\/rotate$/);
  await see(page, "The secret is rotated.");
  await press(page, "Send test event");
  await pressTwice("Send", /\/send-test$/);
  await see(page, "HTTP 200");
  assert.equal((await api("GET", "/msg")).data.length, 1);
  assert.equal(receiver.requests[0].headers["webhook-signature"].split(" ").length, 2, "the old and one new secret");

  const message = await send();
  const attempts = async () => (await api("GET", `/attempt/msg/${message.id}`)).data.length;
  await show(page, `/messages/${message.id}`);
  let resends = 0;
  page.on("request", (request) => request.url().endsWith("/resend") && resends++);
  await slowDoubleClick(button(page, /^Replay msg_/), () => see(page, "The message is being replayed."));
  await until("the replay", async () => await attempts() >= 2);

  await show(page, `/endpoints/${id}`);
  assert.equal(resends, 1);
  await press(page, "Replay");
  await field(page, "Which messages").selectOption("Sent before, even if they arrived");
  await see(dialog(page), "will be sent");
  await pressTwice("Start replay", /\/bulk-replay/);
  await see(page, "The replay has started.");
  assert.equal((await server.api("GET", `/api/v1/background-task?endpoint_id=${id}`)).data.length, 1);
});

test("the texts about hidden headers and the rate limit hold for their reader", async (t) => {
  const { id: app, open, api, addEndpoint } = await newCustomer(server);
  await api("PATCH", "", { throttleRate: 7 });
  const { id } = await addEndpoint({ headers: { Authorization: "Bearer 1", Cookie: "crumb" } });
  const sender = await openConsole(t, server, server.key, `/apps/${app}/endpoints/${id}/settings`);
  await see(sender, "crumb");
  await see(sender, "7 messages per second, set for the application");
  assert.doesNotMatch(await sender.locator("main").innerText(), /remove the hidden ones/);
  await press(sender, "Add header");
  await see(dialog(sender), "It stays visible here, unless");

  const page = await open(t, `/endpoints/${id}/settings`);
  await see(page, "7 messages per second, set by the sender");
  assert.doesNotMatch(await page.locator("main").innerText(), /crumb/);
  await see(page, "remove the hidden ones first");
  await press(page, "Add header");
  await see(dialog(page), "You cannot see it again if");
  await press(page, "Cancel");
  await follow(page, "Edit endpoint");
  await see(page, "The default is 7.");
  await field(page, "Rate limit").fill("3");
  await press(page, "Save");
  await see(page, /^3 messages per second$/);
});

test("an error stands at its field, in the form's words", async (t) => {
  const { id: app, addEndpoint } = await newCustomer(server);
  const [{ id }] = [await addEndpoint(), await addEndpoint({ uid: "taken" })];
  const page = await openConsole(t, server, server.key, `/apps/${app}/endpoints/${id}/edit`);
  for (const [label, value, text] of [
    ["Metadata", '{"plan": 3}', "The value of plan must be text, in quotes."],
    ["UID", "taken", "Another endpoint of the application has this UID."],
    ["UID", "a b", /^It must/],
  ]) {
    await field(page, label).fill(value);
    await press(page, "Save");
    await faultAt(page, label, text);
    await field(page, label).fill("");
  }
  await follow(page, "Cancel");
  await press(page, "Rotate secret");
  await field(page, "New secret").fill("short");
  await press(page, "Rotate");
  await faultAt(page, "New secret", /^It is not valid/);
});

test("the sender approves a URL in its own network, and reads why the server refuses one", async (t) => {
  const strict = await startServer("--restrict-endpoints=true", "--portal-egress-allow=127.0.0.2/32");
  const { id: app, api, receiver, send } = await newCustomer(strict);
  const page = await openConsole(t, strict, strict.key, `/apps/${app}/endpoints/new`);
  for (const [submit, path] of [["Add endpoint", "/first"], ["Save", "/second"]]) {
    await field(page, "Endpoint URL").fill(receiver.url + path);
    await press(page, submit);
    await faultAt(page, "Endpoint URL", /^It must have a public address.*tick "The URL is in your own network"\.$/);
    await screenshot(page, "portal-url-refused");
    await field(page, "The URL is in your own network").check();
    await press(page, submit);
    await see(page, "Not restricted.");
    assert.equal((await api("GET", "/endpoint")).data[0].approved, true);
    await send();
    assert.equal((await receiver.next()).path, path);
    await follow(page, "Edit endpoint");
  }
});

test("a customer saves the sender's script with its masked variables, but cannot change its code", async (t) => {
  const { open, api, addEndpoint } = await newCustomer(server);
  const { id } = await addEndpoint();
  const route = `/endpoint/${id}/transformation`;
  await api("PATCH", route, { code: `${code("from Windows")}\r\n`, variables: { TOKEN: "hush" }, enabled: true });
  const stored = await api("GET", route);
  const page = await open(t, `/endpoints/${id}/transformation`);
  assert.deepEqual(JSON.parse(await field(page, "Variables").inputValue()), { TOKEN: "***" });
  await press(page, "Save script");
  await see(page, "The script is saved.");
  await follow(page, "Edit script");
  await field(page, "Script").fill(code("mine"));
  await press(page, "Save script");
  await faultAt(page, "Script", "It cannot be changed while the script has the sender's variables");
  await screenshot(page, "portal-script-masked");
  assert.deepEqual(await api("GET", route), stored);
});
