// The console does what was confirmed, does it once, and says what has happened.

import assert from "node:assert/strict";
import { test } from "node:test";

import { button, createAccount, field, follow, link, openConsole, replyByPath, rows, see, seeRows, visit } from "./harness/console.js";
import { checkView, faultAt, loseResponse, screenshot, slowDoubleClick, startReceiver, startServer, until } from "./harness/index.js";

const server = await startServer();
const { url } = await startReceiver(replyByPath);
const LATER = { delay_ms: 3_600_000 };
const YEARLY = { cron: "0 0 29 2 *", send: { target: url } };

/** Opens the console for a new account. */
async function open(t, path) {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key, path);
  const list = async (route) => (await account.api("GET", route)).data;
  const confirm = (name) => button(page.getByRole("dialog"), name).click();
  const closed = () => page.getByRole("dialog").waitFor({ state: "detached" });
  return { ...account, page, list, confirm, closed };
}

test("a bulk action affects only what it has counted", async (t) => {
  const { page, api, send, list, confirm } = await open(t, "/jobs");
  /** Makes a delivery before the count and one after it, and expects a job for only the first. */
  async function check(label, route, count, start) {
    const make = route === "/failures"
      ? () => send("rejected", `${url}/410`, { labels: [label] })
      : () => send("queued", url, { labels: [label], ...LATER });
    const counted = await make();
    await visit(page, `${route}?label=${label}`);
    await count();
    await make();
    await screenshot(page, `bulk-${label}`);
    await start();
    const job = await until("the job", async () => (await list("/v1/jobs")).find((j) => j.filter.label === label && j.status === "done"));
    assert.equal(job.done, 1, label);
    return () => api("GET", `/v1/deliveries/${counted}`);
  }
  const ask = (name, text) => () => button(page, name).click().then(() => see(page, text));
  await check("purge", "/failures", ask("Purge", "Purge 1 dead letter?"), () => confirm("Purge"));
  await check("replay", "/failures", ask("Replay", "1 dead letter will be replayed"), () => confirm("Start replay"));
  const canceled = await check("cancel", "/deliveries/change", ask("Cancel these deliveries", "Cancel 1 pending delivery?"), () => confirm("Cancel them"));
  assert.equal((await canceled()).status, "canceled");
  const day = new Date(Date.now() + 3 * 86_400_000).toISOString().slice(0, 10);
  const moved = await check("move", "/deliveries/change", async () => {
    await field(page, "Next attempt").selectOption("At a chosen time");
    await field(page, "Your local time").fill(day);
    await ask("Count first", "1 delivery will be changed")();
  }, () => button(page, "Change 1 delivery").click());
  assert.match((await moved()).next_attempt_at, new RegExp(`^${day}T0[45]:00:00`)); // midnight in New York

  await send("queued", url, { queue: "mail", ...LATER });
  await visit(page, "/queues");
  await button(page, "Delete mail").click();
  await field(page, "Cancel its 1 pending delivery").check();
  await send("queued", url, { queue: "mail", ...LATER });
  await confirm("Delete queue");
  await see(page, "The queue has received deliveries meanwhile");
  await confirm("Keep it");

  await visit(page, "/event-types");
  await button(page, "Import OpenAPI").click();
  await field(page, "Archive the event types that the file lacks").check();
  const buffer = Buffer.from(JSON.stringify({ openapi: "3.1.0", webhooks: { paid: { post: { description: "Paid" } } } }));
  await field(page, "OpenAPI file").setInputFiles({ name: "api.json", mimeType: "application/json", buffer });
  await see(page, "Create 1");
  await api("POST", "/api/v1/event-type", { name: "late", description: "" });
  await confirm("Import");
  await see(page, "Archive 1");
  assert.deepEqual((await list("/api/v1/event-type")).map(({ name }) => name), ["late"]);
});

test("nothing is destroyed without a word", async (t) => {
  const { id } = await createAccount(server, "Initech");
  await server.api("POST", "/v1/operator-tokens", { scope: "read" }, server.adminToken);
  const page = await openConsole(t, server, server.adminToken, "/accounts");
  for (const [name, text] of [["Initech", "applications and inboxes"], ["operator", "All operator tokens"]]) {
    await button(page, `Delete ${name}`).click();
    await see(page.getByRole("dialog"), text);
    await screenshot(page, `delete-${name}`);
    await page.keyboard.press("Escape");
  }

  await visit(page, `/event-types?account_id=${id}`);
  for (const [route, label] of [
    ["/settings/credentials/-/new", "Name"], ["/inboxes/-/new", "Name"], ["/settings/signature-format/edit", "Format"], ["/schedules/-/new", "ID"],
  ]) {
    await visit(page, `${route}?account_id=${id}`);
    await (label === "Format" ? field(page, label).selectOption("github") : field(page, label).fill("edited"));
    await link(page, "Queues").click();
    await screenshot(page, "discard-edits");
    await button(page, "Keep editing").click();
    await field(page, "Account").selectOption("");
    await button(page, "Keep editing").click();
    await until("the account's menu", async () => await field(page, "Account").inputValue() === id);
    await page.evaluate(() => history.back());
    await button(page, "Discard").click();
    await page.getByRole("heading", { name: "Event types", exact: true }).waitFor();
  }
});

test("creating an event type restores an archived one of that name, which keeps what was not entered", async (t) => {
  const { page, api, confirm } = await open(t, "/event-types");
  const old = { description: "Old", groupName: "Orders", featureFlags: ["beta"], schemas: { 1: { type: "string" }, 2: { type: "object" } } };
  await api("POST", "/api/v1/event-type", { name: "paid", archived: true, ...old });
  await button(page, "Create event type").first().click();
  await field(page, "Name").fill("paid");
  await field(page, "Group").fill("Payments");
  await field(page, "Schema, version 1").fill('{"type": "array"}');
  await confirm("Create");
  await see(page, "replaces the group and version 1 of the schema.");
  await checkView(page, "event-type-restore");
  await confirm("Choose another name");
  await faultAt(page, "Name", "An archived event type has this name");
  assert.equal((await api("GET", "/api/v1/event-type/paid")).archived, true);

  await field(page, "Feature flags").fill("a/b");
  await confirm("Create");
  await confirm("Restore");
  await faultAt(page, "Feature flags", /^It must be/);
  await field(page, "Feature flags").fill("");
  await confirm("Create");
  await confirm("Restore");
  await page.waitForURL(/event-types\/paid/);
  const { archived, description, groupName, featureFlags, schemas } = await api("GET", "/api/v1/event-type/paid");
  assert.deepEqual({ archived, description, groupName, featureFlags, schemas },
    { ...old, archived: false, groupName: "Payments", schemas: { 1: { type: "array" }, 2: { type: "object" } } });
});

test("a move to a time in the past sends now, after the server's warning", async (t) => {
  const { page, api, send } = await open(t, "/deliveries/change");
  const id = await send("queued", url, LATER);
  await field(page, "Next attempt").selectOption("At a chosen time");
  await field(page, "Your local time").fill("2020-01-01");
  await button(page, "Count first").click();
  await see(page, /The server warns: .*not due yet/);
  await screenshot(page, "bulk-past");
  await button(page, "Change 1 delivery").click();
  await until("the delivery", async () => (await api("GET", `/v1/deliveries/${id}`)).status === "delivered");
});

test("a longest delay below the first delay is saved, and shortens it", async (t) => {
  const { page, confirm } = await open(t, "/settings");
  await button(page, "Change policy").click();
  await field(page, "First delay (s)").fill("30");
  await field(page, "Longest delay (s)").fill("5");
  await confirm("Save");
  await see(page, "The longest delay shortens it.");
});

test("a form keeps what another user has saved in other fields", async (t) => {
  const { page, api, confirm, closed } = await open(t, "/jobs");
  await api("PUT", "/v1/schedules/sync", { ...YEARLY, send: { target: url, headers: { "X-A": "1", "X-Gone": "1" }, body: "old" } });
  await visit(page, "/schedules/sync/edit");
  await api("PATCH", "/v1/schedules/sync", { send_change: { target: `${url}/theirs`, headers: { "X-B": "2" }, delivery: { max_attempts: 3 } } });
  await api("PATCH", "/v1/schedules/sync", { timezone: "Europe/Berlin" });
  await page.locator("input[name=cron]").fill("0 5 29 2 *");
  await field(page, "Body").fill("mine");
  await field(page, "Headers").fill("X-A: mine");
  await field(page, "Timeout (s)").fill("20");
  await button(page, "Save").click();
  await see(page, "The schedule is saved");
  const { target, body, headers, delivery } = (await api("GET", "/v1/schedules/sync?include=payload")).send;
  assert.deepEqual([target, body, delivery.max_attempts, delivery.timeout_ms], [`${url}/theirs`, "mine", 3, 20_000]);
  assert.deepEqual([headers["X-A"], headers["X-B"], headers["X-Gone"]], ["mine", "2", undefined]);
  const { cron, timezone } = await api("GET", "/v1/schedules/sync");
  assert.deepEqual([cron, timezone], ["0 5 29 2 *", "Europe/Berlin"]);

  await api("POST", "/v1/queues", { name: "mail" });
  await visit(page, "/queues");
  await button(page, "Change mail").click();
  await api("PATCH", "/v1/queues/mail", { parallelism: 7 });
  await confirm("Save");
  await closed();
  assert.equal((await api("GET", "/v1/queues/mail")).parallelism, 7);
});

test("a double click or a held Enter acts once", async (t) => {
  const { page, api } = await open(t, "/jobs");
  await api("PUT", "/v1/schedules/sync", YEARLY);
  await visit(page, "/schedules/sync");
  const posts = [];
  page.on("request", (request) => request.method() === "POST" && posts.push(request.url().split("/").at(-1)));
  const idle = (text) => () => see(page, text).then(() => page.locator("button[aria-busy]").waitFor({ state: "detached" }));
  await slowDoubleClick(button(page, "Run now"), idle("A run is queued"));
  await slowDoubleClick(button(page, "Pause"), idle("No planned run is made"));
  await button(page, "Resume").focus();
  await page.keyboard.down("Enter");
  await idle("The next run is")();
  await page.keyboard.down("Enter");
  await page.keyboard.up("Enter");
  await follow(link(page, "All schedules"));
  assert.deepEqual(posts, ["run", "pause", "resume"]);
});

test("a request whose response was lost is repeated without a second effect", async (t) => {
  const { page, api, list } = await open(t, "/jobs");
  /** Presses a button twice, because its first response is lost. */
  async function pressTwice(name, route, on = page) {
    const control = button(on, name).last();
    await loseResponse(on, new RegExp(`/v1${route}(\\?|$)`));
    await control.click();
    await see(on, "The request may have arrived");
    const [response] = await Promise.all([on.waitForResponse((r) => r.request().method() === "POST"), control.click()]);
    assert(response.ok(), `${route}: ${await response.text()}`);
    return response.json();
  }
  await visit(page, "/schedules/-/new");
  await field(page, "Cron expression").fill(YEARLY.cron);
  await field(page, "Target URL").fill(url);
  const schedule = await pressTwice("Create", "/schedules");
  await pressTwice("Run now", "/schedules/.*/run");
  assert.equal((await list("/v1/schedules")).length, 1);
  assert.equal((await list("/v1/deliveries")).length, 1);
  await page.locator("button[aria-busy]").waitFor({ state: "detached" });
  await button(page, "Run now").click(); // after a success, the same request is a new one
  await until("a second run", async () => (await api("GET", `/v1/schedules/${schedule.id}`)).recent_runs.length === 2);

  for (const [view, opener, route] of [
    ["/apps", "Create application", "/app"], ["/event-types", "Create event type", "/event-type"], ["/inboxes/-/new", null, "/inbox"],
  ]) {
    await visit(page, view);
    await (opener ? button(page, opener).first().click() : field(page, "Provider").selectOption("stripe"));
    await field(page, "Name").fill(route.slice(1));
    await pressTwice(opener ? "Create" : "Add inbox", `/fan-out${route}`);
    await page.waitForURL(({ pathname }) => pathname !== `/console${view}`);
    assert.equal((await list(`/api/v1${route}`)).length, 1, route);
  }

  await visit(page, "/settings");
  await button(page, "Create key").click();
  await field(page, "Expires").selectOption("In 30 days");
  await pressTwice("Create", "/keys");
  assert.equal((await list("/v1/keys")).length, 2);
  await button(page, "Close").click();
  await seeRows(page, "API keys", 2);
  await button(page, "Rotate secret").click();
  await pressTwice("Rotate", "/signing-secret/rotate");
  assert.equal((await list("/v1/audit?action=signing_secret.rotated")).length, 1);

  await button(page, "Close").click();
  await visit(page, "/apps");
  await button(page, "Create application").click();
  await field(page, "Name").fill("First");
  await loseResponse(page, /fan-out\/app$/);
  await button(page, "Create").click();
  await see(page, "The request may have arrived");
  await field(page, "Name").fill("Second"); // other values are another request
  await button(page, "Create").click();
  await see(page.locator(".customer-bar"), "Second");

  const operator = await openConsole(t, server, server.adminToken, "/accounts");
  for (const [opener, route] of [["Create account", "/accounts"], ["Create token", "/operator-tokens"]]) {
    await button(operator, opener).click();
    await field(operator, "Name").fill("Once");
    await pressTwice("Create", route, operator);
    await button(operator, "Close").click();
    const { data } = await server.api("GET", `/v1${route}`, undefined, server.adminToken);
    assert.equal(data.filter(({ name }) => name === "Once").length, 1, route);
  }
});

test("a replay says how many deliveries have arrived, and is green only if all have", async (t) => {
  const { page, send, list, confirm } = await open(t, "/jobs");
  const receiver = await startReceiver(() => ({ status: 410 }));
  for (let i = 0; i < 2; i++) await send("rejected", receiver.url);
  await visit(page, "/failures");
  const job = rows(page, "Jobs").first();
  for (const [status, tone, text] of [[410, "bad", "0 of 2 delivered, 2 failed"], [200, "good", "2 of 2 delivered"]]) {
    receiver.respond = () => ({ status });
    await page.clock.runFor(4000);
    await button(page, "Replay").click();
    await see(page, "2 dead letters will be replayed");
    await confirm("Start replay");
    await see(job, text);
    await job.locator(`.badge.${tone}`).waitFor();
    await screenshot(page, `replay-${tone}`);
  }

  await send("retrying", `${url}/503`, { delivery: { base_delay_ms: 60_000, jitter: "none" } });
  await page.clock.runFor(4000);
  await button(page, "Retry now").click();
  await until("the attempt", async () => (await list("/v1/jobs"))[0].attempts?.failed === 1);
  await see(page.locator(".toasts .bad"), "0 of 1 delivered");
});

test("a replay links to its deliveries that have failed, and to those that wait", async (t) => {
  const { page, api, send } = await open(t, "/jobs");
  const receiver = await startReceiver(() => ({ status: 410 }));
  for (const path of ["/repaired", "/broken", "/slow"]) await send("rejected", receiver.url + path);
  await send("rejected", `${url}/410`); // of another receiver
  receiver.respond = ({ path }) => ({ "/repaired": {}, "/broken": { status: 410 } })[path] ?? new Promise(() => {});
  await api("POST", "/v1/dead-letters/replay", { filter: { destination: receiver.url } });
  for (const [name, target] of [["1 waiting for its attempt", "/slow"], ["1 failed", "/broken"]]) {
    await visit(page, "/jobs");
    await see(rows(page, "Jobs"), "1 of 3 delivered, 1 failed, 1 waiting for its attempt");
    await screenshot(page, "replay-waiting");
    await follow(link(page, name));
    await see(rows(page, "Deliveries"), target);
    assert.equal(await rows(page, "Deliveries").filter({ hasText: "/410" }).count(), 0);
  }
});

test("the retry policy is changed, and a number of attempts that was not named stays so", async (t) => {
  const { page, api, confirm } = await open(t, "/settings");
  const stored = () => api("GET", "/v1/default-policy");
  await button(page, "Change policy").click();
  await api("PATCH", "/v1/default-policy", { backoff: "fixed" }); // another user
  await field(page, "First delay (s)").fill("2.5");
  await field(page, "Also retried").fill("404, soon");
  await confirm("Save");
  await faultAt(page, "Also retried", /^"soon" is not a status/);
  await field(page, "Also retried").fill("404, 409, 503");
  await checkView(page, "policy-dialog");
  await confirm("Save");
  await see(page, "The retry policy is saved");
  const { attempts_source, timeout_source, base_delay_ms, backoff, retry_on } = await stored();
  assert.deepEqual([attempts_source, timeout_source, base_delay_ms, backoff, retry_on], ["server", "server", 2500, "fixed", [404, 409]]);

  await button(page, "Change policy").click();
  await field(page, "Attempts").fill("25");
  await field(page, "Also retried").fill("");
  await confirm("Save");
  await until("the named number", async () => (await stored()).attempts_source === "account");
  assert.deepEqual((await stored()).retry_on, []);

  await api("PATCH", "/v1/default-policy", { timeout_ms: 10_000 });
  await page.reload();
  await button(page, "Change policy").click();
  await field(page, "Timeout (s)").fill("");
  await confirm("Save");
  await see(page, "A 2xx may then stream for up to 15 minutes");
  await until("the server's timeout", async () => (await stored()).timeout_ms === 30_000);
  assert.equal((await stored()).attempts_source, "account");
  await button(page, "Use the server's default").click();
  await confirm("Use the default");
  await see(page, "Sends use the server's default");
  await screenshot(page, "settings");
});

test("a pending send shows its attempts left, and a number in its form makes them exact", async (t) => {
  const { page, api, confirm } = await open(t, "/deliveries");
  const { queue_id: id } = await api("POST", "/v1/send", { target: "http://127.0.0.1:19999/later", delay_ms: 3_600_000 });
  await visit(page, `/deliveries/${id}`);
  await see(page, "5 to 25, depending on how they fail");
  await button(page, "Change").click();
  await field(page, "Attempts allowed").fill("25");
  await confirm("Save");
  await see(page, "The delivery is changed");
  assert.deepEqual((await api("GET", `/v1/deliveries/${id}`)).attempts_left, { min: 25, max: 25 });
});

test("older jobs, a send by a part of its URL, and a destination by its port are found", async (t) => {
  const { page, api, send } = await open(t, "/jobs");
  const ids = [];
  for (let i = 10; i < 32; i++) ids.push((await api("POST", "/v1/deliveries/cancel", { filter: { label: `batch-${i}` } })).job_id);
  await visit(page, "/failures");
  await follow(link(page, "Show all jobs"));
  await seeRows(page, "Jobs", 20);
  await follow(link(page, "Older"));
  await seeRows(page, "Jobs", 2);
  await checkView(page, "jobs");
  await field(page, "ID, kind, destination or label").fill("Batch-13");
  await follow(button(page, "Filter"));
  await seeRows(page, "Jobs", 1);
  await visit(page, `/search?q=${ids[0]}`);
  await see(rows(page, "Jobs"), "batch-10");

  await send("delivered", `${url}/orders/137/paid`);
  await visit(page, "/search?q=/orders/137");
  await see(rows(page, "Deliveries"), "/orders/137/paid");
  await visit(page, `/destinations?name=${new URL(url).host}`);
  await seeRows(page, "Destinations", 1);
});

test("the jobs are narrowed to one customer, however a job names it", async (t) => {
  const { page, api } = await open(t, "/jobs");
  for (const [name, uid] of [["Corner Shop", "shop"], ["First Bank", "bank"]]) {
    await api("POST", "/api/v1/app", { name, uid });
    const { id, createdAt } = await api("POST", `/api/v1/app/${uid}/endpoint`, { url });
    await api("POST", `/api/v1/app/${uid}/endpoint/${id}/recover`, { since: createdAt });
    for (const filter of [{ app: uid }, { app: uid, endpoint: id }, { destination: `flow:${id}` }]) await api("POST", "/v1/deliveries/cancel", { filter });
  }
  await field(page, "Application").fill("corner");
  await button(page, "Filter").click();
  await page.waitForURL(/app=shop/);
  await seeRows(page, "Jobs", 4);
  assert.equal(await rows(page, "Jobs").filter({ hasText: "Application: Corner Shop" }).count(), 3);
  await checkView(page, "jobs-of-customer");

  await visit(page, "/apps/bank/details");
  await screenshot(page, "customer-jobs");
  await follow(link(page, "Show jobs"));
  await seeRows(page, "Jobs", 4);
  await see(rows(page, "Jobs"), "First Bank");
  await visit(page, "/jobs?app=nobody");
  await see(page, "No job matches");
});

test("the panel covers no control of its list, and the first click on one counts", async (t) => {
  const { page, sendMany } = await open(t, "/jobs");
  await sendMany(51, { target: url, labels: ["eu"], ...LATER });
  await page.setViewportSize({ width: 1280, height: 800 });
  for (const [name, address] of [["Older", /cursor=/], ["Clear", /deliveries$/], ["Change or cancel in bulk", /change\?label=eu/]]) {
    await visit(page, "/deliveries?label=eu");
    await link(page, url).first().click();
    await page.locator(".panel h1").waitFor();
    if (name === "Clear") await screenshot(page, "panel");
    await link(page, name).click();
    await page.waitForURL(address);
  }
});

test("a key without a name is called the same in the settings and in the audit trail", async (t) => {
  const { page, api } = await open(t, "/jobs");
  const key = await api("POST", "/v1/keys", {});
  await server.api("POST", "/v1/queues", { name: "mail" }, key.api_key);
  const name = `API key ${key.id.slice(-6)}`;
  await visit(page, "/settings");
  await see(rows(page, "API keys"), name);
  await visit(page, "/audit");
  await see(page.locator("[data-label='Changed by']"), name);
  await see(page.locator("[data-label=Object]"), name);
});

test("a refused value is explained at its field, without the API's name", async (t) => {
  const { page, send, confirm } = await open(t, "/settings");
  await button(page, "Create key").click();
  await field(page, "Name").fill("bell\u0007");
  await confirm("Create");
  await faultAt(page, "Name", /^It must have 1 to 128/);
  await confirm("Cancel");

  await visit(page, `/deliveries/${await send("queued", url, LATER)}`);
  await button(page, "Move").click();
  await field(page, "Next attempt").fill("2999-01-01");
  await confirm("Move");
  await faultAt(page, "Next attempt", /^It is further ahead than 365 days/);
  await checkView(page, "refused-time");
  await confirm("Cancel");

  await visit(page, "/deliveries/change");
  await field(page, "Old URL begins with").fill(url);
  await field(page, "New URL begins with").fill("nowhere");
  await button(page, "Count first").click();
  await faultAt(page, "New URL begins with", /^It does not begin with https/);

  await visit(page, "/deliveries?response_status=abc");
  await see(page, /^Response status is "abc"; it must be/);
});

test("an error names the object that is missing, for both APIs", async (t) => {
  const { page, api, confirm } = await open(t, "/event-types/gone");
  await see(page, "This event type does not exist. It may have been deleted.");
  await api("POST", "/v1/queues", { name: "mail" });
  await visit(page, "/queues");
  await button(page, "Delete mail").click();
  await api("DELETE", "/v1/queues/mail");
  await confirm("Delete queue");
  await see(page, "This queue does not exist. It may have been deleted.");
});
