// Takes every kind of condition through the views. Most are hard to provoke, so the list is intercepted.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { bounds, button, clipboard, follow, link, openConsole, rows, see, unfold } from "./harness/console.js";
import { checkView, MARKUP, until } from "./harness/index.js";
import { newCustomer, startPortalServer } from "./portal-fixture.js";

const source = readFileSync(new URL("../../../../engine/condition/kinds.go", import.meta.url), "utf8");
const kinds = [...source.matchAll(/declare\(Kind\{"(\w+)", (\w+), (\w+), \w+, "(\w+)", "([^"]+)",\s+"([^"]+)"/g)]
  .map(([, kind, severity, audience, check, title, text]) => ({ kind, severity: severity.toLowerCase(), audience, check, title, text }));
assert.equal(kinds.length, source.match(/= declare\(/g).length, "the test cannot read some kinds of kinds.go");

const server = await startPortalServer();
const customer = await newCustomer(server);
const endpoint = await customer.addEndpoint();
await customer.send();

const account = { id: server.accountId, name: "dev" };
const application = { id: customer.id, uid: null, name: "Corner Shop" };
const ofEndpoint = { type: "endpoint", id: endpoint.id, account, application };

/** The subject of each group of kinds, and the page that it leads to. The others are the server's. */
const subjects = {
  account: [{ type: "account", id: account.id, account }, "/accounts"],
  dead_letters: [{ type: "account", id: account.id, account }, "/failures"],
  destination: [{ type: "destination", id: "https://example.com:443/a", account }, "/destinations/detail"],
  order: [{ type: "delivery", id: "dlv_1", account }, "/deliveries/dlv_1"],
  queue: [{ type: "queue", id: "imports", account }, "/queues"],
  job: [{ type: "job", id: "job_1", account }, "/failures"],
  schedule: [{ type: "schedule", id: "daily", account }, "/schedules/daily"],
  inbox: [{ type: "inbox", id: "app_1", account, application: { id: "app_1", uid: "gh", name: "gh" } }, "/inboxes/app_1"],
  source: [{ type: "source", id: "outbox", account }, "/sources/outbox"],
};

function conditionOf({ kind, severity, audience, check, title, text }, n = 0) {
  const subject = audience === "Customer" ? ofEndpoint : subjects[check]?.[0] ?? { type: "server", id: null };
  return {
    id: `cond_${kind}${n}`, kind, severity, title, subject: { node: null, account: null, application: null, ...subject },
    since: "2026-01-05T19:02:00Z", count: 1, cause: `The cause of ${kind} ${n} is ${MARKUP}.`, next_step: { text, command: `harepost mend ${kind}` },
  };
}

/** Intercepts a page's lists, and returns a function that sets their conditions, which have one kind. */
async function intercept(page) {
  let json = { data: [], kinds: [] };
  await page.route(/\/conditions\?/, (route) => route.fulfill({ json }));
  return (data, total = data.length) => (json = { data, kinds: data.slice(0, 1).map((first) => ({ ...first, total })) });
}

/** Loads the current view again. */
async function reload(page) {
  await page.evaluate(async () => {
    const { reload } = await import(new URL("../shared/router.js", document.querySelector("script[type=module]").src));
    await reload();
  });
  return page.locator("main").innerText();
}

async function assertShown(page, { kind, severity, title, cause, next_step: step }) {
  const text = await (await unfold(page.locator(".condition"))).innerText();
  for (const part of [title, "since Jan 5", severity[0].toUpperCase() + severity.slice(1), cause, step.text, step.command]) {
    assert(text.includes(part), `${kind}: no “${part}” in:\n${text}`);
  }
}

test("the overview shows every kind, with a link to its subject, until it is cleared", async (t) => {
  const page = await openConsole(t, server, server.adminToken);
  const set = await intercept(page);
  for (const kind of [...kinds, { kind: "of_a_later_release", severity: "fatal", title: "New", text: "Wait." }]) {
    const condition = conditionOf(kind);
    if (!kind.check) Object.assign(condition, { severity: "warning", subject: { ...condition.subject, type: "moon", id: "m" } });
    set([condition]);
    const text = await reload(page);
    assert(!text.includes(kind.text), `${kind.kind}: the advice is folded at first`);
    await assertShown(page, condition);
    assert.doesNotMatch(text, /Nothing is wrong/, kind.kind);
    assert.equal(await page.getByRole("alert").count(), kind.severity === "notice" ? 0 : 1, kind.kind);
    const route = kind.audience === "Customer" ? `/apps/${customer.id}/endpoints/${endpoint.id}` : subjects[kind.check]?.[1];
    if (route) assert(await page.locator(`.condition a[href^="/console${route}?"][href*="${account.id}"]`).count() > 0, kind.kind);
    set([]);
    assert.match(await reload(page), /Nothing is wrong/, kind.kind);
  }
});

test("late deliveries lead to their limit, and offer a retry only if they fail", async (t) => {
  const page = await openConsole(t, server, server.key);
  const set = await intercept(page);
  const late = conditionOf(kinds.find(({ kind }) => kind === "deliveries_overdue"));
  for (const [command, target] of [
    ["queues set --parallelism 4 jobs --account-id acc_1", /\/queues\?.*name=jobs/],
    ["destinations set --rate 4 https://example.com:443", /\/destinations\/detail\?/],
    ["deliveries list --status retrying --until 5m --destination https://example.com:443"],
  ]) {
    set([{ ...late, next_step: { text: "Act.", command: `harepost ${command}` } }]);
    await reload(page);
    const box = await unfold(page.locator(".condition"));
    assert.equal(await box.getByRole("button", { name: "Retry now" }).count(), target ? 0 : 1, command);
    if (target) assert.match(await box.getByRole("link", { name: "Raise the limit" }).getAttribute("href"), target);
  }
});

for (const [name, open, inFull] of [
  ["list of customers", (t) => openConsole(t, server, server.key, "/apps")],
  ["list of destinations", (t) => openConsole(t, server, server.key, "/destinations")],
  ["page of a customer", (t) => openConsole(t, server, server.key, `/apps/${customer.id}`)],
  ["page of an endpoint", (t) => openConsole(t, server, server.key, `/apps/${customer.id}/endpoints/${endpoint.id}`), true],
  ["portal's list", (t) => customer.open(t)],
  ["portal's page of an endpoint", (t) => customer.open(t, `/endpoints/${endpoint.id}`), true],
]) {
  test(`the ${name} shows every kind of a customer until it is cleared, and says if it cannot tell`, async (t) => {
    await customer.send(); // a destination is healthy for a minute
    const page = await open(t);
    const set = await intercept(page);
    const fine = /Healthy|Corner Shop\s+None/;
    for (const kind of kinds.filter(({ audience }) => audience === "Customer")) {
      const condition = conditionOf(kind);
      set([condition]);
      const text = await reload(page);
      if (inFull) await assertShown(page, condition);
      else await see(page.locator("tbody"), kind.title);
      assert.doesNotMatch(text, fine, kind.kind);
      set([]);
      assert.match(await reload(page), fine, kind.kind);
      assert.equal(await page.locator(".condition").count(), 0, kind.kind);
    }
    await page.route(/\/conditions\?/, (route) => route.fulfill({ status: 404 }));
    const text = await reload(page);
    assert.match(text, /Cannot tell whether anything is wrong/);
    assert.doesNotMatch(text, fine);
  });
}

test("the overview folds many conditions of a kind, and copies a command", async (t) => {
  const page = await openConsole(t, server, server.key);
  const set = await intercept(page);
  const kind = kinds.find(({ kind }) => kind === "endpoint_failing");
  set(Array.from({ length: 5 }, (_, n) => conditionOf(kind, n)), 137);
  assert.doesNotMatch(await reload(page), /endpoint_failing 0/);
  await page.getByText("137 in all").click();
  await page.getByText("endpoint_failing 4").click();
  await see(page, "Only the newest 5 are listed");
  await button(page, "Copy the command harepost mend endpoint_failing").first().click();
  await until("the command", async () => await clipboard(page) === "harepost mend endpoint_failing");
  await checkView(page, "conditions-folded");

  // The list is cut off, so an endpoint that it does not name may be failing too.
  set([{ ...conditionOf(kind), subject: { ...ofEndpoint, id: "ep_other" } }], 137);
  await follow(link(page.locator(".condition").last(), "Corner Shop"));
  await see(rows(page, "Endpoints"), "Enabled");
});

test("the overview sums up customers' trouble, below the company's own", async (t) => {
  const page = await openConsole(t, server, server.key);
  const kind = kinds.find(({ kind }) => kind === "endpoint_failing");
  const ofCustomers = Array.from({ length: 50 }, (_, n) => ({ ...conditionOf(kind, n), severity: "notice", owner: "customer" }));
  let json = { data: ofCustomers, kinds: [{ ...ofCustomers[0], total: 50, customers: 50 }] };
  await page.route(/\/conditions\?/, (route) => route.fulfill({ json }));
  assert.match(await reload(page), /Nothing is wrong on your side\s+Customers\s+50 failing endpoints/);
  assert.equal(await page.locator(".condition:visible").count(), 0);
  assert.equal(await page.getByRole("alert").count(), 0);
  await checkView(page, "overview-customers");

  const own = { ...conditionOf(kind, 99), owner: "company" };
  json = { data: [own, ...ofCustomers], kinds: [{ ...own, total: 51, customers: 50 }] };
  assert.match(await reload(page), /Needs attention[^]*endpoint_failing 99[^]*50 failing endpoints/);
  await page.getByText("50 failing endpoints").click();
  await see(page, "endpoint_failing 49");
});

test("on a bad day the verdict, the figures and the chart fit one screen, and a phone shows figures", async (t) => {
  const page = await openConsole(t, server, server.adminToken, "/?period=week");
  const data = kinds.map((kind) => ({ ...conditionOf(kind), owner: kind.audience === "Customer" ? "customer" : "company" }));
  const json = { data, kinds: data.map((first) => ({ ...first, total: 1, customers: Number(first.owner === "customer") })) };
  await page.route(/\/conditions\?/, (route) => route.fulfill({ json }));
  await page.setViewportSize({ width: 1440, height: 900 });
  assert.match(await reload(page), /Needs attention[^]*\d+ more/);
  const chart = await bounds(page.getByRole("img", { name: /^Deliveries per/ }));
  assert(chart.bottom <= 900, `the chart ends at ${chart.bottom}`);
  await page.setViewportSize({ width: 360, height: 740 });
  await reload(page);
  const figure = await bounds(page.locator(".figures > div").first());
  assert(figure.bottom <= 740, `the first figure ends at ${figure.bottom}`);
});

test("the overview never keeps “Nothing is wrong” when it cannot read the list", async (t) => {
  const page = await openConsole(t, server, server.key);
  await see(page, "Nothing is wrong");
  await page.route(/\/v1\/(conditions|stats)/, (route) => route.fulfill({ status: 409, json: { error: "upgrade node n2" } }));
  await page.clock.runFor(5000);
  await see(page, "Cannot tell whether anything is wrong. Upgrade node n2");
  assert.doesNotMatch(await page.locator("main").innerText(), /Nothing is wrong/);
});
