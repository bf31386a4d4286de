import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, createAccount, field, openConsole, replyByPath, rows, see, seeRows, signIn,
} from "./harness/console.js";
import { checkView, openPage, startReceiver, startServer, until } from "./harness/index.js";

const server = await startServer();
const { url } = await startReceiver(replyByPath);
const account = await createAccount(server);
const createKey = async (fields) => (await account.api("POST", "/v1/keys", fields)).api_key;

const dead = await account.send("rejected", `${url}/410`);
await account.api("POST", "/v1/queues", { name: "imports", paused: true });
const pending = await account.send("queued", url, { queue: "imports" });
await account.api("PUT", "/v1/schedules/report", { cron: "0 0 29 2 *", send: { target: url, body: "in_1042" } });
await account.api("POST", "/v1/domains", { domain: "your-app.com" });

await account.api("PUT", "/v1/signature-format", { preset: "github" });
await account.api("PUT", "/v1/credentials/erp", { origins: [url], oauth: { token_url: url, client_id: "a", client_secret: "b" } });

const fanOut = (method, path, body) => account.api(method, `/api/v1${path}`, body);
await fanOut("POST", "/event-type", { name: "order.paid", description: "", schemas: { 1: { examples: [{}] } } });
await fanOut("POST", "/event-type", { name: "order.lost", description: "", archived: true });
await fanOut("POST", "/app", { name: "Acme", uid: "acme" });
await fanOut("POST", "/app/acme/endpoint", { url: `${url}/500`, uid: "erp", headers: { "X-Tenant": "7" } });
const { id: message } = await fanOut("POST", "/app/acme/msg", { eventType: "order.paid", payload: { id: "ord_7" } });
await until("an attempt", async () => (await fanOut("GET", `/app/acme/attempt/msg/${message}`)).data.length > 0);
await fanOut("POST", "/app/acme/endpoint", { url, uid: "off", disabled: true, restricted: true });

const pages = [
  "/deliveries", `/deliveries/${pending}`, `/deliveries/${dead}`, "/failures", "/jobs", "/destinations",
  `/destinations/detail?name=${url}`, "/settings", "/audit", "/search?q=o", "/apps?filter=ac",
  "/schedules", "/schedules/report", "/queues",
  "/event-types", "/event-types/order.paid",
  "/event-types/order.lost", "/apps", "/apps/acme", "/apps/acme/details", "/apps/acme/messages",
  `/apps/acme/messages/${message}`, "/apps/acme/endpoints/erp", "/apps/acme/endpoints/erp/attempts",
  "/apps/acme/endpoints/erp/settings", "/apps/acme/endpoints/off/settings", "/apps/acme/endpoints/erp/advanced",
  "/settings/credentials", "/settings/credentials/erp", "/",
];

/** The buttons that send no request of their own. */
const local = /^(Copy|Download|Pause updates|Apply|Filter)/;

/**
 * Opens every page, presses each kind of button, and submits its dialogs. No request may be refused.
 * Returns the changes that were made, by the last word of their paths, and each page's text.
 */
async function tour(t, key, ...morePages) {
  const page = await openConsole(t, server, key);
  const [refused, changes, text, pressed] = [[], new Set(), {}, new Set()];
  page.on("response", (response) => {
    const { pathname, searchParams } = new URL(response.url());
    if (response.status() === 403 || response.status() >= 500) refused.push(pathname);
    if (response.request().method() === "GET" || searchParams.has("dry_run")) return;
    changes.add(pathname.split("/").findLast((part) => !part.includes("_")));
  });
  // A request counts until its body is read, so that one which follows from it leaves no gap.
  await page.evaluate(() => {
    const [send, read] = [fetch, Response.prototype.text];
    window.requests = 0;
    window.fetch = (...request) => (window.requests++, send(...request));
    Response.prototype.text = function () {
      return read.call(this).finally(() => window.requests--);
    };
  });
  const settled = () => until("the page to settle", () => page.evaluate(() => window.requests === 0 &&
    !document.querySelector(":is(main, form)[aria-busy], body:not(:has(dialog)) button[aria-busy]")));
  async function open(path) {
    await page.evaluate((address) => {
      history.pushState(null, "", address);
      dispatchEvent(new PopStateEvent("popstate"));
    }, `/console${path}${path.includes("?") ? "&" : "?"}account_id=${account.id}`);
    await settled();
  }

  for (const path of [...morePages, ...pages]) {
    await open(path);
    text[path] = await page.locator("main").textContent();
    assert.doesNotMatch(text[path], /could not be loaded|Not found|not found/, path);
    assert.deepEqual(await page.locator("main a[href*='/new'], main a[href*='/edit']").allTextContents(), [], path);
    for (const label of new Set(await page.locator("main button").allTextContents())) {
      const kind = label === "Open portal" ? label : `${path} ${label}`;
      if (local.test(label) || pressed.has(kind)) continue;
      pressed.add(kind);
      await page.locator("main button").getByText(label, { exact: true }).first().dispatchEvent("click");
      await settled();
      // A dialog may count first, and act at the second submission.
      for (let i = 0; i < 2; i++) {
        await page.evaluate(() => document.querySelector("dialog[open] form")?.requestSubmit());
        await settled();
      }
      await open(path);
    }
  }
  assert.deepEqual(refused, []);
  return { changes: [...changes].sort(), text };
}

test("a read key sees every page, and is offered only a portal link", async (t) => {
  const { changes, text } = await tour(t, await createKey({ name: "Auditor", scope: "read" }));
  assert.deepEqual(changes, ["app-portal-access"]);
  assert.match(text[`/deliveries/${dead}`], /the database is read-only.*in_1042/s);
  assert.match(text[`/apps/acme/messages/${message}`], /ord_7/);
  assert.match(text["/apps/acme/messages"], /Payload contains/);
  assert.match(text["/settings"], /Your key.*Auditor.*Read only/s);
});

test("the operator's read token sees every account, and is offered only a portal link", async (t) => {
  const { token } =
    await server.api("POST", "/v1/operator-tokens", { scope: "read" }, server.adminToken);
  const { changes, text } = await tour(t, token, "/accounts");
  assert.deepEqual(changes, ["app-portal-access"]);
  assert.match(text[`/deliveries/${dead}`], /in_1042/);
});

test("a support key without payloads is offered replays and resends, and sees no body", async (t) => {
  const { changes, text } = await tour(t, await createKey({ scope: "support", payloads: false }));
  for (const change of ["replay", "resend", "recover", "run"]) assert(changes.includes(change), `${change} in ${changes}`);
  assert.match(text[`/deliveries/${dead}`], /HTTP 410.*no access to receivers' responses.*no access to payloads/s);
  assert.doesNotMatch(Object.values(text).join(),
    /The body is empty|Copy as curl|Payload contains|in_1042|ord_7|database is read-only|HIDDEN|"hidden"/);
});

test("a key that only sends is told why it cannot sign in", async (t) => {
  const page = await openPage(t, server);
  await page.goto("/console");
  await signIn(page, await createKey({ scope: "send" }));
  await see(page.getByRole("alert"), "has the scope “send”");
  assert.deepEqual(await page.context().cookies(), []);
});

test("a key is created with a name, a scope, an expiry and a payload bar", async (t) => {
  const own = await createAccount(server);
  const page = await openConsole(t, server, own.key, "/settings");
  await button(page, "Create key").click();
  await field(page, "Name").fill("Help desk");
  await field(page, "Scope").selectOption("Support");
  await field(page, "Expires").selectOption("In 30 days");
  await field(page, "No payloads").check();
  await checkView(page, "console-create-key");
  await button(page, "Create").click();
  await button(page, "Close").click();
  await seeRows(page, "API keys", 2);
  await see(rows(page, "API keys").filter({ hasText: "Help desk" }), /Support\s*No payloads/);
  await checkView(page, "console-keys");
  const key = (await own.api("GET", "/v1/keys")).data.find(({ name }) => name === "Help desk");
  const days = Math.round((new Date(key.expires_at) - new Date(key.created_at)) / 86_400_000);
  assert.deepEqual([key.scope, key.payloads, days], ["support", false, 30]);
});
