// The portal is embedded in another site, with the code of docs/portal.md.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { openPage, startReceiver, steps, until } from "./harness/index.js";
import { addEventTypes, button, field, follow, loaded, newCustomer, press, see, startPortalServer } from "./portal-fixture.js";

const manual = readFileSync(new URL("../../../../docs/portal.md", import.meta.url), "utf8");
const [, hostCode] = manual.match(/```html\n([^]*?)```/);

/** Starts a site with that code. Its backend responds with the result of its field `access`. */
async function startHost() {
  const html = `<!doctype html><title>Shop</title><h1>Settings</h1>${hostCode}<p>Imprint</p>`;
  const host = await startReceiver(async ({ path }) => (path === "/webhooks/access"
    ? { body: JSON.stringify(await host.access()) }
    : { headers: { "Content-Type": "text/html" }, body: html }));
  return Object.assign(host, { url: host.url.replace("127.0.0.1", "localhost") });
}

const [host, stranger] = [await startHost(), await startHost()];
const server = await startPortalServer(`--portal-frame-ancestors=https://*.example.com,${host.url}`);
await addEventTypes(server);

const accessTo = ({ id }, fields) => server.api("POST", `/api/v1/auth/app-portal-access/${id}`, { expiry: 3600, ...fields });
const revoke = ({ id }) => server.api("POST", `/api/v1/auth/app/${id}/expire-all`, {});

/** Opens a host's page for a new customer. `heard` returns the messages of a type that it has got. */
async function embed(t, { site = host, prepare, ...options } = {}) {
  const customer = await newCustomer(server);
  site.access = () => accessTo(customer);
  const page = await openPage(t, server, { origins: [site.url], ...options });
  await page.addInitScript(() => {
    window.heard = [];
    addEventListener("message", ({ data }) => window.heard.push(data));
  });
  await prepare?.(page, customer);
  await page.goto(site.url);
  const frame = page.frameLocator("iframe");
  await loaded(frame);
  const heard = async (type) => (await page.evaluate(() => window.heard)).filter((data) => data.type === `harepost:${type}`);
  const states = async () => (await heard("expiry")).map(({ state }) => state).filter((state, i, all) => state !== all[i - 1]);
  const awaitStates = (...want) => until(`the states ${want}`, async () => String(await states()) === String(want));
  return { customer, page, frame, heard, awaitStates };
}

const setKey = (page, token) => page.locator("iframe").evaluate((frame, key) => {
  frame.src = frame.src.replace(/#.*/, `#key=${key}`);
}, token);

const post = (page, token) =>
  page.evaluate((key) => frames[0].postMessage({ type: "harepost:token", token: key }, "*"), token);

/** Waits until the frame is exactly as tall as its content, and returns that height. */
const fitted = (frame) => until("the frame to fit", () => frame.locator("body").evaluate((body) =>
  Math.ceil(body.getBoundingClientRect().height) === innerHeight && innerHeight));

test("a customer adds an endpoint in a frame while its token expires and is revoked", async (t) => {
  // The browser's clock is ahead by more than a token lives.
  const prepare = (page) => page.clock.install({ time: Date.now() + 7_200_000 });
  const { customer, page, frame, heard, awaitStates } = await embed(t, { prepare, colorScheme: "dark" });
  const step = steps(t, "add an endpoint in the host's page", 2);
  assert.equal(await frame.locator("html").evaluate((root) => getComputedStyle(root).colorScheme), "light");
  await awaitStates("valid");
  const small = await fitted(frame);
  await step(() => follow(frame, "Add endpoint"));
  assert(await fitted(frame) > small, "the frame grows");
  await field(frame, "Endpoint URL").fill(customer.receiver.url);
  await field(frame, "order.paid").check();

  await page.clock.fastForward("56:00");
  await awaitStates("valid", "expiring", "valid");
  assert((await heard("expiry")).every(({ expiresAt }) => Date.parse(expiresAt) > 0));

  // The host's backend is down until the next token has expired.
  host.access = () => ({});
  await page.clock.fastForward("01:01:00");
  await see(frame, "This link has expired");
  assert(await field(frame, "Endpoint URL").isHidden());
  host.access = () => accessTo(customer);
  await page.clock.fastForward("00:31");
  await awaitStates("valid", "expiring", "valid", "expired", "valid");

  await revoke(customer);
  await step(() => press(frame, "Add endpoint"));
  await see(frame, "Signing secret");
  const { data } = await customer.api("GET", "/endpoint");
  assert.deepEqual(data.map(({ eventTypes }) => eventTypes), [["order.paid"]]);
  const tall = await fitted(frame);
  await follow(frame, "Endpoints");
  assert(await fitted(frame) < tall, "the frame shrinks");
});

test("a dialog is visible in a short frame and in a long one, and outlasts a new #key", async (t) => {
  let endpoint;
  const prepare = async (_, customer) => (endpoint = await customer.addEndpoint());
  const { customer, page, frame, awaitStates } = await embed(t, { prepare, viewport: { width: 900, height: 600 } });
  const dialog = frame.getByRole("dialog");
  const inSight = () => until("the whole dialog in sight", async () => {
    const { y, height } = await dialog.boundingBox();
    return y >= 0 && y + height <= 600 && dialog.evaluate((box) => box.scrollHeight <= box.clientHeight);
  });
  await follow(frame, endpoint.url);
  await follow(frame, "Settings");
  assert(await fitted(frame) > 1000);
  await button(frame, "Delete endpoint").focus();
  await until("the visible part to be known", async () => {
    await page.keyboard.press("Shift");
    return frame.locator("html").evaluate(({ style }) => parseInt(style.getPropertyValue("--visible-top")) > 400);
  });
  await page.keyboard.press("Enter");
  await inSight();
  assert(await page.evaluate(() => scrollY) > 400, "the host stays where it was");
  await press(dialog, "Cancel");

  await press(frame, "Add header");
  await field(frame, "Name").fill("X-Region");
  await field(frame, "Value").fill("eu");
  await awaitStates("valid");
  host.access = () => ({});
  await page.route("**/headers", (route) => revoke(customer).then(() => route.continue()), { times: 1 });
  await press(dialog, "Save");
  await see(frame, "This link has expired");
  assert.doesNotMatch(await frame.locator("body").innerText(), /Corner Shop|Save/);
  await setKey(page, (await accessTo(customer)).token);
  await see(frame.getByRole("table"), "X-Region");
  await awaitStates("valid", "expired", "valid");

  await follow(frame, "Event catalog");
  await follow(frame, "order.shipped");
  const short = await fitted(frame);
  await frame.locator("script").evaluate(async ({ src }) => {
    const { infoDialog } = await import(new URL("../shared/dialog.js", src));
    infoDialog("Long", "word ".repeat(200));
  });
  await until("the frame to grow for the dialog", () => dialog.evaluate((box, before) =>
    innerHeight > before && box.scrollHeight <= box.clientHeight, short));
  await press(dialog, "Close");
  assert.equal(await fitted(frame), short);
  await page.evaluate(() => history.back());
  await frame.getByRole("heading", { name: "Event catalog" }).waitFor();
});

test("a new #key keeps a form, a refused token is ignored, and another application's resets all", async (t) => {
  const { customer, page, frame, heard, awaitStates } = await embed(t);
  await awaitStates("valid");
  await follow(frame, "Add endpoint");
  await field(frame, "Description").fill("Half done");
  const { token } = await accessTo(customer);
  await setKey(page, token);
  await until("the new token's report", async () => (await heard("expiry")).length === 2);
  const refusal = page.waitForResponse((response) => response.status() === 403);
  await post(page, `${token}forged`);
  await refusal;
  assert.equal(await field(frame, "Description").inputValue(), "Half done");
  await field(frame, "Endpoint URL").fill(customer.receiver.url);
  const saving = page.waitForRequest((request) => request.method() === "POST");
  await press(frame, "Add endpoint");
  assert.equal((await saving).headers()["x-harepost-token"], token);
  await see(frame, "Signing secret");

  await post(page, (await accessTo(customer, { readOnly: true })).token);
  await frame.getByRole("button", { name: "Rotate secret" }).waitFor({ state: "detached" });
  await post(page, (await accessTo(await newCustomer(server, "Rival"))).token);
  await see(frame, "Rival");
  await see(frame, "No endpoints yet");
  assert.doesNotMatch(await frame.locator("body").textContent(), /Corner Shop|Half done/);
});

test("another site exchanges no message, even if a proxy removes the policy", async (t) => {
  const proxy = await startReceiver(async ({ path, headers }) => {
    const response = await fetch(server.url + path, { headers: { "X-Harepost-Token": headers["x-harepost-token"] ?? "" } });
    return { headers: { "Content-Type": response.headers.get("Content-Type") }, body: await response.text() };
  });
  const prepare = (_, customer) => (stranger.access = async () =>
    ({ url: (await accessTo(customer)).url.replace(server.url, proxy.url) }));
  const { page, frame } = await embed(t, { site: stranger, prepare, origins: [stranger.url, proxy.url] });
  await frame.locator("body").evaluate(() => addEventListener("beforeunload", () => (window.heard = null)));
  await post(page, (await accessTo(await newCustomer(server, "Rival"))).token);
  await until("the message to arrive", () => frame.locator("body").evaluate(() => window.heard.length === 1));
  await frame.locator("body").evaluate(() => parent.postMessage("last", "*"));
  await until("the last message", () => page.evaluate(() => window.heard.includes("last")));
  assert.deepEqual(await page.evaluate(() => window.heard), ["last"]);
  await see(frame, "Corner Shop");
});

test("next leads only into the portal, and darkMode overrides the default", async (t) => {
  const { page, frame, customer } = await embed(t, { colorScheme: "dark" });
  const scheme = (scope) => scope.locator("html").evaluate((root) => getComputedStyle(root).colorScheme);
  const link = await customer.link("?darkMode=auto&next=/event-types/order.paid");
  await page.locator("iframe").evaluate((element, src) => (element.src = src), link);
  await frame.getByRole("heading", { name: "order.paid" }).waitFor();
  assert.equal(await scheme(frame), "light dark");

  for (const [next, want] of [
    ["/messages?tag=a", "/messages?noGutters=true&tag=a"],
    ...["/endpoints", "https://example.com/", "//example.com", "/../failures", "/%2e%2e/failures", "/\\example.com"]
      .map((outside) => [outside, "?noGutters=true"]),
  ]) {
    await page.goto(await customer.link(`?noGutters=true&next=${encodeURIComponent(next)}`));
    await loaded(page);
    assert.equal(page.url(), `${server.url}/console/portal${want}`);
  }
  assert.equal(await scheme(page), "light dark");
});
