import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { link, openConsole, seeRows, visit } from "./harness/console.js";
import { checkPage, checkView, screenshot, until } from "./harness/index.js";
import { modulesPath } from "./harness/packages.js";
import { addEventTypes, button, field, follow, newCustomer, press, rows, see, startPortalServer } from "./portal-fixture.js";

const server = await startPortalServer();
await addEventTypes(server);
const dialog = (page) => page.getByRole("dialog");

async function assertNoPlaceholder(page) {
  assert.doesNotMatch(await page.locator("main").innerHTML() + await page.title(), /polling\.invalid/, page.url());
}

/** Creates a customer with the polling endpoint "erp". */
async function newPoller() {
  const customer = await newCustomer(server);
  const { id } = await customer.api("POST", "/endpoint", { uid: "erp", polling: true, description: "Warehouse" });
  const poll = async (name) => (await customer.api("GET", `/polling-endpoint/erp/consumer/${name}?lease_duration_ms=0`)).data;
  const commit = (name, { offset }) => customer.api("POST", `/polling-endpoint/erp/consumer/${name}/commit`, { offset });
  return { ...customer, endpoint: id, poll, commit };
}

async function reveal(page, name) {
  await press(page, `Reveal ${name}`);
  return button(page, `Copy ${name}`).locator("..").locator("code").textContent();
}

/** The file and the program for each language. */
const drivers = {
  "Node.js": ["poll.mjs", process.execPath],
  "Node.js with Svix": ["svix.mjs", process.execPath],
  Python: ["poll.py", "python3"],
  curl: ["poll.sh", "sh"],
};

/** Runs code until check resolves. check gets a function that returns the output so far. */
async function whileRunning(t, language, code, env, check) {
  const [file, program] = drivers[language];
  const dir = await mkdtemp(join(tmpdir(), "harepost-poll-"));
  t.after(() => rm(dir, { recursive: true }));
  await Promise.all([writeFile(join(dir, file), code), symlink(modulesPath, join(dir, "node_modules"))]);
  const child = spawn(program, [file], { cwd: dir, env: { ...process.env, ...env, no_proxy: "*" }, detached: true });
  const closed = once(child, "close");
  let [output, errors] = ["", ""];
  child.stdout.on("data", (text) => (output += text));
  child.stderr.on("data", (text) => (errors += text));
  try {
    await check(() => {
      assert.deepEqual([child.exitCode, errors], [null, ""], language);
      return output;
    });
  } finally {
    if (child.exitCode === null) process.kill(-child.pid, "SIGKILL"); // its group, which has the shell's curl
    await closed;
  }
}

test("a customer polls instead, and each program reads and confirms messages with the shown token", async (t) => {
  const { open, send, api } = await newCustomer(server);
  const page = await open(t, "/endpoints/new");
  assert.equal(await page.locator("main input").first().getAttribute("name"), "url", "the common case comes first");
  await field(page, "Poll instead").check();
  for (const label of ["Endpoint URL", "Rate limit"]) assert(await field(page, label).isHidden(), label);
  await screenshot(page, "polling-new");
  await press(page, "Add endpoint");
  const env = { POLL_TOKEN: await reveal(page, "token"), AUTOCONFIG_TOKEN: await reveal(page, "AutoConfig token") };
  assert.doesNotMatch(await page.locator("main").innerText(), /Signing secret|Custom headers|Rate limit|Attempts|Replay/);
  await assertNoPlaceholder(page);
  await checkView(page, "polling-settings");

  const [{ id }] = (await api("GET", "/endpoint")).data;
  for (const language of Object.keys(drivers)) {
    await field(page, "Language").selectOption(language);
    const stored = await send({}, 0);
    await whileRunning(t, language, await field(page, "Code that polls").textContent(), env, async (output) => {
      await until(`${language} to print a stored message`, () => output().includes(stored.id));
      const later = await send({}, 0);
      await until(`${language} to print a new message and confirm it`, async () =>
        output().includes(later.id) && (await api("GET", `/polling-endpoint/${id}/consumer`)).data[0].waiting === 0);
      assert.equal(output().match(/ord_1042/g).length, 2, language);
    });
  }
  await field(page, "Language").selectOption("harepost listen");
  await see(page, 'harepost listen --token "$AUTOCONFIG_TOKEN" --forward-to localhost:3000/hook');

  await press(page, "Rotate token");
  await field(page, "The old token expires").selectOption("Immediately");
  await press(dialog(page), "Rotate");
  await see(page, "The token is rotated");
  const { id: app } = await api("GET", "");
  const read = (token) => server.api("GET", `/api/v1/app/${app}/poller/${id}`, undefined, token);
  await read(await reveal(page, "token"));
  await assert.rejects(read(env.POLL_TOKEN), /401/);
});

test("an endpoint shows its consumers' lag and next messages, and they can be moved and deleted", async (t) => {
  const { open, send, poll, commit, endpoint } = await newPoller();
  const first = await send({}, 0);
  await send({ eventType: "order.shipped" }, 0);
  const page = await open(t, `/endpoints/${endpoint}`);
  await see(page, "No consumers yet");
  await seeRows(page, "Next messages", 2);

  await commit("billing", (await poll("billing")).at(-1));
  await commit("stock", (await poll("stock"))[0]);
  const consumer = (name) => rows(page, "Consumers").filter({ hasText: name });
  await see(consumer("billing"), "Up to date");
  await see(consumer("stock"), "1 message");
  await see(consumer("stock"), /^in \d+ days$/);
  await see(page, "Next messages for stock");
  assert.match((await rows(page, "Next messages").allTextContents()).join("|"), /^order.shipped[^|]*$/);
  await checkPage(page, "polling-consumers");

  await follow(page, "order.shipped");
  assert.deepEqual(await page.getByRole("list", { name: "Consumers" }).getByRole("listitem").allTextContents(),
    ["Confirmed billing", "Not confirmed stock"]);
  await checkView(page, "polling-message");
  await follow(page, "Polling endpoint erp");

  await press(page, "Move billing");
  await field(page, "Continue from").fill("2020-01-01");
  await screenshot(page, "polling-move");
  await press(dialog(page), "Move");
  await see(consumer("billing"), "2 messages");
  assert.equal((await poll("billing"))[0].id, first.id);
  await press(page, "Delete billing");
  await press(dialog(page), "Delete");
  await seeRows(page, "Consumers", 1);

  await press(page, "Send test event");
  await press(dialog(page), "Send");
  await see(page, "Not confirmed");
  assert.equal((await poll("stock")).at(-1).test, true);
});

test("a polling endpoint is edited, disabled and deleted in the console, which never shows its placeholder", async (t) => {
  const { id, api, send, poll, endpoint } = await newPoller();
  const read = await send({}, 0);
  await poll("billing");
  await api("POST", "/poller/erp/consumer/billing/seek", { after: new Date().toISOString() });
  const page = await openConsole(t, server, server.key, `/apps/${id}/endpoints/erp/edit`);
  await field(page, "Description").fill("Night shift");
  await press(page, "Save");
  await see(page, "The endpoint is saved");
  await press(page, "Disable endpoint");
  await press(dialog(page), "Disable");
  await see(page, "gets no new messages");
  const skipped = await send({}, 0);
  await press(page, "Enable");
  await see(page, "The endpoint is enabled");

  async function check(route, text) {
    await visit(page, route);
    await see(page.locator("main"), text);
    await assertNoPlaceholder(page);
  }
  await check(`/apps/${id}/endpoints/erp`, "Next messages for billing");
  await check(`/apps/${id}/endpoints/erp/advanced`, "Payload filter");
  assert.deepEqual(await page.locator("main h2").allTextContents(), ["Payload filter"]);
  await check(`/apps/${id}`, "Polling endpoint erp");
  await screenshot(page, "polling-list");
  await check(`/apps/${id}/messages/${skipped.id}`, "Accepted while this endpoint was disabled");
  assert.equal(await page.getByRole("button", { name: /^Replay/ }).count(), 0);
  await check("/search?q=night", "Polling endpoint");
  await check("/search?q=invalid", "Nothing matches");
  await check("/", "Applications with the most messages");
  await check(`/audit?object=${endpoint}`, "Endpoint created");
  await link(rows(page, "Audit trail").filter({ hasText: "Consumer moved" }), "billing").click();
  await see(page, "Next messages for billing");

  await api("DELETE", "/endpoint/erp");
  await check(`/apps/${id}/messages/${read.id}`, "Endpoint deleted");
  await check(`/audit?object=${endpoint}`, "Endpoint deleted");
  await check(`/apps/${id}/messages/${skipped.id}`, "Message ID");
});

test("a read-only link shows consumers and messages, but no token and no action", async (t) => {
  const { open, send, poll, endpoint } = await newPoller();
  await send({}, 0);
  await poll("billing");
  const page = await open(t, `/endpoints/${endpoint}`, { capabilities: ["ViewBase"] });
  await seeRows(page, "Next messages", 1);
  assert.deepEqual(await page.locator("main button").allTextContents(), ["Pause updates"]);
  await follow(page, "Settings");
  await see(page, "Your access does not include the token");
  assert.deepEqual(await page.locator("main button").allTextContents(), ["Copy code"]);
});
