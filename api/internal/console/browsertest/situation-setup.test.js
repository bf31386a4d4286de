// Setting up: a company creates its event types, a customer and an endpoint, and looks at the result.

import assert from "node:assert/strict";
import { test } from "node:test";

import { button, field, follow, link, loaded, rows, see, signIn } from "./harness/console.js";
import { checkPage, checkView, openPage, startReceiver, startServer, steps } from "./harness/index.js";

const server = await startServer();
const receiver = await startReceiver();

const document = `openapi: 3.1.0
webhooks:
  order.paid:
    post: {description: An order was paid in full}
  order.shipped:
    post:
      description: An order left the warehouse
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {carrier: {type: string}}}
`;

test("a company sets itself up in the console", async (t) => {
  const { api_key: key } = await server.api("POST", "/v1/keys", { name: "Dana" });
  const page = await openPage(t, server);
  const dialog = page.getByRole("dialog");
  const section = (name) => follow(link(page.getByRole("navigation", { name: "Sections" }), name));
  const heading = (name) => page.getByRole("heading", { level: 1, name }).waitFor();
  /** Fills in the fields of a form, and submits it. */
  async function submit(scope, name, values) {
    for (const [label, value] of Object.entries(values)) await field(scope, label).fill(value);
    await button(scope, name).click();
  }

  await page.goto("/");
  await signIn(page, key);
  await see(page.getByRole("group", { name: "Command" }), "harepost apps create");

  let step = steps(t, "create an event type", 3);
  await step(() => section("Event types"));
  await step(() => button(page, "Create event type").click());
  await step(() => submit(dialog, "Create", { Name: "order.paid", Description: "An order was paid" }));
  await heading("order.paid");

  step = steps(t, "import an OpenAPI file", 4);
  await step(() => section("Event types"));
  await step(() => button(page, "Import OpenAPI").click());
  await step(() => field(dialog, "OpenAPI file")
    .setInputFiles({ name: "openapi.yaml", mimeType: "application/yaml", buffer: Buffer.from(document) }));
  await see(dialog.getByRole("group", { name: "Create" }), "order.shipped");
  await see(dialog.getByRole("group", { name: "Replace" }), "order.paid");
  assert.equal((await server.api("GET", "/api/v1/event-type")).data.length, 1, "the preview has imported");
  await checkView(page, "setup-import");
  await step(() => button(dialog, "Import").click());
  await see(page, "An order left the warehouse");
  await see(page, "An order was paid in full");

  step = steps(t, "create a customer with an endpoint", 5);
  await step(() => section("Applications"));
  await step(() => button(page, "Create application").click());
  await step(() => submit(dialog, "Create", { Name: "Acme Ltd", UID: "acme" }));
  await step(() => follow(link(page, "Add endpoint")));
  await step(async () => {
    await field(page, "order.shipped").check();
    await submit(page, "Add endpoint", { "Endpoint URL": `${receiver.url}/old`, UID: "erp" });
  });
  await heading(`${receiver.url}/old`);

  step = steps(t, "change the endpoint", 2);
  await step(() => follow(link(page, "Edit endpoint")));
  await step(() => submit(page, "Save", { "Endpoint URL": `${receiver.url}/erp` }));
  await heading(`${receiver.url}/erp`);
  await checkPage(page, "setup-endpoint");
  await server.api("POST", "/api/v1/app/acme/msg", { eventType: "order.shipped", payload: { carrier: "DHL" } });
  assert.equal((await receiver.next()).path, "/erp");
  assert.deepEqual((await server.api("GET", "/api/v1/app/acme/endpoint/erp")).eventTypes, ["order.shipped"]);

  step = steps(t, "open the customer's portal", 2);
  await step(() => button(page, "Open portal").click());
  const token = (await link(dialog, "Open in a new tab").getAttribute("href")).split("#key=")[1];
  const opened = page.context().waitForEvent("page");
  await step(() => link(dialog, "Open in a new tab").click());
  const portal = await opened;
  await loaded(portal);
  await see(portal.getByRole("banner"), /Acme Ltd\s*Read-only/);
  await see(portal, `${receiver.url}/erp`);
  await assert.rejects(server.api("DELETE", "/api/v1/app/acme/endpoint/erp", undefined, token), /403/);
  await assert.rejects(server.api("GET", "/api/v1/app/acme/endpoint/erp/secret", undefined, token), /403/);
  const { iat, exp } = JSON.parse(Buffer.from(token.split(".")[1], "base64url"));
  assert.equal(exp - iat, 3600);
  await portal.close();
  await button(dialog, "Close").click();

  step = steps(t, "see who changed the endpoint, and open it", 2);
  await step(() => section("Audit"));
  const change = rows(page, "Audit trail").filter({ hasText: "Endpoint updated" });
  await see(change, /\(new path\).*Dana/);
  await checkPage(page, "setup-audit");
  await step(() => follow(link(change, "erp")));
  await heading(`${receiver.url}/erp`);

  step = steps(t, "see the keys", 1);
  await step(() => section("Settings"));
  await see(rows(page, "API keys").filter({ hasText: "Dana" }), "Full access");
});
