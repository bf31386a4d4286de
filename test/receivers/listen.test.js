// Runs `harepost listen` between an inbox and a local handler that verifies with Stripe's library.

import { deepEqual as equal, ok, throws } from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { test } from "node:test";

import Stripe from "stripe";

import { startReceiver } from "../../api/internal/console/browsertest/harness/receiver.js";
import { startServer } from "../../api/internal/console/browsertest/harness/server.js";
import { until } from "../../api/internal/console/browsertest/harness/wait.js";
import { post, providers, signedRequest } from "./providers.js";

const server = await startServer();
const program = process.env.HAREPOST_TEST_PROGRAM;
const env = { ...process.env, HAREPOST_URL: server.url, HAREPOST_API_KEY: server.key };

test("a request from Stripe that arrives while listen is stopped reaches the local handler", async (t) => {
  const stripe = providers.Stripe;
  const inbox = await server.api("POST", "/api/v1/inbox", { uid: "stripe", provider: stripe.name, secret: stripe.secret });
  const secret = execFileSync(program, ["listen", "--inbox", "stripe", "--print-secret"], { env, encoding: "utf8" }).trim();
  const sent = signedRequest(stripe, inbox.url, Date.now());
  equal(await post(sent), 200);

  const verify = ({ bytes, headers }, key) => Stripe.webhooks.constructEvent(bytes, headers["stripe-signature"], key);
  const handler = await startReceiver();
  const listen = spawn(program, ["listen", "--inbox", "stripe", "--forward-to", `${handler.url}/hook`], { env });
  t.after(() => listen.kill("SIGKILL"));
  let output = "";
  for (const stream of [listen.stdout, listen.stderr]) stream.on("data", (text) => (output += text));
  await until("listen to report the event", () => {
    equal(listen.exitCode, null, `listen exited:\n${output}`);
    return output.includes("invoice.paid");
  });

  const request = await handler.next();
  equal([request.path, request.body], ["/hook?tenant=7", sent.body]);
  equal(verify(request, secret), JSON.parse(sent.body));
  throws(() => verify(request, stripe.secret), /No signatures found/);
  ok(!output.includes(stripe.secret), "Stripe's secret stays on the server");
});
