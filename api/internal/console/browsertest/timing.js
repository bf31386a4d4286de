// Fills a server with N deliveries and N/100 applications, and reports how long each view takes to
// appear. It fails if the median time after a click exceeds the goal. `make console-timing` runs it,
// the tests do not.

import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { createServer } from "node:net";
import { test } from "node:test";

import { atEnd } from "./harness/cleanup.js";
import { signIn } from "./harness/console.js";
import { openPage, until } from "./harness/index.js";
import { button, loaded, order, startPortalServer } from "./portal-fixture.js";

const goalMs = 200;
const visits = 7;
const endpoints = 25; // a full page of the portal
const size = Number(process.env.N);
const customers = size / 100;
const app = "/api/v1/app/shop";

const keep = process.env.DATA ? [`--data-dir=${process.env.DATA}`] : [];
const server = await startPortalServer("--destination-concurrency=8", ...keep); // the sink has one thread
const first = async (path) => (await server.api("GET", path)).data[0];

/** Starts a receiver that rejects the requests to /reject. With node:http it would be too slow. */
async function startSink() {
  const responses = {
    "POST /hooks/": "HTTP/1.1 204 No Content\r\n\r\n",
    "POST /reject": "HTTP/1.1 400 Bad Request\r\nContent-Length: 13\r\n\r\nunknown event",
  };
  const sink = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.on("data", (bytes) => socket.write(responses[bytes.toString("latin1", 0, 12)] ?? ""));
  });
  await once(sink.listen(0, "127.0.0.1"), "listening");
  atEnd(() => sink.close());
  return `http://127.0.0.1:${sink.address().port}`;
}

const agent = new Agent({ keepAlive: true });
atEnd(() => agent.destroy());

/** Makes one request of the filling. The harness uses fetch, which costs ten times as much. */
async function post(path, body) {
  const headers = { Authorization: `Bearer ${server.key}`, "Content-Type": "application/json" };
  const [response] = await once(request(server.url + path, { method: "POST", agent, headers }).end(JSON.stringify(body)), "response");
  await once(response.resume(), "end");
  assert(response.statusCode < 300, `POST ${path}: ${response.statusCode}`);
}

/** Adds small customers, each with one endpoint and one message. One in a hundred fails. */
async function addCustomers(sink) {
  let next = 0;
  async function add() {
    for (let i = next++; i < customers; i = next++) {
      const path = `/api/v1/app/c${i}`;
      await post("/api/v1/app", { name: `Customer ${i} Ltd`, uid: `c${i}` });
      await post(`${path}/endpoint`, { url: `${sink}/${i % 100 ? "hooks" : "reject"}/c${i}` });
      await post(`${path}/msg`, { eventType: "order.paid", payload: order, eventId: `ord_${i}`, tags: [`cart_${i}`] });
    }
  }
  await Promise.all(Array.from({ length: 64 }, add));
}

/** Stores `size` deliveries. One in fifty is a rejected send, and most belong to one large customer. */
async function fill() {
  const sink = await startSink();
  await addCustomers(sink);
  await server.api("POST", "/api/v1/app", { name: "Corner Shop", uid: "shop" });
  for (let i = 0; i < endpoints; i++) {
    await server.api("POST", `${app}/endpoint`, { url: `${sink}/hooks/${i}` });
  }
  const step = 5000;
  const rejected = Array(step / 50).fill({ target: `${sink}/reject`, body: order });
  const messages = { length: (step - rejected.length) / endpoints };
  const send = () => post(`${app}/msg`, { eventType: "order.paid", payload: order });
  for (let stored = customers; stored < size; stored += step) {
    await Promise.all([server.api("POST", "/v1/send/batch", rejected), ...Array.from(messages, send)]);
    await until("the deliveries", async () => !(await first("/v1/deliveries?status=queued&limit=1")));
  }
}

/** Runs in the page: returns the milliseconds from a click on a link until its view is painted. */
async function click(href) {
  const start = performance.now();
  document.body.appendChild(Object.assign(document.createElement("a"), { href })).click();
  return (await painted()) - start;
}

/** Runs in each new document: defines `painted`, and times the first view. */
function watchPaint() {
  window.painted = async () => {
    do await new Promise(requestAnimationFrame);
    while (!document.querySelector("main:not([aria-busy]) h1"));
    await new Promise((resolve) => setTimeout(resolve)); // runs after this frame's layout and paint
    return performance.now();
  };
  window.firstView = painted();
}

async function timeViews(t, page, base, paths) {
  async function repeat(visit) {
    const times = [];
    while (times.length < visits) {
      times.push(Math.round(await visit()));
      await page.waitForTimeout(300); // a person reads, and the view's later requests end
    }
    return { first: times[0], median: times.sort((a, b) => a - b)[visits >> 1] };
  }
  const slow = [];
  const failed = [];
  page.on("response", (response) => response.status() >= 400 && failed.push(response.url()));
  for (const path of paths) {
    const clicked = await repeat(() => page.evaluate(click, base + path));
    const opened = await repeat(() => page.reload().then(() => page.evaluate("firstView")));
    assert.deepEqual(failed, [], `requests of ${path} failed`);
    assert.doesNotMatch(await page.title(), /not found|could not|link|sign in/i);
    t.diagnostic(`click ${clicked.median} ms (first ${clicked.first}), reload ${opened.median} ms: ${path}`);
    if (clicked.median > goalMs) slow.push(path);
  }
  assert.deepEqual(slow, [], `these views take more than ${goalMs} ms`);
}

test("the store", async (t) => {
  if (!(await first("/api/v1/app"))) await fill();
  t.diagnostic(`last 24 hours: ${JSON.stringify((await server.api("GET", "/v1/stats")).totals)}`);
});

async function openConsole(t, key) {
  const page = await openPage(t, server);
  await page.addInitScript(watchPaint);
  await page.goto("/console/audit");
  await signIn(page, key);
  await button(page, "Sign out").waitFor();
  return page;
}

const search = (text) => `/search?q=${encodeURIComponent(text)}`;

test("the console's views", async (t) => {
  const delivery = await first("/v1/deliveries?status=rejected");
  const failing = (await first("/api/v1/app/c100/endpoint")).id;
  await timeViews(t, await openConsole(t, server.key), "/console", [
    "/", "/deliveries", "/deliveries?status=rejected", "/deliveries?target_contains=nowhere",
    "/deliveries?response_status=5xx", "/deliveries?label=none", "/deliveries?app=c7", "/deliveries?event_type=none",
    `/deliveries/${delivery.queue_id}`, "/failures", "/destinations", "/settings", "/audit", "/event-types",
    "/apps", "/apps?filter=ltd", "/apps/shop", "/apps/shop/messages", `/apps/c100/endpoints/${failing}`,
  ]);
});

test("the operator's views and searches", async (t) => {
  const last = customers - 1;
  const endpoint = await first(`/api/v1/app/c${last}/endpoint`);
  const message = await first(`/api/v1/app/c${last}/msg`);
  await timeViews(t, await openConsole(t, server.adminToken), "/console", [
    "/", "/deliveries", "/failures", "/destinations",
    ...[
      `Customer ${last}`, "customer", `c${last}`, `ord_${last}`, `cart_${last}`, `c${last} ord_${last}`,
      endpoint.id, endpoint.url, "127.0.0.1", message.id, "nothing like it",
    ].map(search),
  ]);
});

test("the portal's views", async (t) => {
  const endpoint = `/endpoints/${(await first(`${app}/endpoint`)).id}`;
  const message = await first(`${app}/msg`);
  const { url } = await server.api("POST", "/api/v1/auth/app-portal-access/shop", {});
  const page = await openPage(t, server);
  await page.addInitScript(watchPaint);
  await page.goto(url);
  await loaded(page);
  await timeViews(t, page, new URL(url).pathname, [
    "/", endpoint, `${endpoint}/attempts`, `${endpoint}/attempts?status=2`,
    "/messages", "/messages?event_types=none", "/messages?status=failed", "/messages?payload=nowhere",
    `/messages/${message.id}`,
  ]);
});
