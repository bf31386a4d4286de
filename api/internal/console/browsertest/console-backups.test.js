import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { button, follow, link, openConsole, see, unfold } from "./harness/console.js";
import { checkView, openPage, startServer, until } from "./harness/index.js";
import { newCustomer, startPortalServer } from "./portal-fixture.js";

/** Waits until no backup is running and isDone accepts the server's `backups`, which it returns. */
function awaitBackups(server, isDone) {
  return until("a backup to end", async () => {
    const { backups } = await server.api("GET", "/v1/stats", undefined, server.adminToken);
    return !backups.running && isDone(backups) && backups;
  });
}

/**
 * Stops the server after the test, and only then removes dir, to which it keeps writing. The test
 * must not end during a backup: the child process that checks it outlives the server, and writes too.
 */
function stopAndRemove(t, server, dir) {
  t.after(async () => {
    await server.stop();
    rmSync(dir, { recursive: true });
  });
}

async function overview(t, place, isDone) {
  const dir = mkdtempSync(join(tmpdir(), "harepost-backups-"));
  writeFileSync(join(dir, "a-file"), "");
  mkdirSync(join(dir, "nightly/store-old"), { recursive: true });
  writeFileSync(join(dir, "nightly/store-old/harepost-000001-20260101T030000Z.tar"), "");
  const server = await startServer(`--backup-to=${join(dir, place)}`);
  stopAndRemove(t, server, dir);
  const first = await awaitBackups(server, isDone);
  return { dir, server, first, page: await openConsole(t, server, server.adminToken) };
}

test("the overview has the last backup", async (t) => {
  const { server, first, page } = await overview(t, "nightly", (backups) => backups.last);
  await see(page, "Last backup");
  await see(page, "nightly, beside 1 other store. Next: ");
  await see(page, "Continuous backup up to");
  await see(await unfold(page.locator("[data-kind=backups_unencrypted]")), "OAuth2 secrets");
  await see(page, "No errors or warnings");
  await checkView(page, "overview-backups");
  await button(page, "Back up now").click();
  await see(page, "The backup is requested");
  await awaitBackups(server, (backups) => backups.last.location !== first.last.location);
});

test("the overview says why a backup has failed, until Back up now succeeds", async (t) => {
  const { dir, server, page } = await overview(t, "a-file/nightly", (backups) => backups.error);
  const condition = await unfold(page.locator("[data-kind=backup_failing]"));
  await see(page, "None known");
  await see(page.locator("[data-key=Disk]"), /Last try to back up.*Failed.*not a directory/);
  await see(condition, "not a directory");
  await checkView(page, "overview-backup-failed");
  rmSync(join(dir, "a-file"));
  await button(condition, "Back up now").click();
  await see(page, "No errors or warnings");
  await awaitBackups(server, (backups) => backups.last);
  await page.getByText("Last try to back up").waitFor({ state: "detached" });
});

test("a server without backups has a notice, and no button that would fail", async (t) => {
  const server = await startServer();
  const page = await openConsole(t, server, server.adminToken);
  await see(await unfold(page.locator("[data-kind=no_backups]")), "--backup-to");
  await see(page, "No errors or warnings");
  assert.equal(await button(page, "Back up now").count(), 0);
});

test("a restored copy says so on every page, until the operator activates it", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "harepost-copy-"));
  const [from, backups, to] = ["original", "backups", "copy"].map((name) => join(dir, name));
  const original = await startPortalServer(`--data-dir=${from}`);
  const customer = await newCustomer(original);
  const portalLink = await customer.link();
  const { queue_id: id } = await original.api("POST", "/v1/send", { target: customer.receiver.url, delay_ms: 3_600_000 });
  const run = (...args) => execFileSync(process.env.HAREPOST_TEST_PROGRAM, args, { stdio: "pipe" });
  run("backup", join(dir, "backup.tar"), `--url=${original.url}`, `--admin-token=${original.adminToken}`);
  await original.stop();
  run("restore", "--copy", join(dir, "backup.tar"), to);
  copyFileSync(join(from, "dev-account.json"), join(to, "dev-account.json"));
  const copy = await startPortalServer(`--data-dir=${to}`, `--backup-to=${backups}`);
  stopAndRemove(t, copy, dir);
  const banner = (page) => page.getByRole("complementary", { name: "Restored server" });

  const portal = await openPage(t, copy);
  await portal.clock.install();
  await portal.goto(portalLink.replace(original.url, copy.url));
  await see(banner(portal), "may be out of date");
  await see(portal, "No endpoints yet");
  assert.equal(await portal.locator(".condition").count(), 0);
  await follow(link(portal, "Messages"));
  await see(banner(portal), "This restored server does not deliver.");
  await checkView(portal, "portal-copy");

  const owner = await openConsole(t, copy, copy.key, `/deliveries/${id}`);
  await see(banner(owner), "has the data up to");
  await see(owner, "does not deliver until it is activated");
  assert.equal(await button(owner, "Activate").count(), 0);

  const page = await openConsole(t, copy, copy.adminToken);
  await see(page, "Restored on");
  await see(page, "None until the server is activated");
  await see(await unfold(page.locator("[data-kind=copy]")), "Show pending deliveries");
  assert.equal(await button(page, "Back up now").count(), 0);
  await checkView(page, "overview-copy");
  await follow(link(page, "Audit"));
  await see(page, "Data restored");
  await button(banner(page), "Activate").click();
  await button(page.getByRole("dialog"), "Cancel").click();
  assert.equal((await copy.api("GET", "/v1/stats")).restore.copy, "requested");
  await button(banner(page), "Activate").click();
  await see(page.getByRole("dialog"), "Stop the original first");
  await button(page.getByRole("dialog"), "Activate").click();
  await see(page, "Restored server activated");
  for (const open of [page, owner, portal]) {
    await open.clock.runFor(5000);
    await banner(open).waitFor({ state: "detached" });
  }
  await awaitBackups(copy, (backups) => backups.last);
});
