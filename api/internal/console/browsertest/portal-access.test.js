// How the portal is opened: tokens, iframes and themes.

import assert from "node:assert/strict";
import { test } from "node:test";

import { checkPage, checkView, openPage, startSite, until } from "./harness/index.js";
import {
  field, follow, loaded, newCustomer, press, see, startPortalServer,
} from "./portal-fixture.js";

const site = await startSite();
const server =
  await startPortalServer(`--portal-frame-ancestors=${site.url}`, "--portal-logo=testdata/logo.svg");

const iframe = (url) => `<iframe src="${url}" width="1000" height="750"
  sandbox="allow-scripts allow-same-origin allow-forms"></iframe>`;

test("the token leaves the address, travels only in its header, and survives a reload", async (t) => {
  const link = await (await newCustomer(server)).link();
  const [address, token] = link.split("#key=");
  const page = await openPage(t, server);
  const requests = [];
  page.on("request", (request) => request.url().includes("/api/v1/") && requests.push(request));
  await page.goto(link);
  await see(page, "No endpoints yet");
  assert.equal(page.url(), address);
  await page.reload();
  await see(page, "No endpoints yet");
  assert(requests.length > 0);
  for (const request of requests) {
    const { "x-harepost-token": sent, ...others } = request.headers();
    assert.equal(sent, token);
    assert(!JSON.stringify([request.url(), others]).includes(token));
  }
  assert.deepEqual(await page.context().storageState(), { cookies: [], origins: [] });
});

test("another application is invisible, also after its link was open in the tab", async (t) => {
  const [own, other] = [await newCustomer(server), await newCustomer(server, "Rival")];
  const endpoint = await other.addEndpoint({ description: "Rival's endpoint" });
  const message = await other.send({ payload: { owner: "Rival" } });
  const page = await other.open(t);
  await see(page, "Rival's endpoint");
  await page.evaluate((url) => location.assign(url), await own.link());
  await see(page, "No endpoints yet");
  await follow(page, "Messages");
  await see(page, "No messages yet");
  for (const route of [`/endpoints/${endpoint.id}/settings`, `/messages/${message.id}`]) {
    await page.goto(`/console/portal${route}`);
    await page.getByRole("heading", { name: "Not found" }).waitFor();
    assert.doesNotMatch(await page.content(), /Rival/);
  }
  await checkView(page, "portal-not-found");
});

test("the portal offers only what the token's capabilities allow", async (t) => {
  const { link, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint({ headers: { "X-Region": "eu" } });
  await send();
  const page = await openPage(t, server);
  const only = (name) => ({ capabilities: [name] });
  for (const [access, want] of [
    [{ readOnly: true }, []],
    [only("ViewEndpointSecret"), ["Reveal secret"]],
    [only("ManageEndpointSecret"), ["Rotate secret"]],
    [only("CreateAttempts"), ["Replay", "Send test event"]],
    [only("ManageEndpoint"), ["Add endpoint", "Edit endpoint", "Disable endpoint",
      "Delete endpoint", "Add header", "Change", "Remove"]],
  ]) {
    const actions = () => page.locator("button, .button").allTextContents();
    await page.goto(await link(`/endpoints/${id}`, access));
    await loaded(page);
    const offered = await actions();
    for (const name of ["Settings", "Endpoints"]) {
      await follow(page, name);
      offered.push(...await actions());
      if (access.readOnly && name === "Settings") await checkView(page, "portal-read-only");
    }
    assert.deepEqual(new Set(offered), new Set([...want, "Apply", "Pause updates", "Copy code", "Last hour", "Last 24 hours", "Last 7 days"]));
  }
});

test("a missing or revoked token explains what to do, and leaves no data", async (t) => {
  const { id, link, addEndpoint } = await newCustomer(server);
  const endpoint = await addEndpoint();
  const page = await openPage(t, server);
  for (const address of ["/console/portal", "/console/portal/messages#key=nonsense"]) {
    await page.goto(address);
    await see(page, "This page needs a link");
  }
  await page.goto(await link(`/endpoints/${endpoint.id}/settings`));
  await press(page, "Reveal secret");
  await see(page, "whsec_");
  await press(page, "Rotate secret");
  await server.api("POST", `/api/v1/auth/app/${id}/expire-all`, {});
  await press(page, "Rotate");
  await see(page, "This link has expired");
  assert.doesNotMatch(await page.locator("body").innerText(), /whsec_|Corner Shop|Rotate/);
  await page.reload();
  await see(page, "This link has expired");
  await checkPage(page, "portal-expired");
});

test("a view that failed to load can be tried again", async (t) => {
  const page = await (await newCustomer(server)).open(t);
  await page.context().setOffline(true);
  await follow(page, "Event catalog");
  await see(page, "The server cannot be reached");
  await page.context().setOffline(false);
  await press(page, "Try again");
  await see(page, "No event types are published");
});

test("a refused read is repeated after a short Retry-After, and a long one pauses updates", async (t) => {
  const page = await (await newCustomer(server)).open(t);
  const refuse = (seconds) => (route) => route.fulfill({
    status: 429, headers: { "Retry-After": seconds }, json: { detail: "too much work" },
  });
  await page.route("**/msg?*", refuse("1"), { times: 1 });
  await follow(page, "Messages");
  assert.equal(await page.getByRole("heading", { level: 1 }).innerText(), "Messages");

  await page.clock.install();
  await page.reload();
  await see(page, "No messages yet");
  await page.route("**/msg?*", refuse("3600"));
  await see(page, "This view may be out of date. Too much work");
  await page.evaluate(() => Object.assign(window, { fetches: 0, fetch: () => window.fetches++ }));
  await page.clock.runFor(60_000);
  assert.equal(await page.evaluate(() => window.fetches), 0);
  await page.clock.fastForward(3_600_000);
  await until("the next update", () => page.evaluate(() => window.fetches > 0));
});

test("the portal works in the iframe of an allowed site, without storage", async (t) => {
  const { link, receiver } = await newCustomer(server);
  site.html = iframe(await link("?hideNavigation=true&noGutters=true"));
  const page = await openPage(t, server, { origins: [site.url] });
  // This is how a browser that blocks third-party cookies treats a frame.
  await page.addInitScript(() => {
    for (const name of ["sessionStorage", "localStorage"]) {
      Object.defineProperty(window, name, {
        get() { throw new DOMException("Access is denied", "SecurityError"); },
      });
    }
  });
  await page.goto(site.url);
  const frame = page.frameLocator("iframe");
  await follow(frame, "Add endpoint");
  await field(frame, "Endpoint URL").fill(receiver.url);
  await press(frame, "Add endpoint");
  await press(frame, "Reveal secret");
  await press(frame, "Copy secret");
  await until("the secret in the clipboard", async () =>
    (await page.evaluate(() => navigator.clipboard.readText())).startsWith("whsec_"));
  await press(frame, "Send test event");
  await press(frame, "Send");
  assert.equal((await receiver.next()).body, '{"success":true}');
  assert(await frame.locator("header").isHidden());
});

test("another site cannot embed the portal", async (t) => {
  const stranger = await startSite();
  stranger.html = iframe(await (await newCustomer(server)).link());
  const page = await openPage(t, server, { origins: [stranger.url] });
  const refusal = page.waitForEvent("console", (line) => line.text().includes("frame-ancestors"));
  await page.goto(stranger.url);
  await refusal;
  assert.equal(await page.frameLocator("iframe").locator("main#main").count(), 0);
});

test("the operator's logo, mode and colours apply, and any colour stays readable", async (t) => {
  const { open, link, addEndpoint } = await newCustomer(server);
  const { url, id } = await addEndpoint();
  const page = await open(t, "?darkMode=true&primaryColorLight=000&primaryColorDark=%230f766e");
  await follow(page, url);
  await page.reload();
  const style = await page.locator(".primary").first().evaluate((element) => {
    const { backgroundColor, colorScheme } = getComputedStyle(element);
    return [backgroundColor, colorScheme];
  });
  assert.deepEqual(style, ["rgb(15, 118, 110)", "dark"]);
  await page.locator("header img").evaluate((logo) => logo.decode());
  for (const [light, dark] of [["fff", "000"], ["ffe600", "0000ff"], ["777777", "nonsense"]]) {
    await page.goto(await link(`/endpoints/${id}?primaryColorLight=${light}&primaryColorDark=${dark}`));
    await loaded(page);
    await checkView(page, `portal-colour-${light}`);
  }
});
