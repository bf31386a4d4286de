// The advanced settings of an endpoint, and what they do to its messages.

import assert from "node:assert/strict";
import { createHmac, generateKeyPairSync } from "node:crypto";
import { test } from "node:test";

import { checkPage, checkView, faultAt, makeCertificate, MARKUP, openPage, screenshot, startReceiver, until } from "./harness/index.js";
import { button, field, follow, loaded, newCustomer, press, rows, see, startPortalServer } from "./portal-fixture.js";

const server = await startPortalServer();
const strict = await startPortalServer("--script-processes=0", "--svix-retry-schedule=1ms");
const main = (page) => page.locator("main");
const file = (name, text) => ({ name, mimeType: "application/octet-stream", buffer: Buffer.from(text) });

test("a filter keeps its large numbers, is tried on a message, and explains a skip", async (t) => {
  const { id: app, open, api, addEndpoint } = await newCustomer(server);
  const { id } = await addEndpoint();
  const send = (shop) => api("POST", "/msg", `{"eventType":"order.paid","payload":{"shop":${shop},"total":5}}`);
  const stored = async () => (await fetch(`${server.url}/api/v1/app/${app}/endpoint/${id}/filter`,
    { headers: { Authorization: `Bearer ${server.key}` } })).text();
  await send("9007199254740992");
  const page = await open(t, `/endpoints/${id}/advanced`);
  await screenshot(page, "portal-advanced-empty");
  await follow(page, "Add filter");
  await field(page, "Field").fill("shop");
  await field(page, "Value").fill("9007199254740993");
  await press(page, "Add condition");
  const second = page.getByRole("group", { name: "Condition 2" });
  await field(second, "Field").fill("total");
  await field(second, "Comparison").selectOption("is less than");
  await field(second, "Value").fill("1,000");
  await press(page, "Try filter");
  await faultAt(second, "Value", "Enter a number");
  await field(second, "Value").fill("1000");
  await page.keyboard.press("Enter");
  await see(page, "It fails the condition on the payload's shop.");
  await checkPage(page, "portal-filter");
  await field(page, "Message").selectOption("A payload that I type");
  await field(page, "Payload").fill('{"shop": 9007199254740993, "total": "1"}');
  await press(page, "Try filter");
  await see(page, "It fails because the payload's total is text, and the filter compares it with a number.");
  await field(page, "Payload").fill('{"shop": 9007199254740993, "total": 1}');
  await press(page, "Try filter");
  await see(page, "The message matches.");
  await press(page, "Save filter");
  await see(page, "shop is 9007199254740993");
  const want = '{"filter":{"data":{"shop":9007199254740993,"total":{"$lt":1000}}}}';
  assert.equal((await stored()).trim(), want);

  await follow(page, "Edit filter");
  await field(page, "Edit as").selectOption("JSON");
  const json = await field(page, "Filter").inputValue();
  for (const [text, fault] of [["{", "not valid JSON"], ['{"data":{"a":{"$gtee":1}}}', "did you mean $gte?"], ['{"data":1,"data":2}', /duplicate/]]) {
    await field(page, "Filter").fill(text);
    await press(page, "Save filter");
    await faultAt(page, "Filter", fault);
  }
  await field(page, "Filter").fill('{"data":{"a.b":{"gte":1}}}');
  await press(page, "Save filter");
  await faultAt(page, "Filter", '"$gte"');
  await field(page, "Take it literally").check();
  await field(page, "Message").selectOption("A payload that I type");
  await field(page, "Payload").fill('{"a.b": {"gte": 1}}');
  await press(page, "Try filter");
  await see(page, "The message matches.");
  await see(page, "matches only a key with that dot");
  await field(page, "Filter").fill('{"topic":"a"}');
  await field(page, "Edit as").selectOption("Form");
  await faultAt(page, "Edit as", "The form cannot show this filter");
  await field(page, "Filter").fill(json);
  await field(page, "Edit as").selectOption("Form");
  await press(page, "Save filter");
  await see(page, "The filter is saved.");
  assert.equal((await stored()).trim(), want);

  await send("9007199254740992");
  await follow(page, "Messages");
  await see(rows(page, "Messages").first(), "Not sent");
  await follow(page, "order.paid");
  await see(page, "Filtered out");
  await see(page, "It fails the condition on the payload's shop.");
  await screenshot(page, "portal-message-filtered");
});

test("a script is previewed and saved, and attempts show what it did", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint();
  await send({ payload: { note: MARKUP } });
  await receiver.next();
  const page = await open(t, `/endpoints/${id}/transformation`);
  await press(page, "Discord");
  await press(page, "Preview");
  await see(field(page, "Request body"), `note: ${MARKUP}`);
  await screenshot(page, "portal-script-preview");

  await field(page, "Script").fill("function handler(webhook) {\n  return webhook +;\n}");
  await press(page, "Save script");
  await faultAt(page, "Script", /SyntaxError.*line 2/);
  await field(page, "Script").fill(`function handler(webhook) {
  console.log("room", webhook.env.ROOM);
  webhook.cancel = webhook.payload.quiet;
  webhook.payload = { room: webhook.env.ROOM, id: webhook.payload.id.trim() };
  webhook.headers["X-Key"] = "hush";
  webhook.method = "PUT";
  return webhook;
}`);
  await press(page, "Slack");
  await press(page.getByRole("dialog"), "Cancel");
  await field(page, "Variables").fill('{"ROOM": 7}');
  await press(page, "Preview");
  await faultAt(page, "Variables", "must be text");
  await field(page, "Variables").fill('{"ROOM": "sales"}');
  await press(page, "Preview");
  await see(page.getByRole("alert"), /TypeError.*line 4/);
  assert.equal(await field(page, "Logs").textContent(), "room sales");
  const numbers = page.locator(".line-numbers");
  assert.equal((await numbers.textContent()).trim().split(/\s+/).length, (await field(page, "Script").inputValue()).split("\n").length);
  assert.equal((await numbers.locator("mark").textContent()).trim(), "4");
  await checkPage(page, "portal-script-error");
  await press(page, "Go to line 4");
  assert.match(await field(page, "Script").evaluate((e) => e.value.slice(e.selectionStart, e.selectionEnd)), /^ +webhook.payload = .*;$/);
  await page.keyboard.press("End");
  await page.keyboard.insertText("\n".repeat(60));
  assert.equal(await numbers.locator("mark").count(), 0);
  await page.waitForFunction(() => {
    const [editor, gutter] = [".editor", ".line-numbers"].map((name) => document.querySelector(name).scrollTop);
    return editor > 0 && editor === gutter;
  });
  await press(page, "Save script");
  await see(page, "Variables: ROOM");

  const changed = await send();
  assert.equal((await receiver.next()).body, '{"room":"sales","id":"ord_1042"}');
  await send({ eventType: "order.quiet", payload: { id: "", quiet: true } });
  await send({ eventType: "order.broken", payload: {} });
  await follow(page, "Messages");
  await follow(page, "order.paid");
  await see(field(page, "Request body"), '"room": "sales"');
  assert.match(await field(page, "Request headers").textContent(), new RegExp(`^PUT .*${changed.id}\nX-Key: \\(set by the script\\)$`, "s"));
  await screenshot(page, "portal-message-transformed");
  await follow(page, "Messages");
  await follow(page, "order.broken");
  await see(field(page, "Error"), /TypeError.*line 4/);
  await see(page, "the original payload is never sent");
  await screenshot(page, "portal-message-script-error");
  await follow(page, "Open the script");
  assert.match(await field(page, "Message").locator("option:checked").textContent(), /order.broken/);

  await follow(page, "Advanced settings");
  await follow(page, "Attempts");
  await field(page, "Result").selectOption("Canceled");
  await press(page, "Apply");
  await until("one attempt", async () => (await rows(page, "Attempts").count()) === 1);
  await rows(page, "Attempts").getByRole("link").click();
  await see(page, "The endpoint's script canceled this request");
  assert.doesNotMatch(await main(page).innerText(), /Failed/);
  await screenshot(page, "portal-message-canceled");

  await follow(page, `${receiver.url}/hooks`);
  await follow(page, "Advanced");
  await press(page, "Turn off the script");
  await press(page, "Turn off");
  await see(page, "The script is off.");
  assert.equal((await api("GET", `/endpoint/${id}`)).features, undefined);
  await press(page, "Remove the script");
  await press(page, "Remove");
  await see(page, "Add script");
});

test("a customer is warned before it restricts an endpoint, and sees what its script's URL lacks", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint({ headers: { Authorization: "hush" } });
  const secure = await addEndpoint({ url: receiver.url.replace("http:", "https:"), disabled: true });
  const script = (path) => `function handler(webhook) { webhook.url += "${path}"; return webhook; }`;
  await api("PATCH", `/endpoint/${id}/transformation`, { code: script("/orders") });
  await send();
  const restricts = "restricts this endpoint to public addresses.";
  async function dialogText(page, name) {
    await press(page, name);
    const text = await page.getByRole("dialog").innerText();
    await press(page.getByRole("dialog"), "Cancel");
    return text;
  }
  const warned = async (page, name) => (await dialogText(page, name)).includes(restricts);

  assert.ok(await warned(await open(t, `/endpoints/${secure.id}/advanced`), "Add certificates"));
  await api("DELETE", `/endpoint/${secure.id}`);
  const page = await open(t, `/endpoints/${id}/advanced`);
  await see(page, "It counts as the sender's.");
  assert.ok(await warned(page, "Set up OAuth2"));
  assert.ok(await warned(page, "Turn on the script"));
  await follow(page, "Edit script");
  await see(page, restricts);
  await see(page, "A change makes the sender's script yours.");
  await field(page, "Script").fill(script("/echo"));
  await field(page, "Run the script before each attempt").check();
  await press(page, "Preview");
  await see(page, "The request lacks the endpoint's header Authorization");
  await checkView(page, "portal-script-warnings");
  await press(page, "Save script");
  await see(page, "It counts as a customer's.");
  assert.equal((await api("GET", `/endpoint/${id}`)).restricted, true);
  assert.ok(!(await warned(page, "Set up OAuth2")));

  await send({ eventType: "order.moved" });
  await follow(page, "Messages");
  await follow(page, "order.moved");
  await see(page, "ask the sender to save the script's code and variables.");
});

test("an ordered endpoint shows what blocks it, which can be retried and skipped", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint();
  receiver.respond = ({ body }) => ({ status: body.includes("bad") ? 500 : 200 });
  const page = await open(t, `/endpoints/${id}/advanced`);
  await press(page, "Set up order");
  await field(page, "Send one message at a time, in order").check();
  await press(page, "Save");
  await see(page, "No message is waiting.");
  await send({ payload: { bad: true } });
  await send({ eventType: "order.shipped" }, 0);
  await follow(page, "Overview");
  await see(page, "1 message waits behind it.");
  await see(page, /1 attempt, the last with HTTP 500/);
  await see(rows(page, "Messages").first(), "Pending: in order");
  await screenshot(page, "portal-order");
  await page.locator(".notice").getByRole("button", { name: /^Replay msg_/ }).click();
  await until("the retry", () => receiver.requests.length === 2);
  await until("its record", async () => (await api("GET", `/endpoint/${id}/order`)).first.attempts === 2);
  await follow(page, "order.shipped");
  await follow(page, "Show what it waits for");
  await press(page, "Skip this message");
  await press(page, "Skip");
  await until("the next message", () => receiver.requests[2]?.body.includes("ord_1042"));
});

test("a message without retries blocks the order until it is replayed", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(strict);
  const { id } = await addEndpoint();
  await api("PUT", `/endpoint/${id}/order`, { ordered: true });
  receiver.respond = () => ({ status: 500 });
  await send({}, 2);
  await send({ payload: { later: true } }, 0);
  const page = await open(t, `/endpoints/${id}`);
  await see(page, "A failed message blocks the order.");
  await see(page, "Replay the failed message, or skip it");
  await screenshot(page, "portal-order-blocked");
  receiver.respond = () => ({});
  await page.locator(".notice").getByRole("button", { name: /^Replay msg_/ }).click();
  await until("the later message", () => receiver.requests[3]?.body.includes("later"));
});

test("OAuth2, certificates and the additional secret reach the receiver, and are not shown again", async (t) => {
  const [own, client] = [makeCertificate("receiver", 400), makeCertificate("corner-shop", 10)];
  const secure = await startReceiver(undefined, { ...own, ca: client.cert, requestCert: true });
  const { open, receiver: tokens, addEndpoint, send } = await newCustomer(server);
  tokens.respond = () => ({ headers: { "Content-Type": "application/json" }, body: '{"access_token":"t0ken","token_type":"bearer"}' });
  const { id } = await addEndpoint({ url: secure.url });
  const page = await open(t, `/endpoints/${id}/advanced`);
  assert.doesNotMatch(await main(page).innerText(), /Additional signature/);
  await server.api("PUT", "/v1/signature-format", { preset: "github" });
  t.after(() => server.api("DELETE", "/v1/signature-format"));

  await press(page, "Add certificates");
  const picker = page.locator("input[type=file]").first();
  await picker.setInputFiles(file("shop.p12", "0\x82"));
  await faultAt(page, "Certificate and private key", "shop.p12 is not PEM text");
  await picker.setInputFiles(file("shop.crt", client.cert));
  await until("the file's text", () => field(page, "Certificate and private key").inputValue());
  await press(page, "Save");
  await faultAt(page, "Certificate and private key", "must have one private key");
  await picker.setInputFiles(file("shop.key", client.key));
  await field(page, "Trust the receiver's own CA").check();
  await field(page, "CA certificate").fill(own.cert);
  await checkView(page, "portal-mtls");
  await press(page, "Save");
  await see(page, /A certificate expires on/);
  await see(rows(page, "Certificates").first(), "CN=corner-shop");

  await press(page, "Set up OAuth2");
  await field(page, "Token URL").fill("ftp://auth");
  await field(page, "Client ID").fill("shop");
  await field(page, "Scopes").fill("orders hooks");
  await press(page, "Save");
  await faultAt(page, "Token URL", /http/);
  await field(page, "Token URL").fill(`${tokens.url}/token`);
  await press(page, "Save");
  await faultAt(page, "Client secret", "It is required");
  await field(page, "Client secret").fill("hush-client");
  await screenshot(page, "portal-oauth");
  await press(page, "Save");
  await see(page, "The OAuth2 client is saved.");

  await press(page, "Set a secret");
  await field(page, "Secret").fill(" hush signature ");
  await press(page, "Save");
  await see(page, "a secret of its own");
  await checkPage(page, "portal-advanced");
  assert.doesNotMatch(await page.content(), /hush|PRIVATE KEY/);

  await send();
  const { headers, body, client: name } = await secure.next();
  assert.deepEqual([name, headers.authorization, headers["x-hub-signature-256"]],
    ["corner-shop", "Bearer t0ken", `sha256=${createHmac("sha256", " hush signature ").update(body).digest("hex")}`]);
  const asked = await tokens.next();
  assert.equal(asked.headers.authorization, `Basic ${btoa("shop:hush-client")}`);
  assert.equal(new URLSearchParams(asked.body).get("scope"), "orders hooks");

  tokens.respond = () => ({ status: 400, headers: { "Content-Type": "application/json" }, body: '{"error":"invalid_grant"}' });
  await press(page, "Change OAuth2");
  await field(page, "Client authentication").selectOption("JWT signed with a private key");
  await field(page, "Signing key").fill(client.key);
  await field(page, "Grant").selectOption("Refresh token");
  await field(page, "Refresh token").fill("again");
  await field(page, "Algorithm").selectOption("PS256");
  await field(page, "Audience of the JWT").fill("the-issuer");
  await field(page, "SHA-1 thumbprint").fill("3f".repeat(20));
  await press(page, "Save");
  await faultAt(page, "Algorithm", "must be ES256");
  await field(page, "Signing key").fill(generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ type: "pkcs8", format: "pem" }));
  await press(page, "Save");
  await see(page, "The OAuth2 client is saved.");
  await send({ eventType: "order.shipped" });
  const signed = new URLSearchParams((await tokens.next()).body);
  const [head, claims] = signed.get("client_assertion").split(".", 2).map((part) => JSON.parse(Buffer.from(part, "base64url")));
  assert.deepEqual([signed.get("refresh_token"), head.alg, head.x5t, claims.aud],
    ["again", "PS256", Buffer.alloc(20, 0x3f).toString("base64url"), "the-issuer"]);
  await see(page, "PS256, valid for 300 seconds");
  await follow(page, "Overview");
  await see(page, "Certificate expires since");
  await follow(page, "order.shipped");
  await see(field(page, "Error"), "invalid_grant");
  await see(page, "The token server gave no access token");
});

test("the advanced settings offer only what a token allows", async (t) => {
  const { id: app, link, api, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint();
  await api("PUT", `/endpoint/${id}/filter`, { filter: { topic: "order.paid" } });
  await api("PATCH", `/endpoint/${id}/transformation`, { code: "const handler = (w) => w; // hush", enabled: true });
  await send();
  const page = await openPage(t, server);
  for (const [access, want] of [
    [{ capabilities: ["ManageTransformations"] }, ["Try filter", "Edit script", "Turn off", "Remove"]],
    [{ capabilities: ["ManageEndpoint"] }, ["Edit filter", "Remove", "Set up order", "Set up OAuth2"]],
    [{ readOnly: true }, ["Try filter"]],
  ]) {
    await page.goto("about:blank");
    await page.goto(await link(`/endpoints/${id}/advanced`, access));
    await loaded(page);
    assert.deepEqual(await page.locator("button, .button").allTextContents(), want);
    assert.equal((await page.content()).includes("hush"), want.includes("Edit script"));
  }
  await follow(page, "Try filter");
  await press(page, "Try filter");
  await see(page, "The message matches.");
  assert.equal(await button(page, "Save filter").count(), 0);

  const key = await server.api("POST", "/v1/keys", { scope: "support", payloads: false });
  const { url } = await server.api("POST", `/api/v1/auth/app-portal-access/${app}`, {}, key.api_key);
  await page.goto("about:blank");
  await page.goto(url.replace("#", `/endpoints/${id}/filter#`));
  await field(page, "Event type").fill("user.created");
  assert.equal(await field(page, "Message").count(), 0);
  await press(page, "Try filter");
  await see(page, "It fails the condition on topic.");
});

test("a server without scripts says so in the editor", async (t) => {
  const { open, addEndpoint } = await newCustomer(strict);
  const page = await open(t, `/endpoints/${(await addEndpoint()).id}/transformation`);
  await press(page, "Save script");
  await see(page.getByRole("alert"), "The sender has turned transformations off.");
});
