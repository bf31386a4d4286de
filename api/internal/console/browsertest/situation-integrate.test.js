// A customer integrates: reads the catalog, copies the code that verifies requests, and tests it.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

import { checkView, MARKUP, steps } from "./harness/index.js";
import { field, follow, loaded, newCustomer, press, see, startPortalServer } from "./portal-fixture.js";

const run = promisify(execFile);
const server = await startPortalServer();
const addType = (name, schema, fields) => server.api("POST", "/api/v1/event-type",
  { name, description: "", schemas: schema && { 1: schema }, ...fields });

const ref = (name) => ({ $ref: `#/$defs/${name}` });
await addType("order.paid", {
  allOf: [ref("Event"), { required: ["order"], properties: { type: { const: "order.paid" }, order: ref("Order") } }],
  $defs: {
    Event: {
      required: ["type"],
      properties: { type: { type: "string" }, at: { type: "string", format: "date-time", description: "When it happened" } },
    },
    Order: {
      type: "object",
      required: ["id"],
      properties: {
        id: { type: "string", example: "ord_1042", pattern: "^ord_" },
        total: { ...ref("money~1cents"), description: "The amount, **with** tax" },
        currency: { type: "string", enum: ["EUR", "USD"], default: "EUR" },
        note: { anyOf: [{ type: "string" }, { type: "null" }], deprecated: true },
        payment: { oneOf: [ref("Card"), { title: "Invoice", properties: { due: { type: "string", format: "date" } } }] },
        metadata: { type: "object", additionalProperties: { type: "string" } },
        parts: { type: "array", items: ref("Order") },
      },
    },
    Card: { type: "object", properties: { last4: { type: "string", examples: ["4242"] } } },
    "money/cents": { type: "integer", minimum: 50, description: "Cents" },
  },
}, {
  description: `An order was **paid** in full.

## What to do

1. Read \`order.id\`, as [our guide](https://example.com/guide) explains.
2. Ship the order.

| currency | unit |
| --- | --- |
| EUR | cents |`,
});
await addType("order.shipped", null, { description: "An order left the _warehouse_" });
await addType("invoice.overdue", null, { groupName: "Billing" });
await addType("refund", null, { groupName: "Billing" });
for (const name of ["user_created", "user_deleted", "all_done"]) await addType(name);

/** Programs that print what the shown code says of each request in requests.json. */
const drivers = {
  "Node.js": { file: "verify.mjs", command: [process.execPath, "verify.mjs"], text: `
import { readFileSync } from "node:fs";
for (const r of JSON.parse(readFileSync("requests.json"))) console.log(verify(r.headers, Buffer.from(r.body)));` },
  Python: { file: "verify.py", command: ["python3", "verify.py"], text: `
import json
for r in json.load(open("requests.json")): print(str(verify(r["headers"], r["body"].encode())).lower())` },
  Go: { file: "verify.go", command: ["go", "run", "verify.go", "main.go"], text: "", main: `package main
import ("encoding/json"; "fmt"; "net/http"; "os")
func main() {
	var requests []struct{ Headers map[string]string; Body string }
	text, _ := os.ReadFile("requests.json")
	json.Unmarshal(text, &requests)
	for _, r := range requests {
		header := http.Header{}
		for name, value := range r.Headers { header.Set(name, value) }
		fmt.Println(verify(header, []byte(r.Body)))
	}
}` },
};

/** Returns the code that the page shows, by language. */
async function shownCode(page) {
  const code = {};
  for (const language of await field(page, "Language").locator("option").allTextContents()) {
    await field(page, "Language").selectOption(language);
    code[language] = await field(page, "Code that verifies a request").textContent();
  }
  return code;
}

/** Checks that the code accepts a request, and none of several changed ones. */
async function checkCode(t, code, secret, { headers, body }) {
  const changed = (name, value) => ({ headers: { ...headers, [name]: value }, body });
  const forged = [
    { headers, body: `${body} ` }, changed("webhook-id", "msg_other"), changed("webhook-signature", "v1,AAAA v1a,!"),
    changed("webhook-timestamp", String(headers["webhook-timestamp"] - 1)), { headers: {}, body },
  ];
  const dir = await mkdtemp(join(tmpdir(), "harepost-verify-"));
  t.after(() => rm(dir, { recursive: true }));
  await writeFile(join(dir, "requests.json"), JSON.stringify([{ headers, body }, ...forged]));
  await writeFile(join(dir, "main.go"), drivers.Go.main);
  await Promise.all(Object.entries(code).map(async ([language, shown]) => {
    const { file, text, command: [program, ...args] } = drivers[language];
    await writeFile(join(dir, file), shown + text);
    const { stdout } = await run(program, args, { cwd: dir, env: { ...process.env, WEBHOOK_SECRET: secret } });
    assert.deepEqual(stdout.trim().split("\n"), ["true", ...forged.map(() => "false")], language);
  }));
}

/** Returns the name, type and marks of each visible field, indented by its depth. */
const outline = (page) => page.locator(".fields > li > .row").filter({ visible: true }).evaluateAll((rows) => rows.map((row) => {
  let indent = "";
  for (let at = row.closest("details"); at; at = at.parentElement.closest("details")) indent += "  ";
  return indent + [...row.children].map((part) => part.textContent).join(" | ");
}));

test("a customer reads an event type, tests it, and verifies it with the shown code", async (t) => {
  const { open, addEndpoint, receiver } = await newCustomer(server);
  const { url } = await addEndpoint();
  const page = await open(t);
  const step = steps(t, "understand an event and verify it", 8);

  await step(() => follow(page, "Event catalog"));
  assert.deepEqual(await page.locator("main h2").allTextContents(), ["Billing", "order", "user", "Other events"]);
  await see(page, "An order was paid in full.");
  await checkView(page, "integrate-catalog");
  await step(() => follow(page, "order.paid"));
  assert.deepEqual(await outline(page), [
    "type | string | Required",
    "at | string (date-time)",
    "order | object | Required",
    "  id | string | Required",
    "  total | integer",
    "  currency | string",
    "  note | string, nullable | Deprecated",
    "  payment | object",
    "    Card | object",
    "      last4 | string",
    "    Invoice | object",
    "      due | string (date)",
    "  metadata | map",
    "    Any key | string",
    "  parts | array of object",
  ]);
  for (const text of ['Always "order.paid"', 'One of "EUR", "USD"', "The amount, with tax", "At least 50", "(recursive)"]) {
    await see(page, text);
  }
  assert.equal(await page.getByRole("link", { name: "our guide" }).getAttribute("href"), "https://example.com/guide");
  const example = JSON.parse(await field(page, "Example").textContent());
  assert.deepEqual(example.order, {
    id: "ord_1042", total: 50, currency: "EUR", note: "string", payment: { last4: "4242" }, metadata: { key: "string" }, parts: [],
  });
  await checkView(page, "integrate-event-type");

  await step(() => follow(page, "Endpoints"));
  await step(() => follow(page, url));
  await step(() => follow(page, "Settings"));
  const code = await shownCode(page);
  assert.doesNotMatch(await page.content(), /whsec_[\w+/]/);
  await step(() => press(page, "Reveal secret"));
  const secret = await page.getByText(/^whsec_/).textContent();
  await step(() => press(page, "Send test event"));
  await step(async () => {
    await field(page, "Event type").selectOption("order.paid");
    await see(page, "built from the schema");
    assert.deepEqual(JSON.parse(await field(page, "Payload").textContent()), example);
    await press(page, "Send");
  });
  const request = await receiver.next();
  assert.deepEqual(JSON.parse(request.body), example);
  assert.equal(request.headers["x-harepost-test"], "true");
  await page.getByRole("heading", { name: "order.paid" }).waitFor();
  await see(page, /^Test( event)?$/);
  await checkCode(t, code, secret, request);
});

test("after a rotation the page says until when the old secret signs, and has code for the new key", async (t) => {
  const { open, addEndpoint, api, receiver, send } = await newCustomer(server);
  const { id } = await addEndpoint();
  const page = await open(t, `/endpoints/${id}/settings`);
  const note = page.getByText("The old secret also signs until");
  assert.equal(await note.count(), 0);
  const [hmacCode, { key: oldSecret }] = [await shownCode(page), await api("GET", `/endpoint/${id}/secret`)];
  const { d, x } = generateKeyPairSync("ed25519").privateKey.export({ format: "jwk" });
  const pair = Buffer.concat([d, x].map((half) => Buffer.from(half, "base64url")));
  await press(page, "Rotate secret");
  await field(page, "New secret").fill(`whsk_${pair.toString("base64")}`);
  await press(page, "Rotate");
  const publicKey = await page.getByText(/^whpk_/).textContent();
  await note.waitFor();
  await checkView(page, "integrate-rotated");
  await page.reload();
  const { oldKeyExpiresAt } = await api("GET", `/endpoint/${id}`);
  assert.equal(await note.locator("time").getAttribute("datetime"), new Date(oldKeyExpiresAt).toISOString());

  const code = await shownCode(page);
  await run("python3", ["-c", "import cryptography"]).catch(() => {
    t.diagnostic("Python lacks the package cryptography, so its code for Ed25519 is not run");
    delete code.Python;
  });
  await send();
  const request = await receiver.next(); // it has both signatures
  await checkCode(t, code, publicKey, request);
  await checkCode(t, { "Node.js": hmacCode["Node.js"], Python: hmacCode.Python }, oldSecret, request);
});

test("the catalog's filter stands in the URL", async (t) => {
  const page = await (await newCustomer(server)).open(t, "/event-types");
  await field(page, "Search").fill("billing OVER");
  await page.reload();
  await loaded(page);
  assert.deepEqual(await page.locator("main td a").allTextContents(), ["invoice.overdue"]);
});

test("the catalog and its example have the fields behind local references", async (t) => {
  const text = { type: "string" };
  const schemaWith = (key) => ({
    $ref: `#/${key}/Order`,
    [key]: {
      Order: {
        properties: {
          buyer: { $ref: `#/${key}/Alias` },
          lines: { type: "array", items: { $ref: `#/${key}/Order/${key}/Line` } },
          sender: { $ref: `#/${key}/Person/properties/address` },
        },
        [key]: { Line: { properties: { sku: text, order: { $ref: "#" } } } },
      },
      Alias: { $ref: `#/${key}/Person` },
      Person: { properties: { address: { properties: { city: text } } } },
    },
  });
  const page = await (await newCustomer(server)).open(t);
  for (const [name, key] of [["zz.old", "definitions"], ["zz.new", "$defs"]]) {
    await addType(name, schemaWith(key));
    await page.goto(`/console/portal/event-types/${name}`);
    await loaded(page);
    const fields = ["buyer | object", "  address | object", "    city | string", "lines | array of object", "  sku | string", "  order | object"];
    assert.deepEqual(await outline(page), [...fields, "sender | object", "  city | string"], key);
    await page.getByText("(recursive)").click();
    await page.getByText("buyer", { exact: true }).nth(1).waitFor();
    const { buyer, lines, sender } = JSON.parse(await field(page, "Example").textContent());
    assert.deepEqual([buyer.address.city, lines[0].sku, sender.city], ["string", "string", "string"], key);
  }
});

test("odd, huge and circular schemas are shown in parts, and nothing is fetched", async (t) => {
  const many = (n, make) => Object.fromEntries(Array.from({ length: n }, (_, i) => make(i)));
  await addType("zz.odd", {
    properties: {
      far: { $ref: "https://example.com/other.json" },
      inherited: { $ref: "#/constructor" },
      circle: ref("a"),
      anchored: { $ref: "#point" },
      old: { $ref: "#/definitions/a%20b~0", nullable: true },
      grid: { items: { items: { type: "number" } } },
      either: { anyOf: [{ type: "string" }, { type: "integer" }, { type: "null" }] },
      never: false,
    },
    $defs: { a: ref("b"), b: { allOf: [ref("a")] }, p: { $anchor: "point", prefixItems: [{ type: "number" }] } },
    definitions: { "a b~": { type: "boolean" } },
  });
  await addType("zz.huge", {
    properties: many(5000, (i) => [`field${i}`, ref("d0")]),
    $defs: many(50, (i) => [`d${i}`, { properties: many(10, (j) => [`f${j}`, ref(`d${(i + 1) % 50}`)]) }]),
  });
  const page = await (await newCustomer(server)).open(t, "/event-types/zz.odd");
  assert.deepEqual(await outline(page), [
    "far | any", "inherited | any", "circle | any", "anchored | array", "  Item 1 | number", "old | boolean, nullable",
    "grid | array of array of number", "either | string or integer, nullable", "  Option 1 | string", "  Option 2 | integer",
  ]);
  assert.equal(await page.getByText("is not a part of this schema").count(), 2);

  await page.goto("/console/portal/event-types/zz.huge");
  await loaded(page);
  const rows = page.locator(".fields > li");
  assert.equal(await rows.count(), 100);
  await page.locator("summary").first().click();
  await see(page, "f9");
  await press(page, "Show more (4,900 left)");
  assert.equal(await rows.count(), 210);
});

test("Markdown lets no markup through, and no text makes it slow", async (t) => {
  const page = await (await newCustomer(server)).open(t);
  const module = new URL("../shared/markdown.js", await page.locator("script").evaluate(({ src }) => src)).href;
  const render = (text) => page.evaluate(async ([url, source]) => (await import(url)).markdown(source).innerHTML
    .replaceAll(' target="_blank" rel="noopener noreferrer"', ""), [module, text]);
  for (const [text, want] of [
    [MARKUP, `<p>${MARKUP.replaceAll("<", "&lt;").replaceAll(">", "&gt;")}</p>`],
    ["[a](javascript:alert(1)) [b](data:text/html,x) [c](/console) [d](//example.com) ![e](https://example.com/e.png)", "<p>a b c d e</p>"],
    ['[*a*](https://example.com/a_(b) "title") <mailto:a@example.com> see http://example.com/a_b_c.',
      '<p><a href="https://example.com/a_(b)"><em>a</em></a> <a href="mailto:a@example.com">mailto:a@example.com</a> ' +
      'see <a href="http://example.com/a_b_c">http://example.com/a_b_c</a>.</p>'],
    ["**a _b_** snake_case_name 2 * 3 * 4 \\*c\\* `*d*` ``e`f`` ~~g~~ *open",
      "<p><strong>a <em>b</em></strong> snake_case_name 2 * 3 * 4 *c* <code>*d*</code> <code>e`f</code> <s>g</s> *open</p>"],
    ["# a\r\nb\nc  \nd\n\n> e\n\n---\n```js\n<i>\n\n# f\n```",
      '<h3>a</h3><p>b\nc<br>d</p><blockquote><p>e</p></blockquote><hr><pre tabindex="0">&lt;i&gt;\n\n# f</pre>'],
    ["a:\n- b\n  - c\n\n- d\ne\n\n3. f", '<p>a:</p><ul><li><p>b</p><ul><li><p>c</p></li></ul></li><li><p>d\ne</p></li></ul><ol start="3"><li><p>f</p></li></ol>'],
    ["a | b\n:-|-\n`c\\|d` | e", "<table><thead><tr><th>a</th><th>b</th></tr></thead><tbody><tr><td><code>c|d</code></td><td>e</td></tr></tbody></table>"],
  ]) {
    assert.equal(await render(text), want);
  }
  // With quadratic work, each of these would take many minutes.
  await page.evaluate(async (url) => {
    const { inline, markdown } = await import(url);
    for (const unit of ["[", "[a](", '[a](b "', "<http:", "*a ", " "]) inline(`\`${unit.repeat(1e6 / unit.length)}`);
    for (const unit of ["> ", "- ", " ", "-"]) markdown(`${unit.repeat(1e6 / unit.length)}x`);
  }, module);
});

test("no view, dialog or error says Svix", async (t) => {
  const strict = await startPortalServer("--svix-https-only");
  await strict.api("POST", "/api/v1/event-type", { name: "order.paid", description: "Paid" });
  const { open, addEndpoint, api, receiver } = await newCustomer(strict);
  const url = receiver.url.replace("http:", "https:");
  const { id } = await addEndpoint({ url });
  const message = await api("POST", `/endpoint/${id}/send-test`, { eventType: "svix.ping" });
  const page = await open(t);
  async function check(where) {
    const words = await page.evaluate(() => [document.title, document.body.textContent, ...[...document.querySelectorAll("*")]
      .flatMap((element) => ["title", "aria-label", "placeholder", "alt"].map((name) => element.getAttribute(name)))]);
    assert.doesNotMatch(words.join("\n"), /svix/i, where);
  }
  const module = new URL("routes.js", await page.locator("script").evaluate(({ src }) => src)).href;
  const patterns = await page.evaluate(async (from) => Object.keys((await import(from)).applicationRoutes), module);
  const routes = [...patterns, "/event-types", "/event-types/:id"].flatMap((pattern) => {
    const known = { endpoints: id, messages: message.id, "event-types": "order.paid" }[pattern.split("/")[1]];
    return [...new Set([known, "a%2Fb"].map((value) => pattern.replace(":id", value)))];
  });
  for (const route of routes) {
    await page.evaluate((path) => {
      history.pushState(null, "", path);
      dispatchEvent(new PopStateEvent("popstate"));
    }, `/console/portal${route}`);
    await loaded(page);
    await check(route);
  }
  await page.goto(`/console/portal/endpoints/${id}/settings`);
  for (const name of [/^Replay/, "Send test event", "Rotate secret", "Add header", "Disable endpoint", "Delete endpoint"]) {
    await press(page, name);
    await page.getByRole("dialog").waitFor();
    await check(String(name));
    await press(page.getByRole("dialog"), "Cancel");
  }
  await follow(page, "Edit endpoint");
  await field(page, "Endpoint URL").fill(receiver.url);
  await press(page, "Save");
  await see(page, "must begin with https://");
  await check("the refusal of an http URL");
});
