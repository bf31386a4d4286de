// Calls both generations of the polling methods of Svix's JavaScript library, and checks the results.
// The account must be empty.
//
//   SVIX_SERVER_URL=... SVIX_TOKEN=... node polling.js svix1|svix2
import { deepEqual as equal, ok, rejects } from "node:assert/strict";

const { SVIX_SERVER_URL: serverUrl, SVIX_TOKEN: token } = process.env;
ok(serverUrl && token, "SVIX_SERVER_URL and SVIX_TOKEN are required");
const { AutoConfigConsumer, Svix } = await import(process.argv[2]);
const { application, endpoint, eventType, message } = new Svix(token, { serverUrl });
const { destination } = new (await import("svix2")).Svix(token, { serverUrl }); // version 1.x has no destinations
const ids = (page) => page.data.map((item) => item.id);

await application.create({ name: "Shop", uid: "shop" });
for (const name of ["order.paid", "order.sent", "user.new"]) await eventType.create({ name, description: name });

// Destinations
const type = "pollingEndpoint";
const created = await destination.create("shop", { type, uid: "erp", eventTypes: ["user.new"], metadata: { team: "a" } });
equal([created.type, created.status, created.eventTypes, created.metadata], [type, "enabled", ["user.new"], { team: "a" }]);
equal(await destination.get("shop", "erp"), created);
const erp = await destination.patch("shop", created.id, { type, eventTypes: ["order.paid", "order.sent"] });
equal([erp.uid, erp.eventTypes, erp.metadata], ["erp", ["order.paid", "order.sent"], { team: "a" }]);
const other = await destination.upsert("shop", "other", { type, uid: "other", channels: ["eu"], status: "disabled" });
equal([other.channels, other.status], [["eu"], "disabled"]);
const hook = await endpoint.create("shop", { url: "http://127.0.0.1/hook", disabled: true });
const firstPage = await destination.list("shop", { limit: 1 });
const lastPage = await destination.list("shop", { iterator: firstPage.iterator });
equal([ids(firstPage), firstPage.done, ids(lastPage), lastPage.done], [[other.id], false, [erp.id], true]);
await rejects(destination.get("shop", hook.id), { code: 404 });
await rejects(destination.create("shop", { type: "fifoEndpoint", config: { url: hook.url } }), { code: 422 });

const a = await message.create("shop", { eventType: "order.paid", eventId: "a", tags: ["t"], payload: { order: "größe" } });
await message.create("shop", { eventType: "user.new", payload: {} });
const b = await message.create("shop", { eventType: "order.sent", payload: {} });
const c = await message.create("shop", { eventType: "order.paid", channels: ["eu"], payload: {} });
const all = [a.id, b.id, c.id];
const describe = (m) => [m.id, m.eventType, m.eventId, m.tags, m.timestamp, m.payload];
const described = [a.id, "order.paid", "a", ["t"], a.timestamp, { order: "größe" }];

// The libraries have no method that returns the endpoint's token.
const tokens = await (await fetch(`${serverUrl}/api/v1/auth/app/shop/poller/erp/token`, { headers: { Authorization: `Bearer ${token}` } })).json();
const { poller } = new Svix(tokens.token, { serverUrl }).message;

// The first generation, without a consumer
const page = await poller.poll("shop", "erp", { limit: 2 });
const rest = await poller.poll("shop", "erp", { iterator: page.iterator });
equal([ids(page), page.done, ids(rest), rest.done], [[a.id, b.id], false, [c.id], true]);
equal(describe(page.data[0]), described);
equal(ids(await poller.poll("shop", "erp", { eventType: "order.sent" })), [b.id]);
equal(ids(await poller.poll("shop", "erp", { channel: "eu" })), [c.id]);
equal(ids(await poller.poll("shop", "erp", { after: new Date(Date.now() + 3600_000) })), []);
await rejects(poller.poll("shop", "other"), { code: 404 });

// The first generation, with a consumer: an iterator confirms what came before it.
const poll = (options) => poller.consumerPoll("shop", "erp", "old", options);
const { iterator } = await poll({ limit: 2 });
equal([ids(await poll()), ids(await poll({ iterator })), ids(await poll())], [all, [c.id], [c.id]]);
const sought = await poller.consumerSeek("shop", "erp", "old", { after: new Date(a.timestamp - 3600_000) });
equal([ids(await poll()), ids(await poll(sought))], [all, all]);

// The second generation: a page is leased until its commit.
const consumer = new AutoConfigConsumer(tokens.autoConfigToken, {});
await rejects(consumer.subscribe(), (e) => e.code === 404 && e.body.detail.includes("leave out subscribe()"));
const leased = await consumer.receive("new", { limit: 2 });
equal([ids(leased), leased.done, describe(leased.data[0])], [[a.id, b.id], false, described]);
equal(ids(await consumer.receive("new")), []);
await consumer.commit("new", leased.data[1].offset);
const last = await consumer.receive("new", { leaseDurationMs: 0 });
equal([ids(last), last.done, ids(await consumer.receive("new"))], [[c.id], true, [c.id]]);
await consumer.commit("new", last.data[0].offset);
equal(ids(await consumer.receive("late", { startingPosition: "latest" })), []);
const d = await message.create("shop", { eventType: "order.paid", payload: {} });
equal([ids(await consumer.receive("new")), ids(await consumer.receive("late", { startingPosition: "latest" }))], [[d.id], [d.id]]);

// Deletion
await destination.delete("shop", "erp");
await rejects(destination.get("shop", "erp"), { code: 404 });
await rejects(consumer.receive("new"), { code: 401 });
console.log("finished");
