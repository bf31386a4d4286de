import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { button, openConsole, see } from "./harness/console.js";
import { checkView, startServer, until } from "./harness/index.js";

async function overview(t, place, isDone) {
  const dir = mkdtempSync(join(tmpdir(), "harepost-backups-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  writeFileSync(join(dir, "a-file"), "");
  mkdirSync(join(dir, "nightly/store-old"), { recursive: true });
  writeFileSync(join(dir, "nightly/store-old/harepost-000001-20260101T030000Z.tar"), "");
  const server = await startServer(`--backup-to=${join(dir, place)}`);
  await until("the first backup", async () => isDone((await server.api("GET", "/v1/stats", undefined, server.adminToken)).backups));
  return { dir, page: await openConsole(t, server, server.adminToken) };
}

test("the overview has the last backup", async (t) => {
  const { page } = await overview(t, "nightly", (backups) => backups.last && !backups.running);
  await see(page, "Last backup");
  await see(page, "nightly, beside 1 other store. Next: ");
  await see(page, "Nothing is wrong.");
  await checkView(page, "overview-backups");
  await button(page, "Back up now").click();
  await see(page, "The backup is requested");
});

test("the overview says why a backup has failed, until Back up now succeeds", async (t) => {
  const { dir, page } = await overview(t, "a-file/nightly", (backups) => backups.error);
  const condition = page.locator("[data-kind=backup_failing]");
  await see(page, "None known");
  await see(condition, "not a directory");
  await checkView(page, "overview-backup-failed");
  rmSync(join(dir, "a-file"));
  await button(condition, "Back up now").click();
  await see(page, "Nothing is wrong.");
});

test("a server without backups has a notice, and no button that would fail", async (t) => {
  const server = await startServer();
  const page = await openConsole(t, server, server.adminToken);
  await see(page.locator("[data-kind=no_backups]"), "--backup-to");
  await see(page, "No errors or warnings");
  assert.equal(await button(page, "Back up now").count(), 0);
});
