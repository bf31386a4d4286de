// Calls every method of Svix's JavaScript library that its open source server has, and checks the
// results. The account must be empty, and the server must not retry.
//
//   SVIX_SERVER_URL=... SVIX_TOKEN=... node methods.js svix1|svix2
import { deepEqual as equal, notEqual, ok, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Webhook as StandardWebhook, WebhookAsymmetric, WebhookAsymmetricSigner } from "standardwebhooks";

const { SVIX_SERVER_URL: serverUrl, SVIX_TOKEN: token } = process.env;
ok(serverUrl && token, "SVIX_SERVER_URL and SVIX_TOKEN are required");
const library = process.argv[2];
const { Svix, Webhook } = await import(library);
const [upsert, setHeaders, eventTypes] =
  library === "svix1" ? ["update", "updateHeaders", "filterTypes"] : ["upsert", "setHeaders", "eventTypes"];

// connect returns a client that records the names of the methods called.
const called = new Set();
function connect(token, serverUrl) {
  const client = new Svix(token, { serverUrl });
  const proxy = (get) => new Proxy({}, { get: (_, name) => get(name) });
  return proxy((group) =>
    proxy((method) => (...args) => {
      called.add(`${group}.${method}`);
      return client[group][method](...args);
    }),
  );
}
const { application, authentication, endpoint, eventType, health, message, messageAttempt } = connect(token, serverUrl);

const requests = [];
let receiverStatus = 200;
const receiver = createServer(async (request, response) => {
  requests.push({ headers: request.headers, body: await text(request) });
  response.writeHead(receiverStatus).end("thanks");
});
await once(receiver.listen(0, "127.0.0.1"), "listening");
const url = `http://127.0.0.1:${receiver.address().port}/hook`;

const withContent = { withContent: true };
const ids = (page) => page.data.map((item) => item.id);

/**
 * Waits for a message's attempt with this number. It verifies the request with both libraries and
 * both secrets, and returns the attempt.
 * @param {string} id
 * @param {number} number
 * @param {unknown} payload
 * @param {(request: { headers: Record<string, string>, body: string }) => void} [check] tests the request further
 */
async function awaitAttempt(id, number, payload, check = () => {}) {
  const deadline = Date.now() + 60_000;
  let page;
  while ((page = await messageAttempt.listByMsg("shop", id, withContent)).data.length < number) {
    ok(Date.now() < deadline, `${id} has no attempt ${number}`);
    await sleep(20);
  }
  const { headers, body } = requests.shift();
  equal([headers["svix-id"], headers.authorization, body], [id, "Bearer erp", JSON.stringify(payload)]);
  for (const { key } of [oldSecret, newSecret]) {
    new Webhook(key).verify(body, headers);
    new StandardWebhook(key).verify(body, headers);
  }
  check({ headers, body });
  return page.data[0];
}

await health.get();

// Applications
const shop = await application.create({ name: "Shop", uid: "shop" });
ok(Math.abs(shop.createdAt - Date.now()) < 60_000);
await rejects(application.create({ name: "Again", uid: "shop" }), { code: 409 });
equal(await application.getOrCreate({ name: "Again", uid: "shop" }), shop);
equal((await application[upsert](shop.id, { name: "Store", uid: "shop" })).name, "Store");
equal((await application.patch(shop.id, { metadata: { plan: "gold" } })).name, "Store");
equal((await application.get("shop")).metadata, { plan: "gold" });
const other = await application.create({ name: "Other" });
const firstPage = await application.list({ limit: 1 });
const lastPage = await application.list({ iterator: firstPage.iterator });
equal([ids(firstPage), firstPage.done, ids(lastPage), lastPage.done], [[shop.id], false, [other.id], true]);

// Event types
const example = { order: "example" };
const schemas = { 1: { type: "object", examples: [example] } };
equal((await eventType.create({ name: "order.paid", description: "a" })).name, "order.paid");
equal((await eventType[upsert]("order.paid", { description: "b", schemas })).description, "b");
equal((await eventType.patch("order.paid", { description: "c" })).description, "c");
equal((await eventType.get("order.paid")).schemas, schemas);
equal((await eventType.list()).data[0].name, "order.paid");
const requestBody = { content: { "application/json": { schema: { type: "object" }, example } } };
const spec = { webhooks: { "user.new": { post: { description: "New", requestBody } } } };
const plan = (await eventType.importOpenapi({ specRaw: JSON.stringify(spec), dryRun: true, replaceAll: true })).data;
equal([plan.modified, plan.toModify[0].schemas], [["order.paid", "user.new"], schemas]);
equal((await eventType.importOpenapi({ spec })).data.modified, ["user.new"]);
equal((await eventType.importOpenapi({ spec })).data.modified, []);
equal((await eventType.get("user.new")).schemas, schemas);
await eventType.delete("user.new");

// Endpoints
await rejects(endpoint.create("shop", { url: "no URL" }), (e) => e.code === 422 && e.body.detail[0].loc[1] === "url");
const erp = await endpoint.create("shop", { url: `${url}/old` });
equal((await endpoint[upsert]("shop", erp.id, { url, uid: "erp" })).url, url);
equal((await endpoint.patch("shop", erp.id, { [eventTypes]: ["order.*"] }))[eventTypes], ["order.*"]);
equal((await endpoint.patch("shop", erp.id, { [eventTypes]: ["order.paid"] })).url, url);
equal((await endpoint.get("shop", "erp"))[eventTypes], ["order.paid"]);
equal(ids(await endpoint.list("shop")), [erp.id]);

// Secrets and headers
const oldSecret = await endpoint.getSecret("shop", "erp");
const rotated = await endpoint.rotateSecret("shop", "erp", {});
equal(rotated, library === "svix1" ? undefined : await endpoint.getSecret("shop", "erp"));
const newSecret = await endpoint.getSecret("shop", "erp");
notEqual(newSecret.key, oldSecret.key);
await endpoint[setHeaders]("shop", "erp", { headers: { Authorization: "Bearer erp", "X-Old": "1" } });
await endpoint.patchHeaders("shop", "erp", { headers: { "X-Region": "eu" }, deleteHeaders: ["X-Old"] });
equal(await endpoint.getHeaders("shop", "erp"), { headers: { "X-Region": "eu" }, sensitive: ["Authorization"] });

// Messages
const event = { eventType: "order.paid", eventId: "first", payload: { order: "größe" } };
const unsubscribed = await message.create("shop", { eventType: "order.refunded", payload: {} });
const paid = await message.create("shop", event, { idempotencyKey: "once" });
equal(await message.create("shop", event, { idempotencyKey: "once" }), paid);
await rejects(message.create("shop", event), { code: 409 });
equal((await message.get("shop", "first", withContent)).payload, event.payload);
equal(ids(await message.list("shop")), [paid.id, unsubscribed.id]);
equal(ids(await message.list("shop", { eventTypes: ["order.paid", "other"], after: shop.createdAt })), [paid.id]);

// Attempts
const attempt = await awaitAttempt(paid.id, 1, event.payload);
equal([attempt.status, attempt.response, attempt.url], [0, "thanks", url]);
equal((await messageAttempt.listByEndpoint("shop", "erp", withContent)).data, [attempt]);
equal(ids(await messageAttempt.listAttemptedMessages("shop", "erp")), [paid.id]);
equal(ids(await messageAttempt.listAttemptedDestinations("shop", paid.id)), [erp.id]);
await messageAttempt.expungeContent("shop", paid.id, attempt.id);
equal((await messageAttempt.get("shop", paid.id, attempt.id)).response, "EXPUNGED");
await messageAttempt.resend("shop", paid.id, "erp");
equal((await awaitAttempt(paid.id, 2, event.payload)).triggerType, 1);
await message.expungeContent("shop", paid.id);
equal((await message.get("shop", paid.id, withContent)).payload, { expired: true });

// Recovery
receiverStatus = 500;
const failed = await endpoint.sendExample("shop", "erp", { eventType: "order.paid" });
equal((await awaitAttempt(failed.id, 1, example)).responseStatusCode, 500);
receiverStatus = 200;
equal((await endpoint.recover("shop", "erp", { since: shop.createdAt })).task, "endpoint.recover");
await messageAttempt.resend("shop", failed.id, "erp"); // a recovery leaves out test events
equal((await awaitAttempt(failed.id, 2, example)).status, 0);
equal(await endpoint.getStats("shop", "erp"), { success: 2, fail: 0, pending: 0, sending: 0, canceled: 0 }); // without the test event

// Transformations. Version 2.x has a group for them, which the recording client does not follow.
const scripts = library === "svix1"
  ? { get: endpoint.transformationGet, patch: endpoint.patchTransformation }
  : new Svix(token, { serverUrl }).endpoint.transformation;
const code = "function handler(w) { w.cancel = !w.payload.order; w.payload = { text: w.env.prefix + w.payload.order }; return w; }";
await scripts.patch("shop", "erp", { code, enabled: true, variables: { prefix: "Order " } });
const script = await scripts.get("shop", "erp");
equal([script.code, script.enabled, script.variables], [code, true, { prefix: "Order " }]);
const transformed = await message.create("shop", { eventType: "order.paid", payload: { order: 7 } });
equal((await awaitAttempt(transformed.id, 1, { text: "Order 7" })).status, 0);
await scripts.patch("shop", "erp", { code: null });
equal((await scripts.get("shop", "erp")).enabled, false);

// Batches, which version 1.x lacks. No endpoint subscribes to these messages.
if (library !== "svix1") {
  const messages = [1, 2].map((order) => ({ eventType: "order.refunded", payload: { order }, tags: ["batch"] }));
  await message.createBatch("shop", { messages }, { idempotencyKey: "batch" });
  await message.createBatch("shop", { messages }, { idempotencyKey: "batch" });
  await rejects(message.createBatch("shop", { messages: [...messages, { eventType: "a b", payload: {} }] }), { code: 422 });
  equal((await message.list("shop", { tag: "batch", ...withContent })).data.map(({ payload }) => payload.order), [2, 1]);
}

// An Ed25519 key in the form of Standard Webhooks, whose library verifies v2a
const privateKey = `whsk_${Buffer.alloc(32, 7).toString("base64")}`;
const publicKeys = [new WebhookAsymmetricSigner(privateKey).publicKey()];
await endpoint.rotateSecret("shop", "erp", { key: privateKey });
equal((await endpoint.getSecret("shop", "erp")).key, publicKeys[0]);
const signed = await message.create("shop", { eventType: "order.paid", payload: { order: 8 } });
await awaitAttempt(signed.id, 1, { order: 8 }, ({ headers, body }) => {
  equal(new WebhookAsymmetric(erp.id, publicKeys).verify(body, headers), { order: 8 });
  throws(() => new WebhookAsymmetric("ep_other", publicKeys).verify(body, headers), /No matching signature/);
});

equal(ids(await application.list({ excludeAppsWithNoEndpoints: true })), [shop.id]);
if (library !== "svix1") {
  equal(await message.bulkExpungeContent("shop", { ids: [signed.id, "none"] }), { results: { [signed.id]: "expunged", none: "not-found" } });
  equal((await message.get("shop", signed.id, withContent)).payload, { expired: true });

  equal([(await endpoint.getOauthConfig("shop", "erp")).enabled, (await endpoint.getMtlsConfig("shop", "erp")).enabled], [false, false]);
  const client = { tokenUrl: url, clientId: "shop", clientSecret: "secret", grantType: "clientCredentials", authMethod: "clientSecretPost" };
  const stored = await fetch(`${serverUrl}/api/v1/app/shop/endpoint/erp/oauth`, {
    method: "PUT", headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json" }, body: JSON.stringify(client),
  });
  equal(stored.status, 204, await stored.text());
  const { enabled, config } = await endpoint.getOauthConfig("shop", "erp");
  equal([enabled, config.clientId], [true, "shop"]);
}

// A customer's token. Version 1.x keeps the slash, and requests //api/v1.
const customer = connect((await authentication.appPortalAccess("shop", {})).token, `${serverUrl}/`);
equal(ids(await customer.endpoint.list("shop")), [erp.id]);
await rejects(customer.application.get(other.id), { code: 404 });
await rejects(customer.message.create("shop", event), { code: 403 });
await rejects(customer.authentication.logout(), { code: 501 });

// Deletion
await endpoint.delete("shop", "erp");
await rejects(endpoint.get("shop", "erp"), { code: 404 });
await eventType.delete("order.paid");
equal((await eventType.list()).data, []);
await application.delete("shop");
await rejects(application.get("shop"), { code: 404 });

equal(requests, []);
receiver.close();
receiver.closeAllConnections();
console.log(`called ${called.size} methods`);
