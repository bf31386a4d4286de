import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

import { button, clipboard, createAccount, field, loaded, openConsole, rows, see } from "./harness/console.js";
import { checkView, screenshot, startReceiver, startServer } from "./harness/index.js";

const server = await startServer();
const receiver = await startReceiver();

async function open(page, path) {
  await page.goto(`/console${path}`);
  await loaded(page);
}

/** Copies the page's command, runs it with the one variable that the page names. */
async function runCommand(page, variable, secret) {
  await see(page, variable);
  await button(page, "Copy the command").click();
  await see(page, "Copied");
  const command = await clipboard(page);
  assert.equal(command, await page.getByRole("group", { name: "Command" }).textContent());
  assert(command.includes(`--url ${server.url}`), command);
  const env = { PROGRAM: process.env.HAREPOST_TEST_PROGRAM, [variable]: secret };
  await promisify(execFile)("/bin/sh", ["-c", `harepost() { "$PROGRAM" "$@"; }\n${command}`], { env });
}

test("the overview's commands lead from no account to a delivered message", async (t) => {
  await server.api("DELETE", `/v1/accounts/${server.accountId}`, undefined, server.adminToken);
  const page = await openConsole(t, server, server.adminToken);
  async function next() {
    await runCommand(page, "HAREPOST_ADMIN_TOKEN", server.adminToken);
    await open(page, "/");
  }
  await next();
  await next();
  await see(page, "Give Shop 17 an endpoint");
  await checkView(page, "next-step-overview");
  await field(page, "Your receiver's URL").fill(`${receiver.url}/hooks?a=1&b=$HOME`);
  await next();
  await next();
  const { path, body } = await receiver.next();
  assert.deepEqual([path, body], ["/hooks?a=1&b=$HOME", '{"order":1}']);
  assert.equal(await button(page, "Copy the command").count(), 0);

  // With one account, the operator is not asked to choose, and can still see the whole server.
  await open(page, "/apps");
  await see(rows(page, "Applications"), "Shop 17");
  await field(page, "Account").selectOption("All accounts");
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  assert.equal(await field(page, "Account").inputValue(), "");
});

test("each empty list shows the command that fills it", async (t) => {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key);
  async function fillList(path, expected) {
    await open(page, path);
    await screenshot(page, `next-step${path.replaceAll("/", "-")}`);
    for (const target of await field(page, "Your receiver's URL").all()) await target.fill(`${receiver.url}/list`);
    await runCommand(page, "HAREPOST_API_KEY", account.key);
    await open(page, path);
    await see(page.locator("main").getByRole("link"), expected);
  }
  await fillList("/deliveries", "/list");
  await fillList("/schedules", "daily");
  await fillList("/queues", "Show deliveries");
  await fillList("/event-types", "order.paid");
  await fillList("/apps", "Shop 17");
  await account.api("POST", "/api/v1/app", { name: "A uid like a flag", uid: "--json" });
  await fillList("/apps/--json", "/list");
  await fillList("/apps/--json/messages", "order.paid");
});
