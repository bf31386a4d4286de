import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";

import {
  bounds, button, clipboard, createAccount, field, follow, link, loaded, moreFilters, openConsole, replyByPath, rows, see, seeRows,
} from "./harness/console.js";
import { checkPage, checkView, MARKUP, startReceiver, startServer, tabTo } from "./harness/index.js";

const server = await startServer();
const { url } = await startReceiver(replyByPath);
const ONCE = { delivery: { max_attempts: 1 } };
const LATER = { delay_ms: 3_600_000 };

test("with the keyboard alone: find a failure, see why, replay it, watch it arrive", async (t) => {
  const account = await createAccount(server);
  const receiver = await startReceiver(() => replyByPath({ path: "/500" }));
  const target = `${receiver.url}/webhooks/billing`;
  const id = await account.send("dead_letter", target, {
    labels: ["billing"], idempotency_key: "in_1042-paid",
    delivery: { max_attempts: 2, base_delay_ms: 100 },
  });
  await account.send("delivered", `${url}/orders`);
  const page = await openConsole(t, server, account.key);
  async function press(locator) {
    await tabTo(locator);
    await page.keyboard.press("Enter");
    await loaded(page);
  }
  const focused = () => page.locator(":focus").textContent();

  await press(link(page, "Deliveries"));
  assert.equal(await focused(), "Deliveries");
  await tabTo(field(page, "Status"));
  await page.keyboard.type("D"); // Delivered
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("ArrowDown");
  await press(button(page, "Apply"));
  await seeRows(page, "Deliveries", 1);
  assert.equal(await focused(), "Apply");
  await press(link(page, target));
  for (const text of ["HTTP 500", "the database is read-only", "req_8f2a41", "invoice.paid", "First byte"]) await see(page, text);
  await checkPage(page, "console-delivery-failed");

  receiver.respond = () => ({});
  await press(button(page, "Replay"));
  await see(page, "The receiver accepted this delivery");
  await see(page, "Attempt 3");
  await see(page, "Response bodies are kept for failed attempts only");
  assert.equal(receiver.requests[2].headers["x-harepost-delivery"], id);

  await press(button(page, "Replay"));
  await see(page.getByRole("dialog"), "already accepted");
  await page.keyboard.press("Escape");
  assert.equal(await focused(), "Replay");
  assert.equal(receiver.requests.length, 3);
});

test("each filter narrows the list and stands in a URL that can be shared", async (t) => {
  const account = await createAccount(server);
  await account.send("delivered", `${url}/orders`, { labels: ["a&b"] });
  await account.send("rejected", `${url}/legacy/410`);
  await account.send("dead_letter", `${url}/billing/503`, ONCE);
  await account.send("queued", `${url}/reminders`, { ...LATER, flow_key: "mail" });
  const page = await openConsole(t, server, account.key, "/deliveries");
  const targets = (of) => rows(of, "Deliveries").getByRole("link").allTextContents();
  const all = ["/reminders", "/billing/503", "/legacy/410", "/orders"];
  await checkPage(page, "console-deliveries");

  await moreFilters(page);
  await field(page, "Response status").fill("teapot");
  await follow(button(page, "Apply"));
  await see(page.getByRole("alert"), "Response status");
  await checkView(page, "console-deliveries-refused");

  for (const [label, value, query, paths] of [
    ["Label", "a&b", "label=a%26b", ["/orders"]],
    ["Destination", "flow:mail", "destination=flow%3Amail", ["/reminders"]],
    ["Destination", "127.0.0.1", "destination=127.0.0.1", all],
    ["Target contains", "legacy", "target_contains=legacy", ["/legacy/410"]],
    ["Response status", "5xx", "response_status=5xx", ["/billing/503"]],
  ]) {
    await follow(link(page, "Clear"));
    await moreFilters(page);
    await field(page, label).fill(value);
    await follow(button(page, "Apply"));
    assert.equal(new URL(page.url()).search, `?${query}`);
    assert.equal(await field(page, label).inputValue(), value);
    assert.deepEqual(await targets(page), paths.map((path) => url + path));
  }
  const colleague = await openConsole(t, server, account.key, page.url().split("/console")[1]);
  assert.deepEqual(await targets(colleague), [`${url}/billing/503`]);
  await page.goBack();
  await seeRows(page, "Deliveries", 4);
});

test("the list is live, can be paused, and leaves focus and selection alone", async (t) => {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key, "/deliveries");
  await see(page, "No deliveries yet");
  await checkView(page, "console-deliveries-empty");

  await field(page, "Target contains").fill("half typed");
  await account.send("delivered", `${url}/first`);
  await seeRows(page, "Deliveries", 1);
  assert.equal(await page.locator(":focus").inputValue(), "half typed");

  async function assertHoldsStill(state) {
    const before = await rows(page, "Deliveries").count();
    await account.send("delivered", `${url}/next`);
    await page.clock.runFor(10_000);
    await see(page, state);
    await page.evaluate(() => fetch("/healthz")); // gives an unwanted update time to arrive
    assert.equal(await rows(page, "Deliveries").count(), before);
  }
  const first = link(page, `${url}/first`);
  await tabTo(first);
  await assertHoldsStill("Holding still");
  assert.equal(await page.locator(":focus").textContent(), `${url}/first`);
  await first.selectText();
  await first.blur();
  await assertHoldsStill("Holding still");
  assert.equal(await page.evaluate(() => String(getSelection())), `${url}/first`);
  await button(page, "Pause updates").click();
  await page.evaluate(() => getSelection().empty());
  await assertHoldsStill("Not updating");
  await button(page, "Resume updates").click();
  await seeRows(page, "Deliveries", 4);
  assert.equal(await page.locator(":focus").textContent(), "Pause updates");
});

test("a search shows how far back it looked, and continues", async (t) => {
  const account = await createAccount(server);
  await account.send("queued", `${url}/needle`, LATER);
  for (let i = 0; i < 3; i++) await account.sendMany(3500, { target: `${url}/hay`, ...LATER });
  const page = await openConsole(t, server, account.key, "/deliveries?target_contains=needle");
  await see(page, /Searched back to \w+ \d/);
  await checkView(page, "console-deliveries-search");
  await follow(link(page, "Continue searching"));
  await see(page, `${url}/needle`);

  await follow(link(page, "Clear"));
  await follow(link(page, "Older"));
  const { data } = await account.api("GET", "/v1/deliveries?limit=51");
  assert.equal(await rows(page, "Deliveries").first().getAttribute("data-key"), data[50].queue_id);
});

test("sends with a text in their payload are found and canceled, and the others are kept", async (t) => {
  const account = await createAccount(server);
  for (const currency of ["XXX", "EUR", "XXX"]) await account.send("queued", `${url}/${currency}`, { ...LATER, body: { currency } });
  const page = await openConsole(t, server, account.key, "/deliveries");
  await moreFilters(page);
  await field(page, "Payload contains").fill('"currency": "XXX"');
  await follow(button(page, "Apply"));
  await seeRows(page, "Deliveries", 2);
  await checkView(page, "console-deliveries-payload");
  await follow(link(page, "Change or cancel in bulk"));
  await see(page, '"currency": "XXX"');
  await checkView(page, "console-deliveries-payload-bulk");
  await button(page, "Cancel these deliveries").click();
  await see(page.getByRole("dialog"), "Cancel 2 pending deliveries?");
  await button(page.getByRole("dialog"), "Cancel them").click();
  await see(page, "2 of 2");
  await checkView(page, "console-deliveries-payload-job");
  const { data } = await account.api("GET", "/v1/deliveries?status=pending");
  assert.deepEqual(data.map((row) => row.target), [`${url}/EUR`]);

  const blind = await account.api("POST", "/v1/keys", { payloads: false });
  const other = await openConsole(t, server, blind.api_key, "/deliveries");
  await moreFilters(other);
  assert.equal(await field(other, "Payload contains").count(), 0);
});

test("a waiting delivery shows why and until when, and can be canceled", async (t) => {
  const account = await createAccount(server);
  const id = await account.send("queued", `${url}/later`, LATER);
  const page = await openConsole(t, server, account.key, `/deliveries/${id}`);
  await see(page, "The next attempt is not due yet");
  const due = new Date((await account.api("GET", `/v1/deliveries/${id}`)).next_attempt_at);
  const shown = page.getByText("Next attempt:").locator("time");
  const local = due.toLocaleTimeString("en-US", { timeZone: "America/New_York" }).split(/\s/)[0];
  assert.match(await shown.textContent(), new RegExp(local));
  const utc = due.toJSON().slice(11, 19);
  assert.match(await shown.getAttribute("title"), new RegExp(`${utc}.* UTC`));
  await checkView(page, "console-delivery-waiting");

  await button(page, "Cancel delivery").click();
  await button(page.getByRole("dialog"), "Cancel delivery").click();
  await button(page, "Replay").click();
  await see(page.getByRole("dialog"), "ended while this page was open");
  assert.equal((await account.api("GET", `/v1/deliveries/${id}`)).status, "canceled");
});

test("markup in a body, header, URL, label or name stays text", async (t) => {
  const account = await createAccount(server, MARKUP);
  const receiver = await startReceiver(() => ({
    status: 400, headers: { "Content-Type": "text/html", Server: MARKUP }, body: MARKUP,
  }));
  const target = `${receiver.url}/?q=<b>bold</b>&long=${'x'.repeat(300)}`;
  const id = await account.send("rejected", target, {
    body: MARKUP, headers: { "X-Note": MARKUP }, labels: [MARKUP], flow_key: MARKUP,
    metadata: { note: MARKUP },
  });
  const page = await openConsole(t, server, account.key, `/deliveries/${id}`);
  async function assertText() {
    await see(page.getByRole("main"), "<b>bold</b>");
    assert.equal(await page.locator('b, main img, main a:not([href^="/console/"])').count(), 0);
  }
  for (const part of ["Request headers", "Request body", "Response headers", "Response body"]) {
    assert((await field(page, part).textContent()).includes(MARKUP), part);
  }
  await see(page, target);
  await assertText();
  await checkView(page, "console-delivery-markup");
  await button(page, "Copy as curl").click();
  await see(page, "Copied");
  assert((await clipboard(page)).endsWith(`--data-raw '${MARKUP}'`));
  for (const name of [`flow:${MARKUP}`, "Destinations", "Deliveries", "Failures", "Overview"]) {
    await follow(link(page, name));
    await assertText();
  }
});

test("binary, huge and JSON bodies are readable, and download byte for byte", async (t) => {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key, "/deliveries");
  for (const [name, data, preview] of [
    ["json", Buffer.from('{"id":12345678901234567890,"s":"a, {b}"}'), /890,\n {2}"s": "a, \{b\}"/],
    ["huge", Buffer.alloc(200_000, "x"), /^x{20000}$/],
    ["binary", Buffer.alloc(2000, "ff00fe", "hex"), /^ff 00 fe /],
  ]) {
    const body = { body: data.toString("base64"), body_encoding: "base64" };
    await page.goto(`/console/deliveries/${await account.send('delivered', url, body)}`);
    assert.match(await field(page, "Request body").textContent(), preview);
    const download = page.waitForEvent("download");
    await button(page, "Download request body").click();
    assert.deepEqual(await readFile(await (await download).path()), data);
    if (name !== "json") await checkView(page, `console-delivery-${name}`);
  }
});

test("the delivery of a message shows its payload and content type", async (t) => {
  const account = await createAccount(server);
  const { token } =
    await server.api("POST", "/v1/svix/token", { account_id: account.id }, server.adminToken);
  const post = (path, body) => server.api("POST", `/api/v1/app${path}`, body, token);
  await post("", { name: "Shop", uid: "shop" });
  await post("/shop/endpoint", { url: `${url}/shop` });
  await post("/shop/msg", { eventType: "order.paid", payload: { order: 7 } });
  const page = await openConsole(t, server, account.key, "/deliveries");
  await follow(link(page, `${url}/shop`));
  await see(page, '"order": 7');
  assert.match(await field(page, "Request headers").textContent(), /Type: application\/json/);
});

test("a bulk replay has a dry count, a rate and progress, and can be canceled", async (t) => {
  const account = await createAccount(server);
  const receiver = await startReceiver(replyByPath);
  await account.sendMany(299, { target: `${receiver.url}/404` });
  await account.send("rejected", `${receiver.url}/404`);
  const other = await account.send("rejected", `${receiver.url}/410`);
  await account.send("dead_letter", `${url.replace('http', 'https')}/tls`, ONCE);
  const path = `/failures?account_id=${account.id}`;
  const page = await openConsole(t, server, server.adminToken, path);
  const group = rows(page, "Failures").filter({ hasText: "HTTP 404" });
  await see(group, /^300$/);
  await seeRows(page, "Failures", 3);

  receiver.respond = () => ({});
  await button(group, "Replay").click();
  await field(page, "Deliveries per second").fill("1");
  await see(page, /300 dead letters will be replayed. That takes about 5\smin/);
  await checkView(page, "console-replay");
  assert.equal(receiver.requests.length, 301);
  await button(page, "Start replay").click();
  await see(page, /[1-9]\d* of 300, at 1\/s/);
  await checkPage(page, "console-failures");
  await button(page, "Cancel job").click();
  await see(rows(page, "Jobs"), "Canceled");
  const [job] = (await account.api("GET", "/v1/jobs")).data;

  await button(group, "Replay").click();
  await see(page, `${job.remaining} dead letters will be replayed`);
  await field(page, "Deliveries per second").fill("5000");
  await button(page, "Start replay").click();
  await see(rows(page, "Jobs").first(), /^Delivered$/);
  await page.clock.runFor(4000);
  await seeRows(page, "Failures", 2);
  assert.equal((await account.api("GET", `/v1/deliveries/${other}`)).status, "rejected");

  await follow(link(page, "TLS failure"));
  await see(page, "No response");
  await checkView(page, "console-delivery-no-response");
});

test("a job that was cut off shows its cause, and no 200", async (t) => {
  const account = await createAccount(server);
  const receiver = await startReceiver(() => ({ body: "step 8 of 20", cutOff: true }));
  const id = await account.send("dead_letter", receiver.url, ONCE);
  const page = await openConsole(t, server, account.key, `/deliveries/${id}`);
  await see(page, "Incomplete response");
  await see(page, "the target began a 2xx response, but the connection ended");
  assert.equal(await page.getByText("HTTP 200").count(), 0);
});

test("a replay of messages is listed among the jobs", async (t) => {
  const { api, key } = await createAccount(server);
  const app = `/api/v1/app/${(await api("POST", "/api/v1/app", { name: "Shop" })).id}`;
  for (let i = 0; i < 60; i++) await api("POST", `${app}/msg`, { eventType: "a", payload: {} });
  const { id } = await api("POST", `${app}/endpoint`, { url, throttleRate: 1 });
  const since = new Date(Date.now() - 3_600_000);
  await api("POST", `${app}/endpoint/${id}/replay-missing`, { since });
  await api("POST", `${app}/endpoint/${id}/recover`, { since });
  const page = await openConsole(t, server, key, "/failures");
  await see(rows(page, "Jobs").filter({ hasText: "Replay of missed messages" }), /\d+ of 60/);
  await see(rows(page, "Jobs").filter({ hasText: "Replay of failed messages" }), "Queued");
  await see(rows(page, "Jobs"), `Application: Shop · Endpoint: ${url}`);
  await api("PATCH", `${app}/endpoint/${id}`, { disabled: true });
  await see(rows(page, "Jobs"), "Because the endpoint was disabled.");
});

test("a count of failures that stops early can be continued", async (t) => {
  const account = await createAccount(server);
  await account.send("rejected", `${url}/404`);
  const page = await openConsole(t, server, account.key, "/deliveries");
  // A real second page takes 10,000 failures, so the only page is served twice.
  const last = await account.api("GET", "/v1/failures");
  const first = { ...last, next_cursor: "next", searched_until: new Date() };
  await page.route("**/v1/failures", (route) => route.fulfill({ json: first }));
  await page.route("**/v1/failures?cursor=next", (route) => route.fulfill({ json: last }));
  await follow(link(page, "Failures"));
  await see(page, "Counted back to");
  await see(rows(page, "Failures"), /^1\+$/);
  await button(page, "Continue counting").click();
  await see(rows(page, "Failures"), /^2$/);
});

test("failures come in pages, the company's own and the largest first, and a continued count lasts", async (t) => {
  const account = await createAccount(server);
  await account.send("rejected", `${url}/404`);
  const page = await openConsole(t, server, account.key, "/deliveries");
  const [own] = (await account.api("GET", "/v1/failures")).data;
  const ofShops = Array.from({ length: 500 }, (_, n) => ({
    ...own, destination: `flow:ep_${n}`, retrying: n,
    customer: { application: { id: `app_${n}`, name: `Shop ${n}` }, endpoint: { id: `ep_${n}`, url } },
  }));
  await page.route("**/v1/failures", (route) => route.fulfill({ json: { data: [...ofShops, own], next_cursor: "next", searched_until: new Date() } }));
  await page.route("**/v1/failures?cursor=next", (route) => route.fulfill({ json: { data: ofShops.slice(0, 1) } }));
  const names = () => rows(page, "Failures").locator("td:first-child").allInnerTexts();
  await follow(link(page, "Failures"));
  assert.equal((await names()).length, 20);
  assert.match((await names()).join(), /^http:[^,]*,Shop 499\s/);
  await button(page, "Continue counting").click();
  await see(page, "1 to 20 of 501.");
  await follow(link(page, "Next page"));
  await see(page, "21 to 40 of 501.");
  assert.match((await names())[0], /^Shop 480\s/);
  assert((await bounds(page.locator("h1"))).bottom > 0, "the next page begins at its top");
});

test("a destination shows its state, and can be paused, resumed and limited", async (t) => {
  const account = await createAccount(server);
  await account.send("delivered", `${url}/orders`);
  await account.send("dead_letter", `${url}/500`, { ...ONCE, flow_key: "billing/eu" });
  const page = await openConsole(t, server, account.key, "/destinations");
  const stored = async () =>
    (await account.api("GET", `/v1/destinations/${encodeURIComponent(url)}?urls=true`)).data[0];
  async function limit(rate) {
    await button(page, `Limit ${url}`).click();
    await field(page, "Attempts per second").fill(rate);
    await button(page, "Save limits").click();
  }
  await see(rows(page, "Destinations").filter({ hasText: "billing/eu" }), /Destination failing since .*HTTP 500/);
  assert.doesNotMatch(await page.locator("main").innerText(), /includes rejections/);
  await button(page, `Pause ${url}`).click();
  await see(page, "No attempt starts until you resume it");
  await limit("2.5");
  await see(page, "At most 2.5 per second");
  assert.equal((await stored()).rate, 2.5);
  await checkPage(page, "console-destinations");

  const id = await account.send("queued", `${url}/orders`);
  await page.goto(`/console/deliveries/${id}`);
  await see(page, "is paused");
  await follow(link(page, url));
  await button(page, `Resume ${url}`).click();
  await see(page, "Healthy");
  await limit("");
  await page.getByText("2.5 per second").first().waitFor({ state: "hidden" });
  await page.goBack();
  await see(page, "The receiver accepted this delivery");
  await page.goForward();
  await button(page, `Pause ${url}/orders`).click();
  await button(page, `Resume ${url}/orders`).waitFor();
  const { paused, rate, urls } = await stored();
  assert.deepEqual([paused, rate, urls.data[0].paused], [false, null, true]);
  await checkPage(page, "console-destination");

  await account.send("delivered", `${url}/news`, { flow_key: "news" });
  await follow(link(page, "Destinations"));
  await follow(link(page, "flow:news"));
  await see(rows(page, "URLs"), `${url}/news`);
  assert.equal(await rows(page, "URLs").getByRole("button").count(), 0, "a flow's URL has no settings");
});

test("failing destinations come first, also from later pages, and updates keep the order", async (t) => {
  const account = await createAccount(server);
  await account.send("delivered", url);
  const page = await openConsole(t, server, account.key, "/deliveries");
  const [healthy] = (await account.api("GET", "/v1/destinations")).data;
  const row = (name, fields) => ({ ...healthy, destination: `flow:${name}`, ...fields });
  const failing = row("z");
  const condition = { kind: "destination_failing", severity: "warning", title: "Failing", subject: { type: "destination", id: "flow:z" } };
  await page.route(/\/v1\/conditions/, (route) => route.fulfill({ json: { data: [condition], kinds: [{ ...condition, total: 1 }] } }));
  let data = [row("a"), row("b", { paused: true }), row("c")];
  await page.route(/\/v1\/destinations/, (route) => route.fulfill({
    json: route.request().url().includes("state=failing") ? { data: [failing] } : { data, next_cursor: "more" },
  }));
  const names = () => rows(page, "Destinations").getByRole("link").allTextContents();
  await follow(link(page, "Destinations"));
  assert.deepEqual(await names(), ["flow:z", "flow:b", "flow:a", "flow:c"]);
  data = [row("a"), row("b"), row("c", { paused: true })];
  await page.clock.runFor(2000);
  await button(page, "Resume flow:c").waitFor();
  assert.deepEqual(await names(), ["flow:z", "flow:b", "flow:a", "flow:c"]);
});

test("destinations come in pages, all failing ones before the others, and none twice", async (t) => {
  const account = await createAccount(server);
  const keys = Array.from({ length: 50 }, (_, n) => (n < 25 ? `down-${n}` : `paused-${n}`));
  await Promise.all(keys.map((key) =>
    (key.startsWith("down") ? account.send("retrying", `${url}/500`, { flow_key: key, retry_delay: "3600000" }) : account.api("POST", `/v1/destinations/flow:${key}/pause`))));
  const page = await openConsole(t, server, account.key, "/destinations?name=flow:");
  const names = () => rows(page, "Destinations").getByRole("link").allTextContents();
  const shown = await names();
  assert.equal(shown.length, 20);
  while (await link(page, "Next page").count() > 0) {
    await follow(link(page, "Next page"));
    shown.push(...await names());
  }
  assert.deepEqual(shown.slice(0, 25).filter((name) => !name.includes("down")), []);
  assert.deepEqual(shown.toSorted(), keys.map((key) => `flow:${key}`).sort());
});

test("the company's failing host comes first, also if a hundred customers have longer queues", async (t) => {
  const account = await createAccount(server);
  await account.send("retrying", `${url}/500`, { retry_delay: "3600000" });
  const page = await openConsole(t, server, account.key, "/deliveries");
  const [own] = (await account.api("GET", "/v1/destinations")).data;
  const data = Array.from({ length: 100 }, (_, n) => ({
    ...own, destination: `flow:ep_${n}`, pending: 500,
    customer: { application: { id: `app_${n}`, name: `Shop ${n}` }, endpoint: { id: `ep_${n}`, url } },
  }));
  await page.route(/\/v1\/destinations\?(?!.*prefix=)/, (route) => route.fulfill({ json: { data } }));
  await follow(link(page, "Destinations"));
  assert.match((await rows(page, "Destinations").locator("td:first-child").allInnerTexts()).join(), /^http:[^,]*,Shop 0\s/);
});

test("a destination that falls behind shows the command that raises its limit", async (t) => {
  const account = await createAccount(server);
  await account.send("delivered", url);
  const page = await openConsole(t, server, account.key, "/deliveries");
  const command = `harepost destinations set ${url} --parallelism 460`;
  const list = await account.api("GET", "/v1/destinations");
  list.data[0].behind = {
    limit: 160, limit_source: "default", arrivals_per_second: 1500, attempts_per_second: 796,
    latency_ms: 201, suggested_parallelism: 460, needs_max_in_flight: true, command,
  };
  await page.route(/\/v1\/destinations/, (route) => route.fulfill({ json: list }));
  await follow(link(page, "Destinations"));
  await see(page, "Its limit on concurrent attempts is too low");
  await follow(link(page, url));
  await see(page, "allows 796 attempts per second");
  await see(page, command);
  await see(page, "a higher --max-in-flight");
});
