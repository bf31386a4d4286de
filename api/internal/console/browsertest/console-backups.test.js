import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { openConsole, see } from "./harness/console.js";
import { checkView, startServer, until } from "./harness/index.js";

async function overview(t, place, isDone) {
  const dir = mkdtempSync(join(tmpdir(), "harepost-backups-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  writeFileSync(join(dir, "a-file"), "");
  mkdirSync(join(dir, "nightly/store-old"), { recursive: true });
  writeFileSync(join(dir, "nightly/store-old/harepost-000001-20260101T030000Z.tar"), "");
  const server = await startServer(`--backup-to=${join(dir, place)}`);
  await until("the first backup", async () => isDone((await server.api("GET", "/v1/stats", undefined, server.adminToken)).backups));
  return openConsole(t, server, server.adminToken);
}

test("the overview has the last backup", async (t) => {
  const page = await overview(t, "nightly", (backups) => backups.last && !backups.running);
  await see(page, "Last backup");
  await see(page, "nightly, beside 1 other store. Next: ");
  await see(page, "Nothing is wrong.");
  await checkView(page, "overview-backups");
});

test("the overview says why a backup has failed", async (t) => {
  const page = await overview(t, "a-file/nightly", (backups) => backups.error);
  await see(page, "None known");
  await see(page, "The last scheduled backup had an error");
  await see(page, "not a directory");
});
