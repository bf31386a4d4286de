// The console and the portal behind a reverse proxy that serves them under /hooks.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { test } from "node:test";

import { atEnd } from "./harness/cleanup.js";
import { button, createAccount, follow, link, loaded, see, signIn } from "./harness/console.js";
import { openPage } from "./harness/index.js";
import { newCustomer, startPortalServer } from "./portal-fixture.js";

const BASIC = `Basic ${btoa("ann:sesame")}`;

/**
 * Starts a proxy and a server behind it. Like nginx, the proxy replaces Host.
 * @param {object} options
 * @param {boolean} [options.strips] It removes /hooks from the path.
 * @param {boolean} [options.publicURL] The server has --public-url.
 * @param {(headers: object) => boolean | void} [options.edit] Changes a request's headers. If it
 *   returns false, the proxy asks for a password.
 */
async function startProxy({ strips, publicURL, edit }) {
  const proxy = { url: "", server: null, strays: [] };
  const listener = createServer({ maxHeaderSize: 1 << 20 }, (incoming, response) => {
    const { method, url } = incoming;
    if (!url.startsWith("/hooks/")) {
      if (url !== "/favicon.ico") proxy.strays.push(url);
      return response.writeHead(404).end();
    }
    const headers = { ...incoming.headers, host: "harepost:8080" };
    if (edit?.(headers) === false) {
      return response.writeHead(401, { "WWW-Authenticate": 'Basic realm="staff"' }).end();
    }
    const path = strips ? url.slice("/hooks".length) : url;
    const upstream = request(proxy.server.url, { method, path, headers, agent: false }, (reply) => {
      delete reply.headers.connection;
      reply.pipe(response.writeHead(reply.statusCode, reply.headers));
    });
    incoming.pipe(upstream).on("error", () => response.destroy());
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  atEnd(() => listener.close().closeAllConnections());
  proxy.url = `http://127.0.0.1:${listener.address().port}`;
  const flags = publicURL ? [`--public-url=${proxy.url}/hooks/`] : [];
  proxy.server = await startPortalServer("--portal-logo=testdata/logo.svg", ...flags);
  return proxy;
}

/** Signs in at a deep link, visits other views, reloads and signs out. */
async function useConsole(page, proxy) {
  const account = await createAccount(proxy.server);
  await page.goto("/hooks/console/destinations/");
  await signIn(page, "hp_live_wrong");
  await see(page, "This is not an API key");
  await signIn(page, account.key);
  await page.getByRole("heading", { name: "Destinations", exact: true }).waitFor();
  const cookie = (await page.context().cookies()).find(({ name }) => name === "harepost-session");
  assert.equal(cookie.path, "/hooks/v1");
  await follow(link(page, "Settings"));
  assert.equal(page.url(), `${proxy.url}/hooks/console/settings`);
  await page.reload();
  await loaded(page);
  assert.equal(await link(page, "Settings").getAttribute("aria-current"), "page");
  await page.goto("/hooks/console");
  await button(page, "Sign out").click();
  await button(page, "Sign in").waitFor();
  assert.equal(page.url(), `${proxy.url}/hooks/console/`);
  assert(!(await page.context().cookies()).some(({ name }) => name === cookie.name));
}

/** Opens a link, changes an endpoint, reloads a deep link, and sees the link expire. */
async function usePortal(page, proxy, publicURL) {
  const customer = await newCustomer(proxy.server);
  const { id } = await customer.addEndpoint({ disabled: true });
  const url = await customer.link();
  await page.goto(publicURL ? url : url.replace(proxy.server.url, "/hooks"));
  await follow(link(page, "Messages"));
  assert.equal(page.url(), `${proxy.url}/hooks/console/portal/messages`);
  await page.locator(".brand img").evaluate((logo) => logo.decode());
  await page.goto(`/hooks/console/portal/endpoints/${id}/settings`);
  await button(page, "Enable").click();
  await see(page, "The endpoint is enabled.");
  await proxy.server.api("POST", `/api/v1/auth/app/${customer.id}/expire-all`, {});
  await page.reload();
  await see(page, "This link has expired");
}

/** Gives the browser the cookies of single sign-on, 4 KB each. */
function addCookies(page, proxy, count) {
  return page.context().addCookies(Array.from({ length: count }, (_, i) =>
    ({ name: `sso_${i}`, value: "x".repeat(4000), url: proxy.url })));
}

for (const [name, options] of Object.entries({
  "removes the path, and tells the server nothing": { strips: true },
  "removes the path of --public-url": { strips: true, publicURL: true },
  "keeps the path of --public-url": { publicURL: true },
  "drops unknown headers of the portal": {
    strips: true,
    edit(headers) {
      delete headers["x-harepost-token"];
      delete headers["x-harepost-avoid-401"];
    },
  },
})) {
  test(`console and portal work behind a proxy that ${name}`, async (t) => {
    const proxy = await startProxy(options);
    const page = await openPage(t, proxy);
    await useConsole(page, proxy);
    await usePortal(page, proxy, options.publicURL);
    assert.deepEqual(proxy.strays, []);
  });
}

test("a proxy's password is asked for once", async (t) => {
  const proxy = await startProxy({ publicURL: true, edit: (headers) => headers.authorization === BASIC });
  const page = await openPage(t, proxy);
  // Nothing types the password again, so the test fails if the browser forgets it.
  await page.goto(`${proxy.url.replace("//", "//ann:sesame@")}/hooks/healthz`);
  await useConsole(page, proxy);
  await usePortal(page, proxy, true);
});

test("single sign-on gets its 32 KB of cookies, and may add its own token", async (t) => {
  const proxy = await startProxy({
    publicURL: true,
    edit(headers) {
      headers.authorization = `Bearer ${"y".repeat(9000)}`;
      return headers.cookie?.includes("sso_7=") ?? false;
    },
  });
  const page = await openPage(t, proxy);
  await addCookies(page, proxy, 8);
  await useConsole(page, proxy);
  await usePortal(page, proxy, true);

  await addCookies(page, proxy, 16);
  await page.goto("/hooks/console");
  await see(page, "Delete this site's cookies");
});
