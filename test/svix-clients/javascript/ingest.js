// Calls every method that Svix's JavaScript library has for Ingest, and checks the results. The
// account must be empty.
//
//   SVIX_SERVER_URL=... SVIX_TOKEN=... node ingest.js svix1|svix2
import { deepEqual as equal, match, notEqual, ok, rejects } from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { on, once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const { SVIX_SERVER_URL: serverUrl, SVIX_TOKEN: token } = process.env;
ok(serverUrl && token, "SVIX_SERVER_URL and SVIX_TOKEN are required");
const isOld = process.argv[2] === "svix1";
const { Svix, Webhook } = await import(process.argv[2]);
const [upsert, setHeaders] = isOld ? ["update", "updateHeaders"] : ["upsert", "setHeaders"];

// Svix's Terraform provider appends the environment to its token.
const { application, ingest } = new Svix(`${token}|env_production`, { serverUrl });
const { source, endpoint } = ingest;
const ids = (page) => page.data.map((item) => item.id);

const receiver = createServer();
const requests = on(receiver, "request", { signal: AbortSignal.timeout(120_000) });
await once(receiver.listen(0, "127.0.0.1"), "listening");
const url = `http://127.0.0.1:${receiver.address().port}/hook`;

// receive waits for a delivery, verifies it with each key and returns it.
async function receive(...keys) {
  const [request, response] = (await requests.next()).value;
  const body = await text(request);
  response.end();
  for (const key of keys) new Webhook(key).verify(body, request.headers);
  return { body, headers: request.headers };
}

// send posts an event as GitHub does, and returns the status.
const event = '{"action": "opened"}';
async function send(ingestUrl, secret) {
  const signature = `sha256=${createHmac("sha256", secret).update(event).digest("hex")}`;
  const headers = { "Content-Type": "application/json", "X-GitHub-Event": "issues", "X-GitHub-Delivery": randomUUID(), "X-Hub-Signature-256": signature };
  return (await fetch(ingestUrl, { method: "POST", headers, body: event })).status;
}

// Sources
const whsec = `whsec_${btoa("a key that has 24 bytes.")}`;
const configs = {
  github: { secret: "first" }, stripe: { secret: whsec }, shopify: { secret: "s" }, slack: { secret: "s" }, zoom: { secret: "s" }, hubspot: {},
  meta: { secret: "s", verifyToken: "v" }, svix: { secret: whsec }, clerk: { secret: whsec }, "open-ai": { secret: whsec }, "generic-webhook": undefined,
};
for (const [type, config] of Object.entries(configs)) {
  const created = await source.create({ name: `From ${type}`, uid: type, type, config, metadata: { team: "a" } });
  equal([created.type, created.uid, created.name, created.metadata], [type, type, `From ${type}`, { team: "a" }]);
  match(created.id, /^src_/);
  equal([await source.get(type), await source.get(created.id)], [created, created]);
}
await rejects(source.create({ name: "Again", uid: "stripe", type: "generic-webhook" }), { code: 409 });
await rejects(source.create({ name: "Segment", type: "segment", config: {} }), (e) => e.code === 422 && e.body.detail[0].loc[1] === "type");
equal((await application.list()).data, []);

// The list also has an inbox of a provider that Svix lacks.
const paddle = await fetch(`${serverUrl}/api/v1/inbox`, {
  method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify({ uid: "paddle", provider: "paddle", secret: "pdl_ntfset_1" }),
});
equal(paddle.status, 201);
const firstPage = await source.list({ limit: 8 });
const lastPage = await source.list({ limit: 8, iterator: firstPage.iterator });
equal([firstPage.data.length, firstPage.done, lastPage.done], [8, false, true]);
const listed = [...firstPage.data, ...lastPage.data];
equal(listed.map((s) => [s.uid, s.type]).sort(), [...Object.keys(configs).map((type) => [type, type]), ["paddle", "generic-webhook"]].sort());
equal(ids(await source.list({ order: "descending" })), listed.map((s) => s.id).reverse());

// Writing a source back turns no check off, although it has no secret and may have the generic type.
for (const uid of ["paddle", "github"]) {
  const renamed = await source[upsert](uid, { ...(await source.get(uid)), name: "Renamed" });
  equal([renamed.name, await send(renamed.ingestUrl, "wrong")], ["Renamed", 401]);
}
const added = await source[upsert]("added", { name: "Added", uid: "added", type: "generic-webhook" });
equal([(await source.get("added")).id, await send(added.ingestUrl, "any")], [added.id, 200]);
const github = await source[upsert]("github", { name: "GitHub", uid: "github", type: "github", config: { secret: "second" } });

// Endpoints
const { id } = await endpoint.create("github", { url: `${url}/old`, secret: whsec });
const erp = await endpoint[upsert](github.id, id, { url, uid: "erp", description: "ERP", throttleRate: 100 });
equal([erp.id, erp.url, erp.description, erp.throttleRate], [id, url, "ERP", 100]);
equal([await endpoint.get("github", "erp"), ids(await endpoint.list("github")), ids(await endpoint.list("stripe"))], [erp, [id], []]);
equal(await endpoint.getSecret("github", "erp"), { key: whsec });
await endpoint.rotateSecret("github", "erp", {});
const { key } = await endpoint.getSecret("github", "erp");
notEqual(key, whsec);
await endpoint[setHeaders]("github", "erp", { headers: { Authorization: "Bearer erp", "X-Region": "eu" } });
equal(await endpoint.getHeaders("github", "erp"), { headers: { "X-Region": "eu" }, sensitive: ["Authorization"] });

// The first URL still works after ten rotations, which is the limit.
for (let n = 0; n < 9; n++) await source.rotateToken("github");
const { ingestUrl } = await source.rotateToken("github");
await rejects(source.rotateToken("github"), { code: 400 });
notEqual(ingestUrl, github.ingestUrl);
equal((await source.get("github")).ingestUrl, ingestUrl);
for (const target of [github.ingestUrl, ingestUrl]) {
  equal(await send(target, "second"), 200);
  const { body, headers } = await receive(whsec, key);
  equal([body, headers.authorization, headers["x-github-event"]], [event, "Bearer erp", "issues"]);
}

// Transformations
const scripts = isOld ? { get: endpoint.getTransformation.bind(endpoint), patch: endpoint.setTransformation.bind(endpoint) } : endpoint.transformation;
const code = "function handler(w) { w.payload = { text: w.payload.action }; return w; }";
await scripts.patch("github", "erp", { code, enabled: true });
const script = await scripts.get("github", "erp");
equal([script.code, script.enabled], [code, true]);
equal(await send(ingestUrl, "second"), 200);
equal((await receive(key)).body, '{"text":"opened"}');

// The dashboard's token reads this source alone.
const limits = { readOnly: true, expiry: 3600 };
const access = await (isOld ? ingest.dashboard("github", limits) : ingest.authentication.consumerPortalAccess("github", limits));
ok(access.url.endsWith(`/console/portal#key=${access.token}`), access.url);
const customer = new Svix(access.token, { serverUrl });
equal(ids(await customer.endpoint.list("github")), [id]);
await rejects(customer.endpoint.delete("github", "erp"), { code: 403 });
await rejects(customer.endpoint.list("stripe"), { code: 404 });
await rejects(customer.ingest.source.get("github"), { code: 403 });

// Deletion
await endpoint.delete("github", "erp");
await rejects(endpoint.get("github", "erp"), { code: 404 });
await source.delete("github");
await rejects(source.get("github"), { code: 404 });
equal(await send(ingestUrl, "second"), 404);

receiver.close();
receiver.closeAllConnections();
console.log("finished");
