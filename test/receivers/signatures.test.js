// Verifies each preset of the signature formats with its company's own library.

import { deepEqual as equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";

import { verify } from "@octokit/webhooks-methods";
import "@shopify/shopify-api/adapters/web-api";
import { ApiVersion, LogSeverity, shopifyApi } from "@shopify/shopify-api";
import Stripe from "stripe";

import { startReceiver } from "../../api/internal/console/browsertest/harness/receiver.js";
import { startServer } from "../../api/internal/console/browsertest/harness/server.js";

const server = await startServer();
const receiver = await startReceiver();
const secret = "an old sécret, of any text";
const payload = { id: "evt_1", object: "event", size: "groß" };
const endpoint = "/api/v1/app/shop/endpoint/erp";

await server.api("POST", "/api/v1/app", { name: "Shop", uid: "shop" });
await server.api("POST", "/api/v1/app/shop/endpoint", { url: receiver.url, uid: "erp" });
const setSecret = (text, gracePeriodSeconds = 0) => server.api("PUT", `${endpoint}/signature-secret`, { secret: text, gracePeriodSeconds });

async function deliver(format) {
  await server.api("PUT", "/v1/signature-format", format);
  await server.api("POST", "/api/v1/app/shop/msg", { eventType: "orders.paid", payload });
  return receiver.next();
}

const stripeEvent = ({ bytes, headers }, key) => Stripe.webhooks.constructEvent(bytes, headers["stripe-signature"], key);

test("Stripe's library verifies with the endpoint's whsec_ secret until it has one of its own", async () => {
  const { key } = await server.api("GET", `${endpoint}/secret`);
  equal(stripeEvent(await deliver({ preset: "stripe" }), key), payload);
  await setSecret(secret);
  const request = await deliver({ preset: "stripe" });
  equal(stripeEvent(request, secret), payload);
  throws(() => stripeEvent(request, key), /No signatures found/);
  ok(request.headers["webhook-signature"], "the standard signature is sent too");
});

test("Stripe's library verifies with both secrets during a rotation", async () => {
  await setSecret(secret);
  await setSecret("a new secret", 3600);
  const request = await deliver({ preset: "stripe" });
  for (const key of [secret, "a new secret"]) equal(stripeEvent(request, key), payload);
});

test("Stripe's library verifies a signed send", async () => {
  await server.api("PUT", "/v1/signature-format", { preset: "stripe", secret: "for sends" });
  await server.api("POST", "/v1/send", { target: receiver.url, body: JSON.stringify(payload), sign: true });
  equal(stripeEvent(await receiver.next(), "for sends"), payload);
});

test("GitHub's library verifies what a script has made", async () => {
  await setSecret(secret);
  await server.api("PATCH", `${endpoint}/transformation`, { enabled: true, code: "function handler(w) { w.payload = [w.payload.size]; return w; }" });
  const { body, headers } = await deliver({ preset: "github" });
  await server.api("PATCH", `${endpoint}/transformation`, { code: null });
  equal([body, headers["x-github-event"], headers["x-github-delivery"]], ['["groß"]', "orders.paid", headers["webhook-id"]]);
  equal([await verify(secret, body, headers["x-hub-signature-256"]), await verify("other", body, headers["x-hub-signature-256"])], [true, false]);
});

test("Shopify's library validates a webhook", async () => {
  await setSecret(secret);
  // The library also demands two headers whose values only the sender knows.
  const own = { "X-Shopify-Webhook-Id": "{id}", "X-Shopify-Topic": "{event_type}", "X-Shopify-Shop-Domain": "shop.example", "X-Shopify-API-Version": "2026-01" };
  const validate = ({ body, headers }, apiSecretKey) => shopifyApi({
    apiKey: "key", apiSecretKey, hostName: "localhost", isEmbeddedApp: false, apiVersion: Object.values(ApiVersion)[0], logger: { level: LogSeverity.Error },
  }).webhooks.validate({ rawBody: body, rawRequest: new Request(receiver.url, { method: "POST", headers }) });
  const request = await deliver({ preset: "shopify", headers: own });
  const result = await validate(request, secret);
  equal([result.valid, result.webhookId], [true, request.headers["webhook-id"]]);
  equal((await validate(request, "other")).reason, "invalid_hmac");
  equal((await validate(await deliver({ preset: "shopify" }), secret)).missingHeaders?.toSorted(), ["X-Shopify-API-Version", "X-Shopify-Shop-Domain"]);
});
