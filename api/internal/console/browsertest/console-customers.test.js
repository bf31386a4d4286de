import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, createAccount, field, follow, link, loaded, openConsole, rows, see, seeRows,
} from "./harness/console.js";
import { checkPage, checkView, faultAt, MARKUP, startReceiver, startServer, until } from "./harness/index.js";

const server = await startServer("--portal-egress-allow=127.0.0.1/32");
const receiver = await startReceiver();

const alert = (page, text) => see(page.getByRole("dialog").getByRole("alert"), text);
const confirm = (page, name) => button(page.getByRole("dialog"), name).click();

test("a customer that has moved says where to, and can be opened again", async (t) => {
  const account = await createAccount(server);
  await account.api("POST", "/api/v1/app", { name: "Acme", uid: "acme" });
  await account.api("PATCH", "/api/v1/app/acme", { movedTo: "https://part-7.example" });
  const page = await openConsole(t, server, account.key, "/apps/acme/details");
  await see(page, "This application has moved to https://part-7.example");
  await button(page, "Accept messages again").click();
  await confirm(page, "Accept messages");
  await see(page, "The application's messages are accepted again.");
  assert.equal((await account.api("GET", "/api/v1/app/acme")).movedTo, undefined);
});

test("customers are paged, filtered, changed and deleted", async (t) => {
  const account = await createAccount(server);
  const { id } = await account.api("POST", "/api/v1/app", { name: `Zebra ${MARKUP}`, uid: "zebra" });
  await Promise.all(Array.from({ length: 51 }, (_, i) =>
    account.api("POST", "/api/v1/app", { name: `Shop ${i}`, uid: `shop-${i}` })));
  const page = await openConsole(t, server, account.key, "/apps");
  await seeRows(page, "Applications", 50);
  await follow(link(page, "Older"));
  await seeRows(page, "Applications", 2);
  await checkPage(page, "customers");
  await field(page, "Name, UID or ID").fill("zebr");
  await page.keyboard.press("Enter");
  await seeRows(page, "Applications", 1);
  await follow(link(page, `Zebra ${MARKUP}`));
  await page.goto("/console/apps/zebra/details");

  await button(page, "Edit application").click();
  await field(page, "UID").fill("shop-1");
  await confirm(page, "Save");
  await alert(page, /uid/i);
  await field(page, "UID").fill("two words");
  await confirm(page, "Save");
  await faultAt(page, "UID", /^It must/);
  await field(page, "UID").fill("okapi");
  await field(page, "Metadata").fill("{plan: pro}");
  await confirm(page, "Save");
  await faultAt(page, "Metadata", "This is not valid JSON");
  await field(page, "Metadata").fill('{"seats": 5}');
  await confirm(page, "Save");
  await faultAt(page, "Metadata", "The value of seats must be text, in quotes.");
  await field(page, "Metadata").fill('{"plan": "pro"}');
  await field(page, "Rate limit").fill("5");
  await checkView(page, "customer-edit");
  await account.api("PATCH", `/api/v1/app/${id}`, { name: "Renamed meanwhile" });
  await confirm(page, "Save");
  await see(page, "The application is saved.");
  const saved = await account.api("GET", "/api/v1/app/okapi");
  assert.deepEqual([saved.name, saved.throttleRate, saved.metadata], ["Renamed meanwhile", 5, { plan: "pro" }]);
  await checkPage(page, "customer-details");

  const { token } = await account.api("POST", `/api/v1/auth/app-portal-access/${id}`, {});
  await button(page, "Revoke portal links").click();
  await confirm(page, "Revoke links");
  await see(page, "The links are revoked.");
  await assert.rejects(server.api("GET", `/api/v1/app/${id}`, undefined, token), /401/);

  await button(page, "Delete application").click();
  await field(page, "Type okapi to confirm").fill("zebra");
  await confirm(page, "Delete application");
  await alert(page, "does not match");
  await field(page, "Type okapi to confirm").fill("okapi");
  await confirm(page, "Delete application");
  await see(page, "The application is deleted.");
  await page.goto(`/console/apps/${id}/messages`);
  await see(page, `This account has no application ${id}`);
});

test("a customer's buttons are gone before the next customer has loaded", async (t) => {
  const account = await createAccount(server);
  for (const uid of ["first", "second"]) await account.api("POST", "/api/v1/app", { name: uid, uid });
  const page = await openConsole(t, server, account.key, "/apps/first");
  const asked = new Promise((resolve) => page.route("**/v1/fan-out/app/second", resolve));
  await page.evaluate(() => {
    history.pushState(null, "", "/console/apps/second");
    dispatchEvent(new PopStateEvent("popstate"));
  });
  const route = await asked;
  assert.equal(await page.locator("main :is(a, button)").count(), 0);
  await route.continue();
  await see(page.getByRole("region", { name: "Application" }), "second");
});

test("the operator approves the URL that it was shown, and restricts it again", async (t) => {
  const account = await createAccount(server);
  const { token } = await account.api("POST", "/api/v1/auth/app-portal-access/acme",
    { application: { name: "Acme", uid: "acme" } });
  const { id } = await server.api("POST", "/api/v1/app/acme/endpoint",
    { url: `${receiver.url}/shown`, headers: { "X-Route": "billing" } }, token);
  const path = `/api/v1/app/acme/endpoint/${id}`;
  const page = await openConsole(t, server, server.adminToken,
    `/apps/acme/endpoints/${id}/settings?account_id=${account.id}`);
  await button(page, "Approve URL").click();
  await see(page.getByRole("dialog"), /\/shown\s+X-Route: billing/i);
  if (process.env.SCREENSHOTS) await checkView(page, "customer-approve");
  await server.api("PATCH", `${path}/headers`, { headers: { "X-Route": "admin" } }, token);
  await confirm(page, "Approve");
  await alert(page, "The headers have changed");
  await confirm(page, "Cancel");
  await button(page, "Approve URL").click();
  await see(page.getByRole("dialog"), /X-Route: admin/i);
  await server.api("PATCH", path, { url: `${receiver.url}/swapped` }, token);
  await confirm(page, "Approve");
  await see(page, "The URL is approved.");
  const { url, restricted } = await account.api("GET", path);
  assert.deepEqual([url, restricted], [`${receiver.url}/shown`, false]);
  await button(page, "Restrict").click();
  await button(page, "Approve URL").waitFor();

  await follow(link(page, "Endpoints"));
  await follow(link(page, "Add endpoint"));
  await field(page, "Endpoint URL").fill(`${receiver.url}/pasted`);
  await field(page, "The URL comes from the customer").check();
  if (process.env.SCREENSHOTS) await checkView(page, "customer-new-endpoint");
  await button(page, "Add endpoint").click();
  await button(page, "Approve URL").waitFor();
});

test("with --restrict-endpoints, the console approves an endpoint that an API key has created", async (t) => {
  const strict = await startServer("--restrict-endpoints");
  const account = await createAccount(strict);
  await account.api("POST", "/api/v1/app", { name: "Acme", uid: "acme" });
  const { id } = await account.api("POST", "/api/v1/app/acme/endpoint", { url: `${receiver.url}/internal` });
  const page = await openConsole(t, strict, account.key, `/apps/acme/endpoints/${id}/settings`);
  await see(page, "Restricted, because its URL is not approved.");
  await button(page, "Approve URL").click();
  await confirm(page, "Approve");
  await see(page, "Not restricted.");
  const { approved, needsApproval } = await account.api("GET", `/api/v1/app/acme/endpoint/${id}`);
  assert.deepEqual([approved, needsApproval], [true, undefined]);
});

test("an event type is changed, archived and restored", async (t) => {
  const account = await createAccount(server);
  const schema = '{"type":"object","examples":[{"id":9007199254740993}]}';
  await account.api("POST", "/api/v1/event-type", `{"name":"order.paid","description":"Paid","schemas":{"1":${schema}}}`);
  const page = await openConsole(t, server, account.key, "/event-types/order.paid");
  await button(page, "Edit event type").click();
  await field(page, "Description").fill("An order was paid");
  await field(page, "Group").fill("Orders");
  await field(page, "Feature flags").fill("beta, vip");
  await field(page, "Deprecated").check();
  await page.getByText("Add a version").click();
  await field(page, "Schema, version 2").fill('{"type":"thing"}');
  await confirm(page, "Save");
  await faultAt(page, "Schema, version 2", /^It is not a valid JSON Schema/);
  await checkPage(page, "event-type-edit");
  await field(page, "Schema, version 2").fill('{"type":"object"}');
  await confirm(page, "Save");
  await see(page, "The event type is saved.");
  await see(page, "9007199254740993");
  const type = await account.api("GET", "/api/v1/event-type/order.paid");
  assert.deepEqual([type.description, type.groupName, type.featureFlags, type.deprecated, Object.keys(type.schemas)],
    ["An order was paid", "Orders", ["beta", "vip"], true, ["1", "2"]]);

  await button(page, "Archive").click();
  await confirm(page, "Archive");
  await see(page, "The event type is archived.");
  if (process.env.SCREENSHOTS) await checkView(page, "event-type");
  await follow(link(page, "All event types"));
  await see(page, "No event types yet");
  await follow(link(page, "1 archived type"));
  await follow(link(page, "order.paid"));
  await button(page, "Restore").click();
  await until("the restored type", async () => (await account.api("GET", "/api/v1/event-type")).data.length === 1);
});

test("an import explains a bad file, and previews what it would archive", async (t) => {
  const account = await createAccount(server);
  await account.api("POST", "/api/v1/event-type", { name: "old.type", description: "" });
  const page = await openConsole(t, server, account.key, "/event-types");
  const choose = (name, text) =>
    field(page, "OpenAPI file").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(text) });
  await button(page, "Import OpenAPI").click();
  await choose("empty.json", "");
  await alert(page, "empty.json is empty");
  await choose("broken.yaml", "webhooks:\n  a: [\n");
  await alert(page, /broken\.yaml: Line \d/);
  await confirm(page, "Import");
  await alert(page, "Nothing is imported");
  if (process.env.SCREENSHOTS) await checkView(page, "import-error");

  // The file is larger than other bodies under /v1 may be.
  await choose("api.json", JSON.stringify({ info: "x".repeat(3 << 20), webhooks: { "new.type": { post: {} } } }));
  await see(page.getByRole("group", { name: "Create" }), "new.type");
  await field(page, "Archive the event types that the file lacks").check();
  await see(page.getByRole("group", { name: "Archive" }), "old.type");
  await confirm(page, "Import");
  await see(page, "The import has changed 2 event types.");
  assert.deepEqual((await account.api("GET", "/api/v1/event-type")).data.map(({ name }) => name), ["new.type"]);
  if (process.env.SCREENSHOTS) await checkView(page, "event-types");
});

test("many event types are paged, and an endpoint can choose any of them", async (t) => {
  const account = await createAccount(server);
  const webhooks = Object.fromEntries(Array.from({ length: 1001 }, (_, i) => [`type.n${1000 + i}`, { post: {} }]));
  await account.api("POST", "/api/v1/event-type/import/openapi", { spec: { webhooks } });
  const page = await openConsole(t, server, account.key, "/event-types");
  await follow(page.getByText("Next page"));
  assert.deepEqual(await page.locator("main a[href*='/type.n']").allTextContents(), ["type.n2000"]);

  await account.api("POST", "/api/v1/app", { name: "Shop", uid: "shop" });
  const { id } = await account.api("POST", "/api/v1/app/shop/endpoint", { url: receiver.url, eventTypes: ["type.n1500"] });
  await page.goto(`/console/apps/shop/endpoints/${id}/edit`);
  await button(page, "Show more (952 left)").waitFor();
  assert(await field(page, "type.n1500").isChecked());
  for (const name of ["type.n2000", "type.n1999"]) {
    await field(page, "Search event types").fill(name);
    await field(page, name).check();
  }
  await button(page, "Save").click();
  await see(page, "Signing secret");
  const { eventTypes } = await account.api("GET", `/api/v1/app/shop/endpoint/${id}`);
  assert.deepEqual(eventTypes.sort(), ["type.n1500", "type.n1999", "type.n2000"]);
});

test("the audit trail covers all accounts, and keeps its filters in the URL", async (t) => {
  const account = await createAccount(server, "Audited");
  await account.api("POST", "/api/v1/app", { name: "Watched", uid: "watched" });
  await account.api("POST", "/api/v1/app/watched/endpoint", { url: receiver.url, description: "Shop", disabled: true });
  const page = await openConsole(t, server, server.adminToken, "/audit");
  const created = rows(page, "Audit trail").filter({ hasText: "Endpoint created" }).first();
  for (const text of ["Audited", "disabled: true", "description: set"]) await see(created, text);
  if (process.env.SCREENSHOTS) await checkView(page, "audit-all");
  await field(page, "Subject").selectOption("Application");
  await field(page, "Object").fill("watched");
  await field(page, "Time").selectOption("Last hour");
  await button(page, "Apply").click();
  await seeRows(page, "Audit trail", 1);
  assert.equal(new URL(page.url()).search, "?action=application&object=watched&since=1h");
  await follow(link(page, "Watched"));
  await see(page.getByRole("region", { name: "Application" }), "Watched");
  await follow(link(page, "Show changes"));
  await seeRows(page, "Audit trail", 2);
  await page.goto("/console/audit?action=nothing");
  await loaded(page);
  await see(page.getByRole("alert"), "key.created");
});

test("the operator creates and revokes a token", async (t) => {
  const page = await openConsole(t, server, server.adminToken, "/accounts");
  await button(page, "Create token").click();
  await field(page, "Name").fill("On call");
  await field(page, "Scope").selectOption("Backups only");
  assert(await field(page, "No payloads").isHidden());
  await field(page, "Scope").selectOption("Read only");
  await field(page, "Expires").selectOption("On a date");
  await field(page, "Expires on").fill("2099-01-31");
  await confirm(page, "Create");
  const token = await page.getByRole("dialog").getByText(/^hp_oper_/).textContent();
  const { scope, key } = await server.api("GET", "/v1/session", undefined, token);
  assert.deepEqual([scope, key.expires_at], ["read", "2099-02-01T05:00:00Z"]);
  await confirm(page, "Close");
  await see(rows(page, "Operator tokens"), "by Admin token");
  await checkView(page, "operator-tokens");
  await button(page, `Revoke ${key.prefix}`).click();
  await confirm(page, "Revoke token");
  await see(page, "No operator tokens");
  await assert.rejects(server.api("GET", "/v1/session", undefined, token), /401/);
});

test("a delivered message's delivery says where its response is", async (t) => {
  const account = await createAccount(server);
  const shop = await startReceiver(() => ({ body: "order 17 is booked" }));
  await account.api("POST", "/api/v1/app", { name: "Acme", uid: "acme" });
  await account.api("POST", "/api/v1/app/acme/endpoint", { url: shop.url });
  const message = await account.api("POST", "/api/v1/app/acme/msg", { eventType: "order.paid", payload: {} });
  const delivered = async () => (await account.api("GET", "/v1/deliveries?status=delivered")).data[0];
  await until("the delivery", delivered);
  const page = await openConsole(t, server, account.key, `/deliveries/${(await delivered()).queue_id}`);
  await see(page, "The message's page shows the response body.");
  await follow(link(page, message.id));
  await see(page, "order 17 is booked");
});
