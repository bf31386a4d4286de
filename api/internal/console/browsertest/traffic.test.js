// How a receiver has done this week, on the pages of a destination, an endpoint and an application.

import assert from "node:assert/strict";
import { test } from "node:test";

import { openConsole, visit } from "./harness/console.js";
import { checkView, startReceiver, until } from "./harness/index.js";
import { newCustomer, press, rows, see, startPortalServer } from "./portal-fixture.js";

const server = await startPortalServer();

const trafficOf = (page) => page.locator("section[data-key=Traffic]");

/** Checks the share of successes, and that the chart has only the time since the server's start. */
async function seeWeek(page, share) {
  const card = trafficOf(page);
  await see(card, share);
  await card.getByRole("img", { name: /^Deliveries per 6 hours/ }).waitFor();
  await see(card, "Counting began on");
  await card.getByText("Show the charts as a table").click();
  assert(await rows(card, "Figures by 6 hours").count() <= 2);
}

test("a customer sees its endpoint's week, and the sender also that of the application", async (t) => {
  const { id, open, receiver, addEndpoint, send } = await newCustomer(server);
  const endpoint = await addEndpoint({ description: "Warehouse" });
  for (let i = 0; i < 3; i++) await send();
  receiver.respond = () => ({ status: 503 });
  await send();

  const portal = await open(t, `/endpoints/${endpoint.id}`);
  await seeWeek(portal, "75%");
  await checkView(portal, "portal-endpoint-traffic");
  await press(portal, "Last hour");
  await trafficOf(portal).getByRole("img", { name: /^Deliveries per minute/ }).waitFor();

  const page = await openConsole(t, server, server.key, `/apps/${id}/endpoints/${endpoint.id}`);
  await seeWeek(page, "75%");
  await visit(page, `/apps/${id}`);
  await seeWeek(page, "75%");
  await checkView(page, "console-application-traffic");
});

test("a destination's page has its week", async (t) => {
  const { url } = await startReceiver();
  await server.api("POST", "/v1/send", { target: url, body: "x" });
  await until("the delivery", async () => (await server.api("GET", `/v1/stats?destination=${url}`).catch(() => null))?.totals.delivered);
  const page = await openConsole(t, server, server.key, `/destinations/detail?name=${encodeURIComponent(url)}`);
  await seeWeek(page, "100%");
  await checkView(page, "console-destination-traffic");
});
