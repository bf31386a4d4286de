// A customer's server was down. The customer sees that in the portal, and gets the messages.

import assert from "node:assert/strict";
import { test } from "node:test";

import { checkPage, checkView, steps, until } from "./harness/index.js";
import {
  addEventTypes, button, field, follow, loaded, newCustomer, press, rows, see,
  startPortalServer,
} from "./portal-fixture.js";

// Without a breaker, every message fails once and then waits an hour for its retry.
const server = await startPortalServer("--breaker-failures=0");
await addEventTypes(server);

const outage = () => ({ status: 500, body: '{"error":"the database is down"}' });
const idsOf = (requests) => requests.map(({ headers }) => headers["webhook-id"]).sort();

async function showOnly(page, status) {
  await field(page, "Status").selectOption(status);
  await press(page, "Apply");
  await loaded(page);
}

test("a customer sees the outage, and replays its 60 messages", async (t) => {
  const { open, receiver, api, addEndpoint, send } = await newCustomer(server);
  const endpoint = await addEndpoint({ description: "Orders for the warehouse", eventTypes: ["order.paid"] });
  await addEndpoint({ url: `${receiver.url}/billing`, eventTypes: ["invoice.created"] });
  await send();
  await send({ eventType: "invoice.created" });
  receiver.respond = outage;
  const missed = await Promise.all(Array.from({ length: 60 }, () => send()));

  const page = await open(t);
  const row = rows(page, "Endpoints").filter({ hasText: endpoint.url });
  // The condition is raised a minute after the last success.
  await see(row, /(Recent failure|Failing since .*\d:\d\d\s[AP]M)/);
  await see(row, /^60 messages waiting, next try in \d+ min\.$/); // no comma is left beside the badge
  await see(row, "61 attempts, 1.6% succeeded");
  await see(rows(page, "Endpoints").filter({ hasText: "/billing" }), "Healthy");
  await checkPage(page, "portal-endpoints");

  // The wait counts down, also without a request.
  const { nextAttemptAt } = await api("GET", `/endpoint/${endpoint.id}/health`);
  await press(page, "Pause updates");
  for (const seconds of [12, 11]) {
    await page.clock.setFixedTime(new Date(nextAttemptAt) - seconds * 1000);
    await see(row, `next try in ${seconds} s`);
  }
  await page.clock.setSystemTime(Date.now());

  await follow(page, "HTTP 500");
  await see(page, "the database is down");
  await see(page, /Pending: retrying Next try in \d+ min/);
  await checkPage(page, "portal-message");
  await follow(page, "Messages");
  await showOnly(page, "Delivered");
  assert.equal(await rows(page, "Messages").count(), 2);
  await follow(page, "Endpoints");

  receiver.respond = () => ({});
  receiver.requests.length = 0;
  const step = steps(t, "replay the messages", 3);
  await step(() => follow(page, endpoint.url));
  await checkPage(page, "portal-endpoint");
  assert.doesNotMatch(await page.locator("main").innerText(), /recover|resend/i);
  await step(() => press(page, "Replay"));
  await see(page.getByRole("dialog"), "60 messages will be sent.");
  await checkView(page, "portal-recover");
  assert.equal(receiver.requests.length, 0, "counting sends nothing");
  await step(() => press(page, "Start replay"));
  await see(rows(page, "Replays"), "60 of 60 queued for sending");
  await see(rows(page, "Replays"), "60 of 60 delivered");
  await see(page, /^Healthy$/);
  assert.deepEqual(idsOf(receiver.requests), missed.map(({ id }) => id).sort());
});

test("messages that wait for a retry can be replayed after the endpoint works again", async (t) => {
  const { open, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint();
  receiver.respond = outage;
  const waiting = await send();
  receiver.respond = () => ({});
  await send();
  const page = await open(t, `/endpoints/${id}`);
  await see(page, /Healthy.*1 message waiting/);
  await press(page, "Replay");
  await see(page, "1 message will be sent.");
  await field(page, "Period").selectOption("Between dates");
  await field(page.getByRole("dialog"), "From").first().fill("2020-01-01");
  await see(page.getByRole("dialog"), "at most 14 days");
  await field(page.getByRole("dialog"), "Until").first().fill("2020-01-02");
  await see(page, "There are no such messages.");
  await field(page, "Period").selectOption("Last hour");
  await see(page, "1 message will be sent.");
  await press(page, "Start replay");
  await until("the message", () => receiver.requests[2]);
  assert.deepEqual(idsOf(receiver.requests.slice(2)), [waiting.id]);
});

test("messages say why they were not sent, and enabling an endpoint offers what it missed", async (t) => {
  const { open, receiver, addEndpoint, send } = await newCustomer(server);
  const endpoint = await addEndpoint({ eventTypes: ["order.paid"] });
  receiver.respond = () => ({ status: 410, headers: { "webhook-delivery": "disable, abort-message" } });
  const refused = await send();
  const page = await open(t);
  await see(page, "Its server asked for that");
  receiver.respond = () => ({});
  const skipped = [await send({}, 0), await send({}, 0), await send({}, 0)];
  const unmatched = await send({ eventType: "user.created" }, 0);

  await follow(page, "Messages");
  await checkView(page, "portal-messages-statuses");
  await showOnly(page, "Matched no endpoint");
  await follow(page, "user.created");
  await see(page, "This message matched no endpoint.");
  await checkView(page, "portal-message-unmatched");
  await follow(page, "Messages");
  await showOnly(page, "Not sent");
  assert.equal(await rows(page, "Messages").count(), 3);
  await follow(page, "order.paid");
  await see(page, "Accepted while this endpoint was disabled");
  await checkView(page, "portal-message-skipped");

  await press(page, "Enable");
  await see(page.getByRole("dialog"), "3 messages will be sent."); // not the one that the receiver has aborted
  await press(page, "Not now");
  await button(page, /^Replay msg_/).click();
  await see(page, "HTTP 200");
  await page.goto(`/console/portal/messages/${unmatched.id}`);
  await press(page, "Send to an endpoint");
  await press(page, "Send");
  await see(page, "HTTP 200");

  await follow(page, endpoint.url);
  await press(page, "Replay");
  await field(page, "Which messages").selectOption("Missed: never sent to this endpoint");
  await see(page, "2 messages will be sent.");
  await press(page, "Start replay");
  await until("the missed messages", () => receiver.requests.length >= 5);
  assert.deepEqual(idsOf(receiver.requests), [refused, ...skipped, unmatched].map(({ id }) => id).sort());
});

test("one step after enabling sends both the failed and the missed messages", async (t) => {
  const { open, receiver, addEndpoint, send } = await newCustomer(await startPortalServer("--svix-retry-schedule=1ms"));
  const { id } = await addEndpoint();
  await send();
  receiver.respond = () => ({ status: 410, headers: { "webhook-delivery": "disable" } });
  const refused = await send({}, 2); // its retry finds the endpoint disabled
  const page = await open(t, `/endpoints/${id}`);
  await see(page, "Its server asked for that");
  receiver.respond = () => ({});
  const skipped = await send({}, 0);
  await checkView(page, "portal-endpoint-disabled");
  const step = steps(t, "enable the endpoint and catch up", 2);
  await step(() => press(page, "Enable"));
  await see(page, "2 messages will be sent.");
  await step(() => press(page, "Start replay"));
  await until("both messages", () => receiver.requests.length >= 4);
  assert.deepEqual(idsOf(receiver.requests.slice(2)), [refused.id, skipped.id].sort());
});
