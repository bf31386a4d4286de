// Steps that the tests of the console share.

import { openPage } from "./browser.js";
import { until } from "./wait.js";

export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const link = (scope, name) => scope.getByRole("link", { name, exact: true });
export const field = (scope, name) => scope.getByLabel(name, { exact: true });
export const rows = (page, name) => page.getByRole("table", { name }).locator("tbody tr");
export const clipboard = (page) => page.evaluate(() => navigator.clipboard.readText());

/** Waits until text is visible. */
export function see(scope, text) {
  return scope.getByText(text).filter({ visible: true }).first().waitFor();
}

/** Waits until the named table has exactly count rows. */
export function seeRows(page, name, count) {
  return until(`${count} rows in ${name}`, async () => (await rows(page, name).count()) === count);
}

/** Waits until a view that is loading has appeared. */
export function loaded(page) {
  return page.locator("main:not([aria-busy]) h1").waitFor();
}

/** Clicks a link or button that loads a view, and waits for the view. */
export async function follow(locator) {
  await locator.click();
  await loaded(locator.page());
}

/** Opens a route of the console without loading the page again, and waits for its view. */
export async function visit(page, route) {
  await page.evaluate((url) => {
    history.pushState(null, "", url);
    dispatchEvent(new PopStateEvent("popstate"));
  }, `/console${route}`);
  await loaded(page);
}

/** Unfolds the filters that a list does not show at first. */
export const moreFilters = (page) => page.getByText("More filters").click();

/** Opens the line of a condition and the lines around it, and returns the condition. */
export async function unfold(condition) {
  await condition.evaluate((element) => {
    for (let around = element; around; around = around.parentElement) if (around.localName === "details") around.open = true;
  });
  return condition;
}

/** Returns the position of an element in the window. */
export const bounds = (locator) => locator.evaluate((element) => element.getBoundingClientRect().toJSON());

/** Fills in and submits the sign-in form. */
export async function signIn(page, key) {
  await field(page, "API key or admin token").fill(key);
  await page.keyboard.press("Enter");
}

/** Opens a path of the console in a new page, and signs in. */
export async function openConsole(t, server, key, path = "/") {
  const page = await openPage(t, server);
  await page.clock.install();
  await page.goto(`/console${path}`);
  await signIn(page, key);
  await button(page, "Sign out").waitFor();
  await loaded(page);
  return page;
}

/** @type {WeakMap<object, string[]>} the names that tests have asked of each server */
const askedNames = new WeakMap();

/** Creates an account, so that a test sees only its own data. A name that is in use gets a number. */
export async function createAccount(server, name = "Acme Shop") {
  const asked = askedNames.getOrInsert(server, []);
  const uses = asked.filter((other) => other === name).length;
  asked.push(name);
  const created = await server.api("POST", "/v1/accounts", { name: uses ? `${name} ${uses + 1}` : name }, server.adminToken);
  const api = (method, path, body) => server.api(method, path, body, created.api_key);

  /** Sends a webhook, waits until it has the status, and returns its id. */
  async function send(status, target, fields) {
    const body = { type: "invoice.paid", invoice: "in_1042", amount: 4900 };
    const { queue_id: id } = await api("POST", "/v1/send", { target, body, ...fields });
    await until(status, async () => (await api("GET", `/v1/deliveries/${id}`)).status === status);
    return id;
  }

  const sendMany = (count, fields) => api("POST", "/v1/send/batch", Array(count).fill(fields));
  return { id: created.account_id, key: created.api_key, api, send, sendMany };
}

/** A receiver's reply with the status that ends the path, as in /orders/503, or else 200. */
export function replyByPath({ path }) {
  return {
    status: Number(path.match(/\/(\d{3})$/)?.[1] ?? 200),
    headers: { "Content-Type": "application/json", "X-Request-Id": "req_8f2a41" },
    body: '{"error":"the database is read-only"}',
  };
}
