import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, createAccount, field, loaded, openConsole, replyByPath, rows, see, seeRows, signIn,
} from "./harness/console.js";
import { checkView, openPage, startReceiver, startServer } from "./harness/index.js";

const server = await startServer();
const { url } = await startReceiver(replyByPath);
const account = await createAccount(server);
const createKey = async (fields) => (await account.api("POST", "/v1/keys", fields)).api_key;

const dead = await account.send("rejected", `${url}/410`);
const pending = await account.send("queued", url, { delay_ms: 3_600_000 });
await account.api("POST", "/v1/domains", { domain: "your-app.com" });

/** The buttons that change nothing on the server. */
const harmless = /^(Copy|Download|Pause updates|Find by id|Apply|Clear|More filters)/;

/** Opens every page, and returns the other buttons and the text of the dead letter's page. */
async function tour(t, key, ...morePages) {
  const page = await openConsole(t, server, key);
  const refused = [];
  page.on("response", (response) => response.status() >= 400 && refused.push(response.url()));
  const actions = new Set();
  for (const path of [
    "/", "/deliveries", `/deliveries/${pending}`, "/failures", "/destinations", "/settings",
    `/destinations/detail?name=${url}`, ...morePages, `/deliveries/${dead}`,
  ]) {
    await page.goto(`/console${path}${path.includes("?") ? "&" : "?"}account_id=${account.id}`);
    await loaded(page);
    for (const label of await page.locator("main button").allTextContents()) {
      if (!harmless.test(label)) actions.add(label);
    }
  }
  assert.deepEqual(refused, []);
  return { actions: [...actions].sort(), text: await page.locator("main").textContent() };
}

test("a read key sees every page, and is offered no action", async (t) => {
  const { actions, text } = await tour(t, await createKey({ scope: "read" }));
  assert.deepEqual(actions, []);
  assert.match(text, /in_1042.*the database is read-only/s);
});

test("a support key without payloads is offered replays, and sees no body", async (t) => {
  const { actions, text } = await tour(t, await createKey({ scope: "support", payloads: false }));
  assert.deepEqual(actions, ["Replay", "Replay all of these"]);
  assert.match(text, /barred from payloads.*HTTP 410.*barred from receivers' responses/s);
  assert.doesNotMatch(text, /The body is empty|Copy as curl/);
});

test("the operator's read token sees every account, and is offered no action", async (t) => {
  const { token } =
    await server.api("POST", "/v1/operator-tokens", { scope: "read" }, server.adminToken);
  const { actions, text } = await tour(t, token, "/accounts");
  assert.deepEqual(actions, []);
  assert.match(text, /in_1042/);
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
