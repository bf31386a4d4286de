// Searching the portal's messages, and a message with many attempts.

import assert from "node:assert/strict";
import { test } from "node:test";

import { checkView, openPage, until } from "./harness/index.js";
import {
  button, field, follow, loaded, newCustomer, press, rows, see, startPortalServer,
} from "./portal-fixture.js";

const server = await startPortalServer();

test("a search in payloads says how far it looked, and continues", async (t) => {
  const { open, send } = await newCustomer(server);
  await send({ eventId: "oldest", payload: { order: "ord_123" } }, 0);
  for (let i = 0; i < 21; i++) await Promise.all(Array.from({ length: 50 }, () => send({}, 0)));
  await send({ eventId: "latest", payload: { refund: "ord_123" } }, 0);
  const page = await open(t, "/messages");
  await field(page, "Payload contains").fill("ord_123");
  await page.keyboard.press("Enter");
  await see(page, /Searched [\d,]+ messages, back to .*\d\d:\d\d/);
  assert.match(await rows(page, "Messages").textContent(), /latest/);
  await checkView(page, "portal-messages-search");
  await press(page, "Continue searching");
  await see(page, "Searched 1,052 messages");
  assert.match((await rows(page, "Messages").allTextContents()).join(), /latest.*oldest/);
  assert.equal(await button(page, "Continue searching").count(), 0);
});

test("a token of a barred key gets no search in payloads, and an explanation in their place", async (t) => {
  const { id, receiver, addEndpoint, send } = await newCustomer(server);
  receiver.respond = () => ({ status: 500, body: "the secret response" });
  const endpoint = await addEndpoint();
  await send();
  const key = await server.api("POST", "/v1/keys", { scope: "support", payloads: false });
  const { url } = await server.api("POST", `/api/v1/auth/app-portal-access/${id}`, {}, key.api_key);
  const page = await openPage(t, server);
  await page.goto(url.replace("#", "/messages#"));
  await loaded(page);
  await field(page, "Tag").waitFor();
  assert.equal(await field(page, "Payload contains").count(), 0);
  await follow(page, "order.paid");
  await see(page, "Your access does not include payloads.");
  await see(page, "Your access does not include responses.");
  await follow(page, endpoint.url);
  await follow(page, "Attempts");
  await see(page, "Your access does not include responses.");
  assert.doesNotMatch(await page.locator("main").innerText(), /HIDDEN|secret response/);
});

test("a message with many attempts opens at the linked one, and loads the others on request", async (t) => {
  const { open, receiver, api, addEndpoint, send } = await newCustomer(server);
  receiver.respond = ({ path }) => ({ body: `response of ${path}` });
  const endpoints = await Promise.all(Array.from({ length: 26 }, (_, i) => addEndpoint({ url: `${receiver.url}/${i}/` })));
  const message = await send({}, 26);
  const attempts = async () => (await api("GET", `/attempt/msg/${message.id}?limit=100`)).data;
  const oldest = (await attempts()).at(-1);
  await Promise.all(endpoints.map(({ id }) => api("POST", `/msg/${message.id}/endpoint/${id}/resend`)));
  const all = await until("the resends", async () => (await attempts()).length === 52 && attempts());

  const page = await open(t, `/endpoints/${oldest.endpointId}/attempts`);
  await rows(page, "Attempts").last().getByRole("link").click();
  const first = page.getByRole("region", { name: receiver.url }).first();
  await see(first.getByRole("listitem").last(), `response of ${new URL(oldest.url).pathname}`);
  assert.equal(await page.locator("details[open]").count(), 1);
  const other = page.getByRole("region", { name: all.at(-2).url });
  assert.equal(await other.getByRole("listitem").count(), 1);
  await press(other, "Show more attempts");
  await other.getByRole("listitem").nth(1).waitFor();
});
