import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, clipboard, createAccount, field, follow, link, openConsole, replyByPath, rows, see,
  seeRows, signIn,
} from "./harness/console.js";
import { checkPage, checkView, openPage, screenshot, startReceiver, startServer } from "./harness/index.js";
import { txtRecords } from "./harness/nameserver.js";

const server = await startServer();
const { url } = await startReceiver(replyByPath);
const admin = (method, path) => server.api(method, path, undefined, server.adminToken);

/** Returns the key or secret in the named dialog, and closes it. */
async function takeSecret(page, name) {
  const secret = await page.getByRole("dialog", { name }).locator("code").textContent();
  await button(page, "Close").click();
  return secret;
}

test("signing in refuses a wrong key and keeps the right one from scripts", async (t) => {
  const account = await createAccount(server);
  const page = await openPage(t, server);
  await page.goto("/console");
  await signIn(page, "wrong");
  await see(page.getByRole("alert"), "not an API key");
  await checkPage(page, "console-sign-in");
  await signIn(page, account.key);
  await see(page.getByRole("banner"), "Acme Shop");
  assert.equal(await link(page, "Accounts").count(), 0);
  const stored = () => [document.cookie, localStorage.length, sessionStorage.length];
  assert.deepEqual(await page.evaluate(stored), ["", 0, 0]);
  await page.reload();
  await button(page, "Sign out").click();
  await button(page, "Sign in").waitFor();
  assert.deepEqual(await page.context().cookies(), []);
});

test("a change of account in one tab reaches the other tabs", async (t) => {
  const page = await openConsole(t, server, (await createAccount(server)).key, "/settings");
  const other = await page.context().newPage();
  await other.goto("/console");
  await button(other, "Sign out").click();
  await button(page, "Sign in").waitFor();
  await signIn(other, (await createAccount(server, "Initech")).key);
  await see(page, "retry policy of Initech");
});

test("a change of account removes the old view before the new one loads", async (t) => {
  const [from, to] = [await createAccount(server), await createAccount(server, "Hooli")];
  const page = await openConsole(t, server, server.adminToken, `/settings?account_id=${from.id}`);
  let release;
  const released = new Promise((resolve) => (release = resolve));
  await page.route(/\/v1\/keys/, (route) => released.then(() => route.continue()));
  assert.equal(await button(page, "Rotate secret").count(), 1);
  await field(page, "Account").selectOption(to.id);
  assert.equal(await button(page, "Rotate secret").count(), 0);
  release();
  await see(page, "retry policy of Hooli");
});

test("views explain that they are empty, or that the server cannot be reached", async (t) => {
  const page = await openConsole(t, server, (await createAccount(server)).key, "/nowhere");
  await see(page, "Page not found");
  await page.goto(`/console/deliveries/hr_${"0".repeat(26)}`);
  await see(page, "This account has no such delivery");
  for (const [name, text] of [
    ["Overview", "Nothing was recorded"],
    ["Failures", "No failures"],
    ["Destinations", "No active destinations"],
  ]) {
    await follow(link(page, name));
    await see(page, text);
    await checkView(page, `console-${name.toLowerCase()}-empty`);
  }
  await page.context().setOffline(true);
  await page.clock.runFor(2000);
  await see(page, "This view may be out of date");
  await follow(link(page, "Settings"));
  await see(page.getByRole("alert"), "The server cannot be reached");
  await checkView(page, "console-unreachable");
  await page.context().setOffline(false);
  await button(page, "Try again").click();
  await see(page, "No domains yet");
});

test("the overview counts the deliveries of the chosen account", async (t) => {
  const account = await createAccount(server, "Counted");
  for (let i = 0; i < 3; i++) await account.send("delivered", url);
  await account.send("rejected", `${url}/404`);
  await account.sendMany(2, { target: url, delay_ms: 3_600_000 });
  await server.api("POST", "/v1/send", { target: url });
  const page = await openConsole(t, server, server.adminToken);
  await see(page, /^Accepted7\D/);
  await field(page, "Account").selectOption({ label: "Counted" });
  await see(page, /^Accepted6\D.*Delivered3\D.*Failed1\D.*Pending2\D/);
  await see(page, /Free space\d/);
  await checkPage(page, "console-overview");
  assert.equal(await link(page, "Last hour").getAttribute("aria-current"), "true", "it has all the traffic");
  const columns = await page.getByRole("img", { name: "Deliveries per minute" }).locator("title").allTextContents();
  assert.match(columns.slice(-2).join(), /Accepted: [1-6]/, "no future minutes follow the traffic");
  for (const [period, unit, buckets] of [["24 hours", "hour", 24], ["hour", "minute", 60], ["7 days", "6 hours", 28]]) {
    await follow(link(page, `Last ${period}`));
    await see(page, /^Accepted6\D.*Delivered3\D/);
    await page.getByRole("img", { name: `Deliveries per ${unit}` }).waitFor();
    await screenshot(page, `console-overview-${buckets}`);
    await page.getByText("Show the charts as a table").click();
    const counted = rows(page, `Figures by ${unit}`);
    await counted.first().waitFor();
    assert(await counted.count() < buckets / 2, "the time before the server's start has no rows");
  }
  await follow(link(page, "Deliveries"));
  await seeRows(page, "Deliveries", 6);
});

test("the overview shows a busy day, a full disk and a lagging node", async (t) => {
  // These take too long to produce, so the test edits a real response.
  const stats = await admin("GET", "/v1/stats");
  stats.buckets.forEach((bucket, hour) => {
    const accepted = Math.round(900_000 + 600_000 * Math.sin(hour / 4));
    const failed = hour === 9 ? 400_000 : 0;
    const counts = { accepted, failed, delivered: accepted - failed };
    Object.assign(bucket, counts, { pending: failed / 9 + 900, p50_ms: 80, p99_ms: 300 + hour });
    for (const name in counts) stats.totals[name] += counts[name];
  });
  Object.assign(stats.disk, { data_bytes: 2 ** 35, limit_bytes: 2 ** 35, full: true });
  stats.disk.forecast = { measured_seconds: 86_400, bytes_per_day: 2 ** 33, level_bytes: 2 ** 35, full_at: "2030-06-10T14:00:00Z" };
  const { schemas } = (await admin("GET", "/v1/openapi.json")).components;
  const [cluster] = schemas.ClusterStatus.examples;
  const node = (n, fields) => ({ ...cluster.nodes[0], node_id: `n${n}`, ...fields });
  const behind = { reachable: false, contact_ms: 42_000, lag_entries: 1200, lag_bytes: 2 ** 24 };
  stats.cluster = { ...cluster, nodes: [node(1), node(2), node(3, behind)] };

  const page = await openConsole(t, server, server.adminToken, "/accounts");
  await page.route("**/v1/stats?period=day", (route) => route.fulfill({ json: stats }));
  await follow(link(page, "Overview"));
  assert.equal(await link(page, "Last 24 hours").getAttribute("aria-current"), "true");
  await see(page.locator("[data-key=Disk]"), /Growth.*8\sGiB a day in the last 24\sh.*levels off at 32\sGiB, but the disk would be full at/);
  const [first, , third] = await rows(page, "Nodes").allTextContents();
  assert.match(first, /n1.*Leader.*Up to date.*2026f/);
  assert.match(third, /n3.*Follower.*Unreachable.*1,200 entries/);
  await checkView(page, "console-overview-cluster");
});

test("the operator cannot give an account a name that is in use", async (t) => {
  const own = await startServer();
  const first = await own.api("POST", "/v1/accounts", { name: "Initech" });
  await own.api("POST", "/v1/accounts", { name: "Hooli" });
  const page = await openConsole(t, own, own.adminToken, "/accounts");
  await button(page, "Edit Hooli").click();
  await field(page, "Name").fill("Initech");
  await button(page, "Save").click();
  await see(page, `account ${first.account_id} already has the name "Initech"; choose another name`);
  await button(page, "Cancel").click();

  await button(page, "Create account").click();
  await field(page, "Name").fill("Initech");
  await button(page, "Create").click();
  await see(page, "its first key is shown only once");
});

test("the operator creates, edits and deletes an account, and manages its keys", async (t) => {
  const page = await openConsole(t, server, server.adminToken, "/accounts");
  await button(page, "Create account").click();
  await field(page, "Name").fill("Globex");
  await button(page, "Create").click();
  const key = await takeSecret(page, "API key of Globex");
  const listKeys = () => server.api("GET", "/v1/keys", undefined, key);

  await button(page, "Edit Globex").click();
  await field(page, "Sends per minute").fill("6000");
  await field(page, "Suspended").check();
  await checkView(page, "console-account-edit");
  await button(page, "Save").click();
  await see(page, "6,000 per minute");
  await assert.rejects(server.api("POST", "/v1/send", { target: url }, key), /403/);
  await checkPage(page, "console-accounts");

  await follow(link(page, "Keys of Globex"));
  await button(page, "Create key").click();
  await button(page, "Create").click();
  await takeSecret(page, "New API key");
  await seeRows(page, "API keys", 2);
  assert.equal((await listKeys()).data.length, 2);

  await follow(link(page, "Accounts"));
  await button(page, "Delete Globex").click();
  await page.getByLabel("name to confirm").fill("Glob");
  await button(page, "Delete account").click();
  await see(page, "The name does not match");
  await page.getByLabel("name to confirm").fill("Globex");
  await button(page, "Delete account").click();
  await link(page, "Globex").waitFor({ state: "detached" });
  await assert.rejects(listKeys(), /401/);
  await follow(link(page, "Deliveries"));
  assert.doesNotMatch(page.url(), /account_id/);
});

test("an account verifies a domain, rotates its secret and replaces its key", async (t) => {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key, "/settings");
  const dialog = page.getByRole("dialog");
  await button(page, "Add domain").click();
  await field(page, "Domain").fill("hooks.example.com");
  await button(page, "Add").click();
  await button(page, "Verify now").click();
  await dialog.getByRole("alert").waitFor();
  await checkView(page, "console-domain-verify");
  txtRecords.set(...await dialog.locator("code").allTextContents());
  await button(page, "Verify now").click();
  await see(rows(page, "Domains"), /^Verified$/);
  await see(page, /^Up to 13(\.1)?\sh/);
  await checkPage(page, "console-settings");
  await account.api("PATCH", "/v1/default-policy", { max_attempts: 6, backoff: "fixed", base_delay_ms: 60_000 });
  await button(page, "Remove hooks.example.com").click();
  await button(page, "Remove domain").click();
  await see(page, "No domains yet");
  await see(page, /^Up to 5\smin$/);

  const secret = async () => (await account.api("GET", "/v1/signing-secret")).signing_secret;
  const old = await secret();
  await button(page, "Reveal secret").click();
  assert.equal(await takeSecret(page, "Signing secret"), old);
  await button(page, "Rotate secret").click();
  await button(page, "Rotate").click();
  assert.equal(await takeSecret(page, "New signing secret"), await secret());
  assert.notEqual(await secret(), old);
  await button(page, "Rotate secret").click();
  await page.getByLabel("Your own secret").fill(old);
  await button(page, "Rotate").click();
  assert.equal(await takeSecret(page, "New signing secret"), old);
  assert.equal(await secret(), old);

  await button(page, "Create key").click();
  await button(page, "Create").click();
  await button(page, "Copy API key").click();
  await see(dialog, "Copied");
  await checkView(page, "console-new-key");
  const key = await takeSecret(page, "New API key");
  assert.equal(await clipboard(page), key);
  await seeRows(page, "API keys", 2);
  await rows(page, "API keys").first().getByRole("button").click();
  await button(page, "Revoke key").click();
  await see(page, "Your session has ended");
  await signIn(page, key);
  await seeRows(page, "API keys", 1);
});

test("revoking a key shows the work that it has left", async (t) => {
  const account = await createAccount(server);
  const { id, prefix, api_key: key } = await account.api("POST", "/v1/keys", {});
  for (const [queue, sender] of [["theirs", key], ["ours", account.key]]) {
    await server.api("POST", "/v1/send", { target: url, delay_ms: 3_600_000, queue }, sender);
    await server.api("PUT", `/v1/schedules/${queue}`, { cron: "@yearly", paused: true, send: { target: url } }, sender);
  }
  const page = await openConsole(t, server, account.key, "/settings");
  await button(page, `Revoke ${prefix}`).click();
  await button(page, "Revoke key").click();
  const dialog = page.getByRole("dialog", { name: "What the revoked key created continues" });
  await see(dialog, `harepost deliveries cancel --key-id ${id}`);
  await checkView(page, "console-key-work");
  const lists = { Schedules: "1 schedule", Deliveries: "1 pending delivery", Queues: "1 queue" };
  const urls = await Promise.all(Object.values(lists).map((name) => link(dialog, name).getAttribute("href")));
  for (const [i, table] of Object.keys(lists).entries()) {
    await page.goto(urls[i]);
    await seeRows(page, table, 1);
  }
  await see(rows(page, "Queues"), id);
});
