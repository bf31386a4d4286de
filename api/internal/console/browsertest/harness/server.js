import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { atEnd } from "./cleanup.js";
import { startNameServer } from "./nameserver.js";
import { until } from "./wait.js";

/** Returns flags after the defaults that they do not replace. The server refuses a flag that is given twice. */
export function withDefaults(defaults, flags) {
  const names = flags.map((flag) => flag.split("=")[0]);
  return [...defaults.filter((flag) => !names.includes(flag.split("=")[0])), ...flags];
}

/**
 * Starts `harepost serve --dev` with a temporary data directory, unless a flag names one.
 * @param {...string} flags additional flags
 */
export async function startServer(...flags) {
  const program = process.env.HAREPOST_TEST_PROGRAM;
  assert(program, "HAREPOST_TEST_PROGRAM is not set: run the tests with make");
  const kept = flags.find((flag) => flag.startsWith("--data-dir="))?.replace("--data-dir=", "");
  const dir = kept ?? mkdtempSync(join(tmpdir(), "harepost-browser-"));
  const adminToken = randomUUID();
  // The server would refuse the variables that configure the tests.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("HAREPOST_"));
  const env = { ...Object.fromEntries(inherited), HAREPOST_TEST_EMPTY_DISK: "true" };
  const child = spawn(program, withDefaults([
    "serve", "--dev", "--listen=127.0.0.1:0", "--log-format=json", `--data-dir=${dir}`,
    `--admin-token=${adminToken}`, `--dns-resolver=${await startNameServer()}`,
  ], flags), { env, stdio: ["ignore", "ignore", "pipe"] });
  const closed = new Promise((resolve) => child.on("close", resolve));
  process.on("exit", () => child.kill("SIGKILL")); // also if the test file fails to load

  async function stop() {
    child.kill("SIGKILL");
    await closed;
    if (!kept) rmSync(dir, { recursive: true, force: true });
  }
  atEnd(stop);

  let log = "";
  child.stderr.on("data", (text) => (log += text));
  const url = await until("the server to start", () => {
    assert.equal(child.exitCode, null, `the server exited:\n${log}`);
    return log.match(/"msg":"serving","url":"([^"]+)"/)?.[1];
  });
  const account = JSON.parse(readFileSync(join(dir, "dev-account.json"), "utf8"));

  /** Calls the API and returns its JSON. It throws unless the status is 2xx. */
  async function api(method, path, body, token = account.api_key) {
    const response = await fetch(url + path, {
      method,
      headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json" },
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
    const text = await response.text();
    assert(response.ok, `${method} ${path}: ${response.status} ${text}`);
    return text ? JSON.parse(text) : null;
  }

  return { url, adminToken, key: account.api_key, accountId: account.account_id, api, stop };
}
