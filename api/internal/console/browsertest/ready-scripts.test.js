// The scripts for Slack, Discord and Teams, run by the server on awkward payloads. It needs no browser.

import assert from "node:assert/strict";
import { test } from "node:test";

import { importAsset } from "./harness/asset.js";
import { newCustomer, startPortalServer } from "./portal-fixture.js";

const { readyScripts } = await importAsset("portal/advanced/ready-scripts.js");
const server = await startPortalServer();

const fence = "```";
const many = (count, value) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`field_${i}`, value]));
const raw = (rawPayload) => ({ payload: {}, transformationsParams: { rawPayload, headers: { "Content-Type": "text/plain" } } });

/** Each message, and a line that the chat must show. */
const messages = [
  [{ payload: { id: "ord_1", lines: [{ sku: "TEA" }], note: null } }, "lines.0.sku: TEA"],
  [{ payload: {} }, "{}"],
  [{ payload: { "<@U1>": `<!channel> @everyone ${fence} [a](b) & b\nc`, end: 1 } }, "end: 1"],
  [{ payload: many(500, `x${"😀".repeat(500)}`), eventType: "_".repeat(256) }, "…"],
  [{ payload: many(500, "&`".repeat(500)) }, "…"],
  [{ payload: many(500, "語".repeat(500)) }, "…"],
  [{ payload: { list: Array(20_000).fill(0) } }, "list.39: 0"],
  [{ payload: JSON.parse(`${'{"a":'.repeat(50)}1${"}".repeat(50)}`) }, "a.a.a.a.a: …"],
  [raw("plain text"), "plain text"],
  [raw("null"), "null"],
  [raw('[9007199254740993,"\\ud800"]'), "0: 9007199254740993"],
];

/** Each service checks its own rules, and returns the lines that it shows. */
const services = {
  Slack({ text }) {
    assert(text.length <= 4000, `${text.length} characters`);
    assert.doesNotMatch(text, /[<>]|&(?!amp;|lt;|gt;)/);
    assert.equal(text.split(fence).length, 3);
    return text.split("\n");
  },
  Discord({ content, allowed_mentions: mentions }) {
    assert(content.length <= 2000, `${content.length} characters`);
    assert.deepEqual(mentions, { parse: [] });
    assert.equal(content.split(fence).length, 3);
    return content.split("\n");
  },
  Teams({ type, attachments: [{ contentType, content }] }, size) {
    assert(size < 28_000, `${size} bytes`);
    assert.deepEqual([type, contentType, content.type], ["message", "application/vnd.microsoft.card.adaptive", "AdaptiveCard"]);
    return content.body.map(({ inlines: [run] }) => run.text);
  },
};

for (const [name, code] of Object.entries(readyScripts)) {
  test(`the script for ${name} keeps to its rules with any payload`, async () => {
    const { api, receiver, addEndpoint, send } = await newCustomer(server);
    const { id } = await addEndpoint();
    await api("PATCH", `/endpoint/${id}/transformation`, { code, enabled: true });
    for (const [fields, line] of messages) {
      const message = await send(fields);
      const [attempt] = (await api("GET", `/attempt/msg/${message.id}`)).data;
      assert.equal(attempt.statusText, "success", `${line}: ${attempt.response}`);
      const { headers, body, bytes } = await receiver.next();
      assert.equal(headers["content-type"], "application/json");
      const lines = services[name](JSON.parse(body), bytes.length);
      assert(lines.includes(line), `${line} in ${body}`);
      assert.doesNotMatch(lines.join(), /\p{Surrogate}/u);
    }
  });
}
