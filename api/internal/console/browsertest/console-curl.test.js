import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

import { startReceiver } from "./harness/receiver.js";

import { importAsset } from "./harness/asset.js";

const { curlCommand } = await importAsset("console/curl.js");

const receiver = await startReceiver();
const SHELL_SYNTAX = 'it\'s "$(echo a)" `echo b` \\\' $HOME !! %s; echo c #';

for (const [name, data, encoding] of [
  ["shell syntax", SHELL_SYNTAX],
  ["a leading @", "@no-such-file"],
  ["control characters", "é\r\n\t\x00\x03\x1b[201~\n"],
  ["more than an argument holds", "x".repeat(200_000)],
  ["binary data", Buffer.from([0xff, 0, 0xfe, 10]), "base64"],
]) {
  test(`the curl command sends a body with ${name} unchanged`, async () => {
    const path = "/a/../[1-2]?q='$(true)'&r={a,b}|é%20";
    const headers = { "x-it's": `${SHELL_SYNTAX}\tend`, "x-empty": "" };
    const command = curlCommand({
      method: "PUT", target: receiver.url + path, headers,
      body: data.toString(encoding), body_encoding: encoding,
    });
    assert.doesNotMatch(command.replaceAll(" \\\n", ""), /\p{Cc}/u);

    const shell = promisify(execFile)("sh", { env: { PATH: process.env.PATH } });
    shell.child.stdin.end(command);
    assert.equal((await shell).stdout, "");
    const request = await receiver.next();
    assert.deepEqual([request.method, request.path], ["PUT", "/a/../%5B1-2%5D?q='$(true)'&r=%7Ba,b%7D%7C%C3%A9%20"]);
    assert.deepEqual(request.bytes, Buffer.from(data));
    for (const header of [...Object.keys(headers), "content-type"]) {
      assert.equal(request.headers[header], headers[header]);
    }
  });
}
