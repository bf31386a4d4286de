// Starts a server with a trusted account, and sets the variables that QStash's library reads.

import { deepEqual } from "node:assert/strict";
import { execFileSync } from "node:child_process";

import { startServer } from "../../api/internal/console/browsertest/harness/server.js";

export const server = await startServer();

/**
 * Returns the API key of a new account.
 * @param {boolean} trusted
 * @returns {Promise<string>}
 */
export async function createAccount(trusted) {
  return (await server.api("POST", "/v1/accounts", { name: `Shop ${crypto.randomUUID()}`, trusted }, server.adminToken)).api_key;
}

export const token = await createAccount(true);

// The variables that the command prints are the whole set-up.
const printed = execFileSync(String(process.env.HAREPOST_TEST_PROGRAM), ["qstash", "env"], {
  env: { HAREPOST_URL: server.url, HAREPOST_API_KEY: token },
  encoding: "utf8",
});
for (const [, name, value] of printed.matchAll(/^(QSTASH_\w+)=(.*)$/gm)) process.env[name] = value;
deepEqual([process.env.QSTASH_URL, process.env.QSTASH_TOKEN], [server.url, token]);
