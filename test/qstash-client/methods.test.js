// Calls every method of @upstash/qstash against a server, and verifies what arrives with the
// library's Receiver. The tests run in order, on one account.

import { deepEqual as equal, match, notEqual, ok, rejects } from "node:assert/strict";
import { createHash } from "node:crypto";
import { mock, test } from "node:test";

import { Client, custom, Receiver, resend, SignatureError, upstash } from "@upstash/qstash";
import { serve } from "@upstash/qstash/workflow";

import { startReceiver } from "../../api/internal/console/browsertest/harness/receiver.js";
import { until } from "../../api/internal/console/browsertest/harness/wait.js";
import { coverage, watch } from "./coverage.js";
import { createAccount, server, token } from "./setup.js";

const client = watch(new Client());
const verifier = watch(new Receiver());

// The library logs each refusal, and many tests expect one.
const logged = mock.method(console, "error", () => {});

const receiver = await startReceiver(({ path }) => (path.startsWith("/fail") ? { status: 404, body: "no" } : { body: '{"ok":true}' }));
const at = (path) => receiver.url + path;
const requestsAt = (path) => receiver.requests.filter((request) => request.path === path);

/** Waits for a number of requests at a path, and returns them once their signatures are verified. */
async function arrivals(path, count = 1, keys = verifier) {
  await until(`${count} requests at ${path}`, () => requestsAt(path).length >= count);
  const requests = requestsAt(path);
  equal(requests.length, count);
  for (const { headers, body } of requests) ok(await keys.verify({ signature: headers["upstash-signature"], body, url: at(path) }));
  return requests;
}

/** Waits until a message has reached a state, and returns its log, the earliest entry first. */
function reached(messageId, state) {
  return until(`${messageId} to be ${state}`, async () => {
    const { logs } = await client.logs({ messageIds: [messageId] });
    return logs[0].state === state && logs.reverse();
  });
}

/** Checks the fields that expected has. */
function has(actual, expected) {
  equal(Object.fromEntries(Object.keys(expected).map((name) => [name, actual[name]])), expected);
}

const decode = (base64) => Buffer.from(base64, "base64").toString();
const pluck = (items, name) => items.map((item) => item[name]);

test("a message arrives as it was published", async () => {
  const path = "/a//b?tenant=7%2F8";
  const { messageId } = await client.publishJSON({
    url: at(path), method: "PUT", body: { size: "groß" }, headers: { "X-Tenant": "7", Authorization: "Bearer erp" }, label: ["a", "b"],
  });
  const [request] = await arrivals(path);
  has(request, { method: "PUT", body: '{"size":"groß"}' });
  has(request.headers, {
    "content-type": "application/json", "x-tenant": "7", authorization: "Bearer erp", "upstash-message-id": messageId, "upstash-retried": "0",
  });
  await rejects(verifier.verify({ signature: request.headers["upstash-signature"], body: "{}" }), SignatureError);
  has(await client.messages.get(messageId), { messageId, url: at(path), method: "PUT", body: request.body, maxRetries: 3, labels: ["a", "b"] });
  equal(pluck(await reached(messageId, "DELIVERED"), "state"), ["CREATED", "ACTIVE", "DELIVERED"]);

  const first = await client.events({ filter: { label: "b" }, count: 2 });
  const last = await client.events({ filter: { label: "b" }, cursor: first.cursor });
  equal([pluck(first.events, "state"), pluck(last.events, "state"), last.cursor], [["DELIVERED", "ACTIVE"], ["CREATED"], undefined]);
});

test("a duplicate gets the id of the first message", async () => {
  for (const options of [{ deduplicationId: "once" }, { contentBasedDeduplication: true }]) {
    const request = { url: at("/once"), body: "same", ...options };
    const { messageId } = await client.publish(request);
    has(await client.publish(request), { messageId, deduplicated: true });
  }
  await arrivals("/once", 2);
});

test("a redacted field reaches only the destination", async () => {
  const { messageId } = await client.publish({
    url: at("/redacted"), body: "secret", headers: { "X-Token": "secret" }, redact: { body: true, header: ["X-Token"] },
  });
  const [{ body, headers }] = await arrivals("/redacted");
  equal([body, headers["x-token"]], ["secret", "secret"]);
  const redacted = `REDACTED:${createHash("sha256").update("secret").digest("hex")}`;
  const message = await client.messages.get(messageId);
  equal([message.body, message.header["X-Token"]], [redacted, [redacted]]);
});

test("callbacks report each attempt, and the failure", async () => {
  const done = await client.publish({ url: at("/job"), body: "in", callback: at("/done"), failureCallback: at("/never") });
  const report = JSON.parse((await arrivals("/done"))[0].body);
  has(report, { sourceMessageId: done.messageId, status: 200, url: at("/job") });
  equal([decode(report.body), decode(report.sourceBody)], ['{"ok":true}', "in"]);

  const { messageId } = await client.publish({
    url: at("/fail/job"), retries: 1, retryDelay: "10 * (1 + retried)", callback: at("/each"), failureCallback: at("/gave-up"),
  });
  equal((await arrivals("/fail/job", 2)).map(({ headers }) => headers["upstash-retried"]), ["0", "1"]);
  equal((await arrivals("/each", 2)).map(({ body }) => JSON.parse(body).status), [404, 404]);
  const failure = JSON.parse((await arrivals("/gave-up"))[0].body);
  has(failure, { sourceMessageId: messageId, status: 404, maxRetries: 1 });
  const { messages } = await client.dlq.listMessages({ dlqIds: [failure.dlqId] });
  has(messages[0], { messageId, responseStatus: 404, responseBody: "no", failureCallback: at("/gave-up") });
  equal(await client.dlq.delete(failure.dlqId), { deleted: 1 });
  await rejects(client.dlq.delete(failure.dlqId), { status: 404 });
  equal(requestsAt("/never"), []);
});

test("dead letters are retried and deleted in a loop", async () => {
  const published = await client.batch([1, 2, 3].map((n) => ({ url: at(`/fail/${n}`), retries: 0, label: "dead" })));
  const deadLetters = () => until("three dead letters", async () => {
    const { messages } = await client.dlq.listMessages({ filter: { label: "dead" } });
    return messages.length === 3 && messages;
  });
  await deadLetters();
  const retried = [];
  let cursor, responses;
  do {
    ({ cursor, responses } = await client.dlq.retry({ filter: { label: "dead" }, count: 2, cursor }));
    retried.push(...responses);
  } while (cursor);
  equal(pluck(retried, "messageId").sort(), pluck(published, "messageId").sort());
  for (const n of [1, 2, 3]) await arrivals(`/fail/${n}`, 2);
  has(await client.dlq.deleteMany({ dlqIds: [(await deadLetters())[0].dlqId] }), { deleted: 1 });
  await rejects(client.dlq.delete({ filter: { labeel: "dead" } }), { status: 400, message: /labeel/ });
  equal(await client.dlq.delete({ all: true }), { deleted: 2 });
});

test("a delayed message is run now or canceled", async () => {
  const later = await client.batchJSON([0, 1, 2, 3, 4, 5, 6].map((n) => ({ url: at("/later"), body: n, delay: "1d", label: `n${n}` })));
  const ids = pluck(later, "messageId");
  await client.messages.runNow(ids[0]);
  await reached(ids[0], "DELIVERED");
  await rejects(client.messages.runNow(ids[0]), { status: 404 });
  equal(await client.messages.cancel(ids[1]), { cancelled: 1 });
  await client.messages.delete(ids[2]);
  equal(await client.messages.deleteMany(ids.slice(0, 4)), 1);
  equal(await client.messages.cancel({ filter: { label: ["n3", "n4"], path: "/later" } }), { cancelled: 1 });
  await until("the earlier tests' messages to finish", async () => (await client.logs({ filter: { state: "IN_PROGRESS" } })).logs.length === 2);
  equal(await client.messages.deleteAll(), 2);
  await reached(ids[6], "CANCELED");
  equal(pluck(await arrivals("/later"), "body"), ["0"]);
});

test("a cancel by a filter takes every match, although the library sends count=100", async () => {
  const delayed = (/** @type {string} */ label) => ({ url: at("/canceled"), delay: "1d", label });
  await client.batch([...Array(250).fill("many"), "other"].map(delayed));
  equal(await client.messages.cancel({ filter: { label: "many" } }), { cancelled: 250 });
  equal(await client.messages.cancel({ all: true }), { cancelled: 1 });
});

test("a URL group gets one message for each endpoint", async () => {
  const endpoints = ["one", "two"].map((name) => ({ name, url: at(`/group/${name}`) }));
  await client.urlGroups.addEndpoints({ name: "shops", endpoints });
  has(await client.topics.get("shops"), { name: "shops", endpoints });
  const published = await client.publish({ urlGroup: "shops", body: "all" });
  equal(pluck(published, "url"), pluck(endpoints, "url"));
  has((await arrivals("/group/two"))[0].headers, { "upstash-topic-name": "shops", "upstash-message-id": published[1].messageId });
  has(await client.messages.get(published[0].messageId), { urlGroup: "shops", endpointName: "one" });
  await client.urlGroups.removeEndpoints({ name: "shops", endpoints: [{ name: "two" }] });
  equal(pluck(await client.urlGroups.list(), "endpoints"), [[endpoints[0]]]);
  equal((await client.batch([{ urlGroup: "shops" }]))[0].length, 1);
  await arrivals("/group/one", 2);
  await client.urlGroups.delete("shops");
  await rejects(client.publish({ urlGroup: "shops" }), { status: 404 });
});

test("a queue keeps its order, and waits while it is paused", async () => {
  const queue = client.queue({ queueName: "imports" });
  await queue.upsert({ parallelism: 1 });
  await queue.pause();
  await queue.enqueue({ url: at("/queue"), body: "1" });
  const { messageId } = await queue.enqueueJSON({ url: at("/queue"), body: 2 });
  await client.batch([{ url: at("/queue"), body: "3", queueName: "imports" }]);
  has(await queue.get(), { name: "imports", parallelism: 1, paused: true, lag: 3 });
  has(await client.messages.get(messageId), { queueName: "imports" });
  equal(requestsAt("/queue"), []);
  await queue.resume();
  equal(pluck(await arrivals("/queue", 3), "body"), ["1", "2", "3"]);
  await until("the queue to be empty", async () => (await queue.list())[0].lag === 0);
  await queue.delete();
  equal(await queue.list(), []);
});

test("a flow control key limits the rate", async () => {
  const { flowControl } = client;
  const request = { url: at("/flow"), flowControl: { key: "erp", parallelism: 2, rate: 1, period: "1d" } };
  await reached((await client.publish(request)).messageId, "DELIVERED");
  await client.publish(request);
  await until("the second message to wait", async () => (await flowControl.get("erp")).waitListSize === 1);
  has(await flowControl.get("erp"), { flowControlKey: "erp", parallelismMax: 2, rateMax: 1, rateCount: 1, ratePeriod: 86400 });
  await arrivals("/flow", 1);
  await flowControl.resetRate("erp");
  await arrivals("/flow", 2);

  await flowControl.pause("erp");
  await flowControl.pin("erp", { parallelism: 3, rate: 20, period: 120 });
  await client.publish(request);
  has(await flowControl.get("erp"), { isPaused: true, isPinnedParallelism: true, isPinnedRate: true, parallelismMax: 3, rateMax: 20, ratePeriod: 120 });
  await flowControl.resume("erp");
  await arrivals("/flow", 3);
  await flowControl.unpin("erp", { parallelism: true });
  has(await flowControl.get("erp"), { isPaused: false, isPinnedParallelism: false, isPinnedRate: true });
  ok((await flowControl.getGlobalParallelism()).parallelismMax > 0);
});

test("a schedule makes signed messages", async () => {
  const { schedules } = client;
  // Its date is half a year away, so only the request below makes it run.
  const cron = `CRON_TZ=Europe/Berlin 0 9 1 ${((new Date().getMonth() + 6) % 12) + 1} *`;
  const { scheduleId } = await schedules.create({ destination: at("/cron"), cron, body: '"tick"', retries: 2, callback: at("/ticked") });
  has(await schedules.get(scheduleId), { scheduleId, cron, destination: at("/cron"), body: '"tick"', retries: 2, isPaused: false });
  await server.api("POST", `/v1/schedules/${scheduleId}/run`, undefined, token);
  const [{ headers, body }] = await arrivals("/cron");
  equal([headers["upstash-schedule-id"], body], [scheduleId, '"tick"']);
  has(JSON.parse((await arrivals("/ticked"))[0].body), { scheduleId, sourceMessageId: headers["upstash-message-id"] });
  await schedules.pause({ schedule: scheduleId });
  has((await schedules.list())[0], { isPaused: true, lastScheduleStates: { [headers["upstash-message-id"]]: "SUCCESS" } });
  await schedules.resume({ schedule: scheduleId });
  ok((await schedules.get(scheduleId)).nextScheduleTime > Date.now());
  await rejects(schedules.create({ destination: at("/cron"), cron: "61 * * * *" }), { status: 400, message: /minute/ });
  await schedules.delete(scheduleId);
  equal(await schedules.list(), []);
});

test("the services of Upstash's cloud are refused with the reason", async () => {
  await rejects(client.workflow.cancel("wfr_1"), { status: 404, message: /Workflow is not supported/ });
  const workflow = serve((context) => context.sleep("first", 1), { qstashClient: new Client(), receiver: undefined });
  equal((await workflow(new Request(at("/workflow"), { method: "POST" }))).status, 500);
  match(String(logged.mock.calls.at(-1).arguments[0]), /Workflow is not supported/);

  const refusal = { message: /not supported.*Upstash's cloud/ };
  const question = { model: "any", messages: [{ role: "user", content: "Hello" }] };
  await rejects(client.publishJSON({ api: { name: "llm", provider: upstash() }, body: question, callback: at("/never") }), refusal);
  await rejects(client.chat().create({ provider: upstash(), ...question }), refusal);
  await rejects(client.chat().prompt({ provider: upstash(), model: "any", system: "", user: "Hello" }), refusal);
});

// For other providers, the library itself makes an ordinary message that forwards their key.
test("messages to providers of e-mail and LLMs need a trusted account", async () => {
  const untrusted = new Client({ token: await createAccount(false) });
  await rejects(untrusted.publishJSON({ api: { name: "email", provider: resend({ token: "key" }) }, body: {} }), { status: 403, message: /trusted/ });
  await client.publishJSON({ api: { name: "llm", provider: custom({ baseUrl: receiver.url, token: "key" }) }, body: {}, callback: at("/answer") });
  equal((await arrivals("/v1/chat/completions"))[0].headers.authorization, "Bearer key");
  await arrivals("/answer");
});

test("a receiver needs no new keys for one rotation", async () => {
  const { QSTASH_CURRENT_SIGNING_KEY: current, QSTASH_NEXT_SIGNING_KEY: next } = process.env;
  const rotate = () => server.api("POST", "/v2/keys/rotate", undefined, token);
  const rotated = await rotate();
  equal(rotated.current, next);
  notEqual(rotated.next, current);
  await client.publish({ url: at("/rotated/1") });
  await arrivals("/rotated/1");

  const keys = await rotate();
  await client.publish({ url: at("/rotated/2") });
  await rejects(arrivals("/rotated/2"), SignatureError);
  await arrivals("/rotated/2", 1, new Receiver({ currentSigningKey: keys.current, nextSigningKey: keys.next }));
});

test("no method is left out", (t) => {
  const { called, missed } = coverage();
  t.diagnostic(`called ${called.length} methods`);
  // These are private in the library's types.
  equal(missed, ["Chat.createThirdParty", "Chat.getAuthorizationToken", "Receiver.verifyBodyAndUrl", "Receiver.verifyWithKey"]);
});
