// A customer subscribes to a group of event types.

import assert from "node:assert/strict";
import { test } from "node:test";

import { screenshot, until } from "./harness/index.js";
import { addEventTypes, field, follow, newCustomer, press, see, startPortalServer } from "./portal-fixture.js";

const server = await startPortalServer();
await addEventTypes(server);
for (const type of [{ name: "order.item.added" }, { name: "orders.paid" }, { name: "lab.opened", featureFlag: "beta" }]) {
  await server.api("POST", "/api/v1/event-type", { description: "", ...type });
}

test("a customer chooses a group, tests it, and gets a type that is added later", async (t) => {
  const { open, api, receiver, send } = await newCustomer(server);
  const page = await open(t);
  await follow(page, "Add endpoint");
  const offered = await page.locator(".choices label").allTextContents();
  assert.deepEqual(offered.filter((name) => name.endsWith("*")), ["invoice.*", "order.*", "order.item.*", "orders.*", "user.*"]);
  await field(page, "Endpoint URL").fill(`${receiver.url}/hooks`);
  await field(page, "order.*").check();
  for (const name of ["order.paid", "order.item.*", "order.item.added"]) {
    assert(await field(page, name).isChecked() && await field(page, name).isDisabled(), name);
  }
  assert(!await field(page, "orders.paid").isChecked());
  await see(page, "The endpoint receives 5 event types, and future ones in the selected groups.");
  await screenshot(page, "portal-wildcard-form");
  await press(page, "Add endpoint");
  await see(page, "The endpoint is saved.");
  await screenshot(page, "portal-wildcard-settings");
  assert.deepEqual((await api("GET", "/endpoint")).data[0].eventTypes, ["order.*"]);
  await send({ eventType: "order.invented" });

  await press(page, "Send test event");
  await field(page, "Event type").waitFor();
  const types = await field(page, "Event type").locator("option").evaluateAll((options) => options.map(({ value }) => value));
  assert.deepEqual(types, ["order.item.added", "order.paid", "order.refunded", "order.shipped", "order.updated", "svix.ping"]);
});

test("a narrower group warns only of the waiting messages outside it", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint({ eventTypes: ["order.*"] });
  receiver.respond = () => ({ status: 503 });
  await Promise.all([send(), send({ eventType: "order.item.added" })]);
  await until("the retries", async () => (await api("GET", `/endpoint/${id}/health`)).waiting === 2);
  const page = await open(t, `/endpoints/${id}/edit`);
  await field(page, "order.*").uncheck();
  assert(!await field(page, "order.paid").isChecked());
  await field(page, "order.item.*").check();
  await press(page, "Save");
  await see(page.getByRole("dialog"), "1 waiting message will be canceled");
});
