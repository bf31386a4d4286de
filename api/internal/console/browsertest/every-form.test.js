// No form loses another person's change, and each action can be repeated after a lost response.

import assert from "node:assert/strict";
import { test } from "node:test";

import { button, createAccount, field, loaded, openConsole, see, visit } from "./harness/console.js";
import { loseResponse, makeCertificate, startReceiver, startServer, until } from "./harness/index.js";

const server = await startServer();
const receiver = await startReceiver();
const url = receiver.url.replace("http:", "https:");
const HOUR = { delay_ms: 3_600_000 };
const YEARLY = "0 9 29 2 *";

const script = (note) => `function handler(webhook) { return webhook; } // ${note}`;
const identity = (name) => Object.values(makeCertificate(name, 400)).join("");

async function open(t, name, { asOperator } = {}) {
  const account = await createAccount(server, name);
  await server.api("PATCH", `/v1/accounts/${account.id}`, { trusted: true }, server.adminToken); // to send credentials
  return { ...account, page: await openConsole(t, server, asOperator ? server.adminToken : account.key, "/jobs") };
}

async function settle(page) {
  await page.locator("form[aria-busy], button[aria-busy]").first().waitFor({ state: "detached" });
  await loaded(page);
}

/** Presses a button, loses the response, and presses it again. */
async function pressTwice(page, control) {
  await loseResponse(page, /\/v1\//);
  await control.click();
  await see(page, "The request may have arrived");
  await control.click();
  await settle(page);
  assert.deepEqual(await page.locator("form [role=alert], .field-error").allTextContents(), []);
}

/** Returns a row for each form that saves an object: how it is opened and filled in, and another person's change. */
async function everyForm({ api, id: account }) {
  const at = (route) => (method, body) => api(method, route, body);
  const app = await api("POST", "/api/v1/app", { name: "Shop" });
  const endpoint = await api("POST", `/api/v1/app/${app.id}/endpoint`, { url, headers: { "X-Region": "eu" } });
  const ofEndpoint = (part) => at(`/api/v1/app/${app.id}/endpoint/${endpoint.id}${part}`);
  const tab = (name) => `/apps/${app.id}/endpoints/${endpoint.id}/${name}`;
  const oauth = { tokenUrl: `${receiver.url}/token`, clientId: "theirs", clientSecret: "s", authMethod: "clientSecretPost", grantType: "clientCredentials" };
  const credential = (client_id) => ({ origins: [url], oauth: { token_url: url, client_id, client_secret: "hush" } });
  const rules = (header) => ({ check: "token", header });
  const inbox = await api("POST", "/api/v1/inbox", { uid: "own", provider: "custom", rules: rules("X-First") });
  const { queue_id: send } = await api("POST", "/v1/send", { target: `${url}/first`, flow_key: "sms", ...HOUR });
  await api("POST", "/api/v1/event-type", { name: "paid", description: "" });
  await api("PUT", "/v1/credentials/erp", credential("first"));
  await api("PUT", "/v1/schedules/sync", { cron: YEARLY, send: { target: url, body: "first" } });
  await api("POST", "/v1/queues", { name: "mail" });
  const schedule = { view: "/schedules/sync/edit", object: at("/v1/schedules/sync"), read: at("/v1/schedules/sync?include=payload") };
  return [
    { view: `/apps/${app.id}/details`, opener: "Edit application", fill: { Name: "Mine" }, object: at(`/api/v1/app/${app.id}`), theirs: { name: "Theirs" } },
    {
      view: "/event-types/paid", opener: "Edit event type", fill: { Description: "Mine" },
      object: at("/api/v1/event-type/paid"), theirs: { description: "Theirs" },
    },
    { view: "/settings", opener: "Change policy", fill: { Attempts: "3" }, object: at("/v1/default-policy"), theirs: { max_attempts: 7 } },
    { ...schedule, fill: { Description: "Mine" }, theirs: { description: "Theirs" } },
    { ...schedule, fill: { "Target URL": `${url}/mine` }, theirs: { send_change: { target: `${url}/theirs` } } },
    { view: "/queues", opener: "Change mail", fill: { Parallelism: "3" }, object: at("/v1/queues/mail"), theirs: { parallelism: 7 } },
    {
      view: "/destinations", opener: "Limit flow:sms", fill: { "Attempts per second": "3" }, submit: "Save limits",
      object: at("/v1/destinations/flow:sms"), theirs: { rate: 7 }, shown: ({ data }) => data[0].rate,
    },
    {
      view: `/deliveries/${send}`, opener: "Change", fill: { "Target URL": `${url}/mine` },
      object: at(`/v1/deliveries/${send}`), theirs: { target: `${url}/theirs` },
    },
    { view: "/settings/credentials/erp/edit", fill: { "Client secret": "mine" }, object: at("/v1/credentials/erp"), method: "PUT", theirs: credential("theirs") },
    { view: "/settings/signature-format/edit", object: at("/v1/signature-format"), method: "PUT", theirs: { preset: "github" } },
    { view: `/inboxes/${inbox.id}/details`, opener: "Edit rules", object: at(`/api/v1/inbox/${inbox.id}`), theirs: { rules: rules("X-Theirs") } },
    { view: tab("edit"), fill: { Description: "Mine" }, object: ofEndpoint(""), theirs: { description: "Theirs" } },
    {
      view: tab("settings"), opener: "Change X-Region", fill: { Value: "mine" }, text: "already has X-Region with the value asia",
      object: ofEndpoint("/headers"), theirs: { headers: { "X-Region": "asia" } },
    },
    {
      view: tab("filter"), fill: { Field: "total", Value: "1" }, submit: "Save filter",
      object: ofEndpoint("/filter"), method: "PUT", theirs: { filter: { data: { total: 2 } } },
    },
    { view: tab("transformation"), fill: { Script: script("mine") }, submit: "Save script", object: ofEndpoint("/transformation"), theirs: { code: script("theirs") } },
    { view: tab("advanced"), opener: "Set up order", object: ofEndpoint("/order"), method: "PUT", theirs: { ordered: true } },
    {
      view: tab("advanced"), opener: "Set up OAuth2", fill: { "Token URL": oauth.tokenUrl, "Client ID": "mine", "Client secret": "s" },
      object: ofEndpoint("/oauth"), read: ofEndpoint("/oauth-config"), method: "PUT", theirs: oauth,
    },
    {
      view: tab("advanced"), opener: "Add certificates", fill: { "Certificate and private key": identity("mine") },
      object: ofEndpoint("/mtls"), read: ofEndpoint("/mtls-config"), method: "PUT", theirs: { identity: identity("theirs") },
    },
    {
      view: "/accounts", opener: "Edit Forms", fill: { "Sends per minute": "300" }, theirs: { rate_limit_per_minute: 700 },
      object: (method, body) => server.api(method, `/v1/accounts/${account}`, body, server.adminToken),
    },
  ];
}

test("every form reports another person's change, and not its own", async (t) => {
  const account = await open(t, "Forms", { asOperator: true });
  const { page } = account;
  for (const form of await everyForm(account)) {
    const { view, opener, fill = {}, submit = "Save", object, read = object, method = "PATCH", theirs, shown = (all) => all } = form;
    await t.test(`${view} ${opener ?? Object.keys(fill)}`, async () => {
      await visit(page, `${view}?account_id=${account.id}`);
      if (opener) await button(page, opener).click();
      for (const [label, value] of Object.entries(fill)) await field(page, label).fill(value);
      await object(method, theirs);
      const before = shown(await read("GET"));
      await button(page, submit).click();
      await see(page.getByRole("alert"), form.text ?? "this has been changed since you opened it");
      assert.deepEqual(shown(await read("GET")), before);
      await pressTwice(page, button(page, submit));
      assert.notDeepEqual(shown(await read("GET")), before, "a second submission replaces it");
    });
  }
});

test("a creation, a deletion and a revocation succeed when they are repeated", async (t) => {
  const { page, api } = await open(t, "Repeats");
  const confirm = (name) => pressTwice(page, button(page.getByRole("dialog"), name));
  await visit(page, "/schedules/-/new");
  for (const [label, value] of Object.entries({ ID: "nightly", "Cron expression": YEARLY, "Target URL": url })) await field(page, label).fill(value);
  await pressTwice(page, button(page, "Create"));
  await button(page, "Delete").click();
  await confirm("Delete schedule");
  assert.deepEqual((await api("GET", "/v1/schedules")).data, []);

  await visit(page, "/queues");
  await button(page, "Create queue").first().click();
  await field(page, "Name").fill("mail");
  await confirm("Create");
  await button(page, "Delete mail").click();
  await confirm("Delete queue");
  await see(page, "Deleted mail");

  const key = await api("POST", "/v1/keys", { name: "spare" });
  await visit(page, "/settings");
  await page.getByRole("button", { name: new RegExp(`^Revoke .*${key.prefix}|^Revoke spare`) }).click();
  await confirm("Revoke key");
  await see(page, "is revoked");
});

test("a new URL is applied once after a lost response, and a postponement has no rate", async (t) => {
  const { page, api, sendMany } = await open(t, "Bulk");
  await sendMany(3, { target: `${url}/api/orders`, ...HOUR });
  const jobs = () => until("the jobs", async () => {
    const { data } = await api("GET", "/v1/jobs");
    return data.length > 0 && data.every(({ status }) => status === "done") && data;
  });
  await visit(page, "/deliveries/change");
  await field(page, "Old URL begins with").fill(`${url}/api`);
  await field(page, "New URL begins with").fill(`${url}/api/v2`);
  await field(page, "Deliveries per second").waitFor(); // a backlog may be due at the new URL
  await field(page, "Next attempt").selectOption("At a chosen time");
  await field(page, "Your local time").fill(new Date(Date.now() + 30 * 86_400_000).toISOString().slice(0, 10));
  await button(page, "Count first").click();
  await button(page, "Change 3 deliveries").waitFor();
  assert.equal(await field(page, "Deliveries per second").isVisible(), false);
  await pressTwice(page, button(page, "Change 3 deliveries"));
  assert.deepEqual((await jobs()).map(({ done, rate_per_second }) => [done, rate_per_second]), [[3, null]]);
  assert.deepEqual((await api("GET", "/v1/deliveries")).data.map(({ target }) => target), Array(3).fill(`${url}/api/v2/orders`));
});
