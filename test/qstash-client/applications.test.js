// Makes the calls, and applies the checks, of three applications that use QStash: dubinc/dub,
// mfts/papermark and elie222/inbox-zero.

import { deepEqual as equal, match, ok, rejects } from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { mock, test } from "node:test";

import { Client, Receiver } from "@upstash/qstash";
import { verifySignatureAppRouter } from "@upstash/qstash/nextjs";

import { atEnd } from "../../api/internal/console/browsertest/harness/cleanup.js";
import { startReceiver } from "../../api/internal/console/browsertest/harness/receiver.js";
import { until } from "../../api/internal/console/browsertest/harness/wait.js";
import { server, token } from "./setup.js";

const client = new Client();
const verifier = new Receiver();
mock.method(console, "error", () => {}); // the library logs each refusal

// The application's own routes, and its customers' receivers. One of those hangs up without a response.
const app = await startReceiver();
const customer = await startReceiver(({ path }) => (path === "/broken" ? { status: 500, body: "kaputt" } : { body: "danke" }));
const silent = createServer((socket) => socket.destroy());
await once(silent.listen(0, "127.0.0.1"), "listening");
atEnd(() => silent.close());
const silentURL = `http://127.0.0.1:${silent.address().port}/hook`;

const requestsAt = (receiver, path) => receiver.requests.filter((request) => request.path === path);
const decode = (base64) => Buffer.from(base64, "base64").toString();
const sign = (body) => createHmac("sha256", "the customer's secret").update(body).digest("hex");

/** Waits for a number of requests at a path, and returns them. */
async function arrivals(receiver, path, count = 1) {
  await until(`${count} requests at ${path}`, () => requestsAt(receiver, path).length >= count);
  equal(requestsAt(receiver, path).length, count);
  return requestsAt(receiver, path);
}

/** Checks a callback as Dub and Papermark do, and returns what they record of it. */
async function recordOf({ headers, body }) {
  const report = JSON.parse(body);
  const signature = headers["upstash-signature"];
  ok(await verifier.verify({ signature, body, upstashRegion: headers["upstash-region"] }));
  ok(await verifier.verify({ signature, body: JSON.stringify(report) })); // as their earlier versions do
  const types = { status: "number", createdAt: "number", url: "string", sourceMessageId: "string", body: "string", sourceBody: "string" };
  equal(Object.fromEntries(Object.keys(types).map((name) => [name, typeof report[name]])), types);
  ok(Math.abs(Date.now() - report.createdAt) < 3_600_000 && report.notBefore >= report.createdAt);
  return {
    url: report.url,
    messageId: report.sourceMessageId,
    failed: report.status >= 400 || report.status === -1,
    status: report.status === -1 ? 503 : report.status,
    event: JSON.parse(decode(report.sourceBody)),
    response: decode(report.body),
  };
}

// Both send webhooks to their customers, with a signature of their own. Dub marks the failure callback's URL.
for (const { name, signatureHeader, failureMark } of [
  { name: "Dub", signatureHeader: "Dub-Signature", failureMark: "&failed=true" },
  { name: "Papermark", signatureHeader: "X-Papermark-Signature", failureMark: "" },
]) {
  const publish = async (id, url) => {
    const event = { id, event: "link.created", data: { title: "<Größe & Maß>" } };
    const path = `/api/webhooks/callback?webhookId=${name}&eventId=${id}&event=link.created`;
    const { messageId } = await client.publishJSON({
      url,
      body: event,
      headers: { [signatureHeader]: sign(JSON.stringify(event)), "Upstash-Hide-Headers": "true" },
      callback: app.url + path,
      failureCallback: app.url + path + failureMark,
    });
    ok(messageId);
    return { path, sent: { url, messageId, event } };
  };

  test(`${name}: a customer gets only the application's signature, and the delivery is recorded`, async () => {
    const { path, sent } = await publish("evt_ok", `${customer.url}/${name}`);
    const [{ headers, body }] = await arrivals(customer, `/${name}`);
    equal(headers[signatureHeader.toLowerCase()], sign(body));
    equal(Object.keys(headers).filter((header) => header.startsWith("upstash-")), []);
    equal(await recordOf((await arrivals(app, path))[0]), { ...sent, failed: false, status: 200, response: "danke" });
  });

  for (const [how, url, status, response] of [["an error", `${customer.url}/broken`, 500, "kaputt"], ["no response", silentURL, 503, ""]]) {
    test(`${name}: each attempt with ${how} is recorded as a failure`, async () => {
      const { path, sent } = await publish(`evt_${status}`, url);
      const reports = () => app.requests.filter((request) => request.path.startsWith(path));
      for (const attempts of [1, 2, 3]) {
        await until(`callback ${attempts}`, () => reports().length >= attempts);
        await client.messages.runNow(sent.messageId); // the default retries take half an hour
      }
      await until("four callbacks and the failure callback", () => reports().length === 5);
      for (const report of reports()) equal(await recordOf(report), { ...sent, failed: true, status, response });
      equal(reports().filter((report) => JSON.parse(report.body).dlqId).map((report) => report.path), [path + failureMark]);
    });
  }
}

test("Dub: a webhook to Segment has the customer's credentials", async () => {
  const headers = { "Upstash-Hide-Headers": "true", "Upstash-Forward-Authorization": "Basic a2V5Og==" };
  await client.publishJSON({ url: `${customer.url}/segment`, body: {}, headers });
  equal((await arrivals(customer, "/segment"))[0].headers.authorization, "Basic a2V5Og==");
});

// Dub and Inbox Zero look at no item of a batch. They notice a failure only if the call throws.
test("Dub: a batch of jobs arrives whole, or throws and raises a condition", async () => {
  const job = (id, url = `${app.url}/api/cron/ban`) => ({ queueName: "ban-partner", url, deduplicationId: `ban-${id}`, body: { id } });
  const refusals = async () => (await server.api("GET", "/v1/conditions?kind=messages_refused", undefined, token)).data;
  const withoutDomain = "undefined/api/cron/ban"; // a variable is not set
  equal((await client.batchJSON([job(1), job(2)])).length, 2);
  await rejects(client.batchJSON([job(3, withoutDomain), job(4, withoutDomain)]), { status: 400, message: /no message.*must begin with https/ });
  await rejects(client.batchJSON([job(5), job(6, withoutDomain)]), { status: 400, message: /no message.*batch\[1\]/ });
  match((await refusals())[0].cause, /were refused.*must begin with https/);

  await client.batchJSON([job(5)]);
  const jobs = await arrivals(app, "/api/cron/ban", 3);
  equal(jobs.map(({ body }) => JSON.parse(body).id), [1, 2, 5]);
  for (const { headers, body } of jobs) ok(await verifier.verify({ signature: headers["upstash-signature"], body }));
});

/** Waits for jobs, and returns their bodies as a route of Next.js gets them behind the library's check. */
async function jobsAt(path, count) {
  const route = verifySignatureAppRouter(async (request) => Response.json(await request.json()));
  const responses = (await arrivals(app, path, count)).map(({ headers, body }) => route(new Request(app.url + path, { method: "POST", headers, body })));
  return Promise.all(responses.map(async (response) => (await response).json()));
}

test("Inbox Zero: jobs under flow control pass the check of its routes", async () => {
  const url = `${app.url}/api/clean`;
  const flowControl = { key: "ai-clean-user1", parallelism: 3 };
  await client.publishJSON({ url, body: 0, flowControl, retries: 3, headers: new Headers({ "Retry-After": "10" }) });
  await client.batchJSON([1, 2, 3].map((body) => ({ url, body, flowControl, path: undefined })));
  await client.publishJSON({ url, body: 4, flowControl: { key: "gmail-action-user1", ratePerSecond: 12 } });
  equal((await jobsAt("/api/clean", 5)).sort(), [0, 1, 2, 3, 4]);
});

test("Inbox Zero: a user's queue is set up with each job, and deleted once it is empty", async () => {
  const queueName = "ai-categorize-senders-user1";
  await Promise.all([0, 1, 2, 3].map(async (body) => {
    const queue = client.queue({ queueName });
    await queue.upsert({ parallelism: 3 });
    await queue.enqueueJSON({ url: `${app.url}/api/categorize`, body, headers: { "x-api-key": "internal" }, deduplicationId: undefined });
  }));
  equal((await jobsAt("/api/categorize", 4)).sort(), [0, 1, 2, 3]);
  const listed = async () => (await client.queue().list()).find(({ name }) => name === queueName);
  await until("the queue to have no lag", async () => !(await listed()).lag);
  await client.queue({ queueName }).delete();
  equal(await listed(), undefined);
});

test("Inbox Zero: a delayed action runs at its time, unless it is canceled", async () => {
  const now = Math.floor(Date.now() / 1000);
  const plan = (id, notBefore) => client.publishJSON({
    url: `${app.url}/api/execute`, body: { id }, notBefore, deduplicationId: `scheduled-action-${id}`, contentBasedDeduplication: false,
    headers: new Headers({ authorization: "Bearer cron" }),
  });
  const { messageId } = await plan("canceled", now + 3600);
  equal((await plan("canceled", now + 3600)).messageId, messageId);
  await client.http.request({ path: ["v2", "messages", messageId], method: "DELETE" });
  equal((await client.logs({ messageIds: [messageId] })).logs[0].state, "CANCELED");

  await plan("due", now + 2);
  equal(await jobsAt("/api/execute", 1), [{ id: "due" }]);
  ok(Date.now() >= (now + 2) * 1000);
  equal(requestsAt(app, "/api/execute")[0].headers.authorization, "Bearer cron");
});
