// An alert names a failing endpoint. Its link leads to the cause, and to the recovery.

import assert from "node:assert/strict";
import { test } from "node:test";

import { button, createAccount, follow, link, openConsole, rows, see } from "./harness/console.js";
import { checkView, startReceiver, startServer, steps, until } from "./harness/index.js";

const publicURL = "http://hooks.example.com";
const pager = await startReceiver();
const server = await startServer(
  `--events-url=${pager.url}`, `--public-url=${publicURL}`, "--events-failing-after=1ms", "--svix-retry-schedule=1h", "--breaker-failures=5");

test("from the alert to the endpoint, its cause and its recovery", async (t) => {
  await createAccount(server, "Another");
  const { api } = await createAccount(server, "Shop");
  const receiver = await startReceiver(() => ({ status: 503 }));
  const url = `${receiver.url}/orders`;
  await api("POST", "/api/v1/app", { name: "Acme Corp", uid: "acme" });
  await api("POST", "/api/v1/app/acme/endpoint", { url });
  for (let order = 0; order < 5; order++) {
    await api("POST", "/api/v1/app/acme/msg", { eventType: "order.paid", payload: { order } });
  }
  await until("the attempts", async () => (await api("GET", "/v1/deliveries?status=retrying")).data.length === 5);

  const alert = await until("the alert", () => pager.requests
    .map(({ body }) => JSON.parse(body)).find(({ type }) => type === "destination.failing"));
  assert.deepEqual([alert.customer.application.name, alert.customer.endpoint.url], ["Acme Corp", url]);
  assert(alert.console_url.startsWith(`${publicURL}/console/`), alert.console_url);

  const step = steps(t, "recover after the alert", 3);
  const opened = openConsole(t, server, server.adminToken, alert.console_url.slice(`${publicURL}/console`.length));
  await step(() => opened);
  const page = await opened;
  const endpointPage = page.url();
  await see(page, "Acme Corp");
  await see(page, /Failing since .*\d:\d\d/);
  await see(page, /HTTP 503 \(Service Unavailable\).*5 messages waiting/);
  const banner = await page.locator(".condition").innerText();
  assert.deepEqual(banner.match(/Service Unavailable|5 messages/g), ["Service Unavailable", "5 messages"], "it says each once");
  await checkView(page, "console-endpoint-failing");

  // The lists of all accounts name it too, and lead to the same page.
  for (const list of ["Failures", "Destinations"]) {
    await page.goto(`/console/${list.toLowerCase()}`);
    const row = rows(page, list).filter({ hasText: "Acme Corp" });
    assert.doesNotMatch(await row.innerText(), /ep_/);
    await follow(link(row, url));
    assert.equal(page.url(), endpointPage);
  }

  receiver.respond = () => ({});
  await step(() => button(page, "Replay").click());
  await see(page.getByRole("dialog"), "5 messages will be sent");
  await step(() => button(page, "Start replay").click());
  await see(page, /^Healthy$/);
  await until("all messages", async () => (await api("GET", "/v1/deliveries?status=delivered")).data.length === 5);
});
