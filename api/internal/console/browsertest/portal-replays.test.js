// The portal's replays send what they have counted, and say what has become of it.

import assert from "node:assert/strict";
import { test } from "node:test";

import { visit } from "./harness/console.js";
import { checkView, screenshot, until } from "./harness/index.js";
import { button, field, follow, newCustomer, press, rows, see, startPortalServer } from "./portal-fixture.js";

const server = await startPortalServer("--svix-retry-schedule=1ms"); // a message fails for good after two attempts

const dialog = (page) => page.getByRole("dialog");
const idsOf = (requests) => requests.map(({ headers }) => headers["webhook-id"]).sort();
const outage = () => ({ status: 500 });

test("a replay sends only the messages that its dialog has counted", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint();
  const setDisabled = (disabled) => api("PATCH", `/endpoint/${id}`, { disabled });
  async function fail() {
    receiver.respond = outage;
    await send({}, 2);
    receiver.respond = () => ({});
  }
  async function miss() {
    await setDisabled(true);
    await send({}, 0);
    await setDisabled(false);
  }
  const page = await open(t);
  for (const [choice, add, counted] of [
    ["Failed, or still being retried", fail, 1],
    ["Missed: never sent to this endpoint", miss, 1],
    ["All that has finally failed or was missed", fail, 3], // with the two that came too late
    ["Sent before, even if they arrived", send, 7],
  ]) {
    await add();
    await visit(page, `/portal/endpoints/${id}`);
    await press(page, "Replay");
    await field(page, "Which messages").selectOption(choice);
    await see(dialog(page), new RegExp(`^${counted} messages? will be sent`));
    await add();
    const before = receiver.requests.length;
    await press(page, "Start replay");
    await dialog(page).waitFor({ state: "detached" });
    await until("the replay", async () => {
      const [{ status, data }] = (await server.api("GET", `/api/v1/background-task?endpoint_id=${id}`)).data;
      return status === "finished" && data.attempts?.waiting === 0;
    });
    assert.equal(receiver.requests.length - before, counted, choice);
  }
});

test("an endpoint shows what it has missed, until one replay has caught up on all of it", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint({ disabled: true });
  const first = await send({}, 0);
  const page = await open(t, `/endpoints/${id}`);
  await see(page, "1 message has not reached this endpoint.");
  await screenshot(page, "portal-missed-disabled");
  await press(page, "Enable");
  await press(page, "Not now");
  await button(page, "Replay what it missed").waitFor();
  await checkView(page, "portal-missed");

  await send();
  receiver.respond = outage;
  const failed = await send({}, 2);
  receiver.respond = () => ({});
  await api("PATCH", `/endpoint/${id}`, { disabled: true });
  const second = await send({}, 0);
  await page.reload();
  await see(page, "3 messages have not reached this endpoint.");
  await press(page, "Enable");
  await see(dialog(page), "3 messages will be sent.");
  await screenshot(page, "portal-catch-up");
  await press(page, "Start replay");
  await see(rows(page, "Replays"), "3 of 3 delivered");
  assert.equal(await rows(page, "Replays").count(), 1);
  assert.equal(await rows(page, "Replays").locator(".badge.good").textContent(), "Delivered");
  assert.deepEqual(idsOf(receiver.requests.slice(3)), [first.id, failed.id, second.id].sort());
  await button(page, "Replay what it missed").waitFor({ state: "detached" });
});

test("the dialog starts with catching up if the endpoint has missed something, and says what that leaves out", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(await startPortalServer());
  const { id } = await addEndpoint({ disabled: true });
  await send({}, 0);
  await api("PATCH", `/endpoint/${id}`, { disabled: false });
  receiver.respond = outage;
  await send();
  const page = await open(t, `/endpoints/${id}`);
  await press(page, "Replay");
  assert.equal(await field(page, "Which messages").inputValue(), "catch-up");
  await see(dialog(page), "This leaves out 1 waiting message.");
  await checkView(page, "portal-replay-catch-up");
  receiver.respond = () => ({});
  await press(page, "Start replay");
  await see(rows(page, "Replays"), "1 of 1 delivered");
  await press(page, "Replay");
  assert.equal(await field(page, "Which messages").inputValue(), "recover");
});

test("an endpoint shows its recent misses if it has too many messages to count", async (t) => {
  const { open, api, addEndpoint, send } = await newCustomer(server);
  const { id, createdAt } = await addEndpoint();
  await send();
  await api("PATCH", `/endpoint/${id}`, { disabled: true });
  await send({}, 0);
  const page = await open(t);
  await page.route(/replay-missing\?dry_run/, (route) => (route.request().postDataJSON().since === createdAt
    ? route.fulfill({ json: { count: 0, expired: 0, exact: false, iterator: "00" } })
    : route.fallback()));
  await visit(page, `/portal/endpoints/${id}`);
  await see(page, "At least 1 message has not reached this endpoint.");
  await press(page, "Enable");
  await see(dialog(page), "At least 1 message will be sent.");
});

test("a recovery keeps its time, leaves out test events, and is not green if it fails", async (t) => {
  const { open, api, receiver, addEndpoint, send } = await newCustomer(server);
  const { id } = await addEndpoint();
  receiver.respond = outage;
  const [repaired] = await Promise.all([send({}, 2), send({}, 2)]);
  await api("POST", `/endpoint/${id}/send-test`, { eventType: "svix.ping" });
  await until("the test event", async () => (await api("GET", `/attempt/endpoint/${id}`)).data.length === 5);
  const page = await open(t, `/endpoints/${id}`);
  await press(page, "Replay");
  await field(page, "Which messages").selectOption("recover");
  await field(page, "Period").selectOption("Last 30 days");
  await see(dialog(page), "covers at most 14 days");
  await field(page, "Period").selectOption("Between dates");
  const day = new Date(Date.now() - 3 * 86_400_000).toISOString().slice(0, 10);
  await field(dialog(page), "From").fill(day);
  for (const [choice, text] of [["replay-missing", "created in the period"], ["recover", "had a failed attempt in the period"]]) {
    await field(page, "Which messages").selectOption(choice);
    await see(dialog(page), text);
    assert.equal(await field(dialog(page), "From").inputValue(), day);
  }
  await see(dialog(page), "2 messages will be sent.");
  await screenshot(page, "portal-recover-from");
  await press(page, "Start replay");
  const row = rows(page, "Replays").first();
  await see(row, "0 of 2 delivered, 2 failed");
  await see(row, "Failed since");
  assert.equal(await row.locator(".badge.bad").textContent(), "Failed");

  receiver.respond = ({ headers }) => (headers["webhook-id"] === repaired.id ? {} : outage());
  await press(page, "Replay");
  await see(dialog(page), "2 messages will be sent.");
  await press(page, "Start replay");
  await send(); // its attempt is none of the replay's
  await see(row, "1 of 2 delivered, 1 failed");
  assert.equal(await row.locator(".badge.warn").textContent(), "Partly failed");
  await checkView(page, "portal-replay-failed");
});

test("a replay links to its messages that wait for their attempt", async (t) => {
  for (const choice of ["catch-up", "recover"]) {
    const { open, receiver, addEndpoint, send } = await newCustomer(server);
    const { id } = await addEndpoint();
    receiver.respond = outage;
    const [slow] = await Promise.all([send({ eventType: "order.shipped" }, 2), send({}, 2)]);
    receiver.respond = ({ headers }) => (headers["webhook-id"] === slow.id ? new Promise(() => {}) : {});
    const page = await open(t, `/endpoints/${id}`);
    await press(page, "Replay");
    await field(page, "Which messages").selectOption(choice);
    await see(dialog(page), "2 messages will be sent.");
    await press(page, "Start replay");
    await see(rows(page, "Replays"), "1 of 2 delivered, 1 waiting for its attempt");
    await screenshot(page, "portal-replay-waiting");
    await follow(page, "1 waiting for its attempt");
    assert.equal(await rows(page, "Messages").count(), 1, choice);
    await see(rows(page, "Messages"), "order.shipped");
  }
});
