// Puts an inbox in front of a handler that verifies with its provider's own library.

import { deepEqual as equal, ok } from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { on } from "node:events";
import { describe, test } from "node:test";
import { Worker } from "node:worker_threads";

import { startServer } from "../../api/internal/console/browsertest/harness/server.js";
import { TIMEOUT_MS } from "../../api/internal/console/browsertest/harness/wait.js";
import { changed, post, providers, signedRequest } from "./providers.js";

// Even with its jitter, the retry comes in a later second than the first attempt.
const server = await startServer("--svix-retry-schedule=2s");
const endpointSecret = `whsec_${btoa("the key of the endpoint!")}`;

/** Reports whether a status accepts a request. A crash of the handler is no refusal. */
function isAccepted(status) {
  ok([200, 204, 400, 401, 403].includes(status), `the status is ${status}`);
  return status < 300;
}

/** Starts handler.js with a provider's library. */
async function startHandler(t, title, secret = providers[title].secret) {
  const worker = new Worker(new URL("handler.js", import.meta.url), { workerData: { title, secret } });
  t.after(() => worker.terminate());
  const messages = on(worker, "message");
  const next = async () => (await messages.next()).value[0];
  const accepts = async (request, time) => isAccepted(await post({ ...request, headers: { ...request.headers, "test-time": time } }));
  return { url: await next(), next, accepts };
}

/**
 * Sends a provider's request to a new inbox, after a changed one, and waits for both attempts at the handler.
 * They are returned with the provider's body, so that the test can send them again.
 */
async function forward(provider, handler) {
  const inbox = await server.api("POST", "/api/v1/inbox", { uid: randomUUID(), provider: provider.name, secret: provider.secret });
  await server.api("POST", `/api/v1/app/${inbox.id}/endpoint`, { url: handler.url, secret: endpointSecret });
  const time = Date.now();
  const sent = signedRequest(provider, inbox.url, time);
  equal(await post(changed(sent)), 401, "the inbox refuses a changed body");
  ok(isAccepted(await post(sent)), "the inbox accepts the provider's request");

  async function attempt() {
    const { path, headers: { host, "content-length": length, ...headers }, ...outcome } = await handler.next();
    delete headers.connection;
    equal([path, Number(length)], [`/hook${new URL(sent.url).search}`, Buffer.byteLength(sent.body)]);
    return { url: `http://${host}${path}`, headers, body: sent.body, ...outcome };
  }
  const [first, retry] = [await attempt(), await attempt()];
  equal((await server.api("GET", `/api/v1/app/${inbox.id}/msg`)).data.length, 1);
  return { time, sent, first, retry };
}

/** Checks a library on its own and behind an inbox, except for its response to the retry. */
async function checkLibrary(t, title) {
  const provider = providers[title];
  const handler = await startHandler(t, title);
  const { time, sent, first, retry } = await forward(provider, handler);
  const direct = signedRequest(provider, handler.url, time);
  for (const [what, request] of Object.entries({ "the provider's request": direct, "the first attempt": first })) {
    ok(await handler.accepts(request, time), `the library accepts ${what}`);
    ok(!(await handler.accepts(changed(request), time)), `the library refuses ${what} with a changed body`);
    equal(await handler.accepts(request, retry.time), !provider.toleranceSeconds, `${what} expires if the library has a tolerance`);
  }
  return { handler, time, sent, retry };
}

describe("behind an inbox", { concurrency: 4, timeout: 5 * TIMEOUT_MS }, () => {
  for (const title of Object.keys(providers).filter((title) => title !== "Linear")) {
    test(`the library of ${title} accepts a late retry, and refuses a changed body`, async (t) => {
      const { handler, sent, retry } = await checkLibrary(t, title);
      ok(isAccepted(retry.status), "the library accepts the retry");
      ok(!(await handler.accepts(changed(retry), retry.time)), "the library refuses the retry with a changed body");
      if (providers[title].hasPrivateKey) {
        for (const [name, value] of Object.entries(sent.headers)) equal(retry.headers[name], String(value), `${name} is the provider's own`);
      }
    });
  }

  test("the library of Linear refuses a late retry, because it ignores the new Linear-Timestamp", async (t) => {
    const { handler, time, retry } = await checkLibrary(t, "Linear");
    ok(retry.time - Number(retry.headers["linear-timestamp"]) <= 60_000, "the header is within the tolerance");
    equal(retry.status, 400);
    ok(await handler.accepts(retry, time), "Linear-Signature holds, so only the body's time is at fault");
  });

  for (const title of ["Linear", "Standard Webhooks"]) {
    test(`a handler for ${title} that verifies with the endpoint's secret accepts a late retry`, async (t) => {
      const handler = await startHandler(t, "Standard Webhooks", endpointSecret);
      const { first, retry } = await forward(providers[title], handler);
      equal(retry.status, 200);
      equal([await handler.accepts(first, retry.time), await handler.accepts(changed(retry), retry.time)], [false, false]);
    });
  }
});
