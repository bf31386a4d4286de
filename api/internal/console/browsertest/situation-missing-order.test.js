// "Customer acme says that order ord_123 never came."

import assert from "node:assert/strict";
import { before, test } from "node:test";

import { button, createAccount, field, follow, link, loaded, openConsole, rows, see, seeRows } from "./harness/console.js";
import { checkPage, checkView, MARKUP, startReceiver, startServer, steps, until } from "./harness/index.js";

let server, shop, receiver, acme, order, erp;
let isDown = true;

const fanOut = (method, path, body) => shop.api(method, `/api/v1${path}`, body);
const searchField = (page) => page.getByRole("searchbox", { name: "Search everything" });
const section = (page, name) => link(page.getByRole("navigation", { name: "Sections" }), name);
const pathOf = (page) => new URL(page.url()).pathname;
const orderPath = () => `/console/apps/${acme.id}/messages/${order.id}`;

/** Searches, and waits for the results or the page that opens instead. */
async function search(page, text) {
  await searchField(page).fill(text);
  await page.keyboard.press("Enter");
  await loaded(page);
}

async function send(app, fields, attempts) {
  const message = await fanOut("POST", `/app/${app}/msg`, { eventType: "order.paid", payload: {}, ...fields });
  await until("the message's attempts", async () =>
    (await fanOut("GET", `/app/${app}/attempt/msg/${message.id}`)).data.length === attempts);
  return message;
}

const newKey = async (fields) => (await shop.api("POST", "/v1/keys", fields)).api_key;

before(async () => {
  server = await startServer("--svix-retry-schedule=1h");
  receiver = await startReceiver(({ path }) => (isDown && path === "/erp" ? { status: 503, body: "the ERP is down" } : {}));
  await createAccount(server, "Another Shop");
  shop = await createAccount(server, "Tea Shop");
  acme = await fanOut("POST", "/app", { name: "Acme Corporation", uid: "acme" });
  await fanOut("POST", "/app", { name: "Acme Europe" });
  await fanOut("POST", "/app", { name: `Globex ${MARKUP}`, uid: "globex" });
  erp = await fanOut("POST", "/app/acme/endpoint", { url: `${receiver.url}/erp`, uid: "acme-erp" });
  await fanOut("POST", "/app/acme/endpoint", { url: `${receiver.url}/crm` });
  order = await send("acme", { eventId: "ord_123", tags: ["eu"] }, 2);
  await send("acme", { eventType: "order.shipped", payload: { parcel: "pcl_77" } }, 2);
  await send("globex", { eventId: "ord_123" }, 0);
});

test("a support engineer finds the customer's order, reads its attempts and resends it", async (t) => {
  const page = await openConsole(t, server, await newKey({ scope: "support" }));
  const step = steps(t, "get from the customer to a resend", 4);
  await step(() => search(page, "Acme"));
  assert.equal(pathOf(page), `/console/apps/${acme.id}`);
  await step(() => search(page, " “ORD_123” ")); // Globex has such an order too
  assert.equal(pathOf(page), orderPath());

  const [atERP, atCRM] = ["/erp", "/crm"].map((path) => page.getByRole("region", { name: receiver.url + path }));
  await see(atERP, "503");
  await see(atCRM, "200");
  isDown = false;
  await step(() => atERP.getByRole("button", { name: /^Replay msg_/ }).click());
  await until("the resend", async () =>
    (await fanOut("GET", `/app/acme/attempt/msg/${order.id}?endpoint_id=${erp.id}&status=0`)).data.length === 1);
});

test("the operator needs one step from the ticket's words, and no account", async (t) => {
  const page = await openConsole(t, server, server.adminToken);
  await steps(t, "open the message", 1)(async () => {
    await page.keyboard.press("/");
    await page.keyboard.insertText("Customer acme says that order ord_123 never came.");
    await page.keyboard.press("Enter");
    await loaded(page);
  });
  assert.equal(pathOf(page), orderPath());
  assert.equal(new URL(page.url()).searchParams.get("account_id"), shop.id);

  await search(page, "globex ord_123");
  await see(page.getByRole("region", { name: "Application" }), "Globex");
  await search(page, "Another Shop");
  assert.equal(await field(page, "Account").locator("option:checked").textContent(), "Another Shop");
  await search(page, "ord_123");
  await seeRows(page, "Messages", 2);
  await see(rows(page, "Messages"), "Tea Shop");
  await checkView(page, "search-messages");
});

test("an id, a tag and a URL open their page, and Back shows the other matches", async (t) => {
  const page = await openConsole(t, server, shop.key);
  const [delivery] = (await shop.api("GET", "/v1/deliveries")).data;
  const erpPath = `/console/apps/${acme.id}/endpoints/${erp.id}`;
  for (const [text, path] of [
    [delivery.queue_id, `/console/deliveries/${delivery.queue_id}`],
    [erp.id, erpPath],
    [order.id, orderPath()],
    [acme.id, `/console/apps/${acme.id}`],
    ["eu", orderPath()],
    [erp.url.replace("://", "://ann:sesame@"), erpPath],
  ]) {
    await search(page, text);
    assert.equal(pathOf(page), path, text);
    assert.equal(await searchField(page).inputValue(), "");
  }
  await follow(section(page, "Overview"));
  await search(page, "acme");
  await page.goBack();
  await seeRows(page, "Applications", 2);
  await seeRows(page, "Endpoints", 1);
  await checkPage(page, "search-results");
  assert.equal(await searchField(page).inputValue(), "acme");
  await follow(link(page, "Acme Europe"));
  assert.equal(await searchField(page).inputValue(), "");
  await see(page.getByRole("region", { name: "Application" }), "Acme Europe");
});

test("what is only in a payload is found within a customer and a time range", async (t) => {
  const page = await openConsole(t, server, await newKey({ scope: "read" }));
  const step = steps(t, "find a message by its payload", 3);
  await step(() => search(page, "acme pcl_77"));
  await see(page, "Acme Corporation has no message with that event ID or tag.");
  await checkView(page, "search-payload-offer");
  await step(() => follow(link(page, "Search the payloads of Acme Corporation for “pcl_77”")));
  await seeRows(page, "Messages", 1);
  await step(() => follow(link(page, "order.shipped")));
  await see(page, "pcl_77");

  await page.goto(`/console/apps/acme/messages?payload=pcl_77&until=2020-01-01`);
  await loaded(page);
  assert.equal(await rows(page, "Messages").count(), 0);

  await follow(section(page, "Overview"));
  await search(page, "pcl_77");
  await see(page, "Nothing matches");
  await checkView(page, "search-nothing");
  await field(page, "Application").fill("corporation");
  await button(page, "Search payloads").click();
  await seeRows(page, "Messages", 1);
  assert.equal(pathOf(page), `/console/apps/${acme.id}/messages`);
  await see(page, /[Ss]earched/);
});

test("a send is found by its idempotency key or label, and a miss says where the search has looked", async (t) => {
  const page = await openConsole(t, server, await newKey({ scope: "read" }));
  const send = (key) => shop.api("POST", "/v1/send", { target: receiver.url, delay_ms: 3600000, idempotency_key: key, labels: ["nightly"] });
  const [first] = [await send("inv-1"), await send("inv-2")];
  await search(page, "INV-1");
  assert.equal(pathOf(page), `/console/deliveries/${first.queue_id}`);
  await search(page, "nightly");
  await seeRows(page, "Deliveries", 2);
  await search(page, "inv-3");
  await see(page.getByRole("list", { name: "Searched", exact: true }), "labels and trace ids of deliveries");
  await see(page.getByRole("list", { name: "Not searched" }), "what retention, --max-data-bytes or a purge has removed");

  // The server stops only after 50,000 deliveries. The cursor is the second send, which is then left out.
  const [second] = (await shop.api("GET", "/v1/deliveries?label=nightly")).data;
  const stopped = { data: [], complete: false, searched: ["ids"], not_searched: ["the deliveries before noon"], next_cursor: second.queue_id };
  await page.route("**/v1/search?*", (route) => route.fulfill({ json: stopped }), { times: 1 });
  await search(page, "nightly");
  await see(page, "the deliveries before noon");
  await follow(link(page, "Search older deliveries"));
  await seeRows(page, "Deliveries", 1);
  await see(rows(page, "Deliveries"), first.queue_id);
});

test("a key that is barred from payloads is not offered their search", async (t) => {
  const page = await openConsole(t, server, await newKey({ scope: "support", payloads: false }));
  await search(page, "acme pcl_77");
  await seeRows(page, "Applications", 1);
  assert.equal(await page.getByText(/payload/i).count(), 0);
  await follow(link(page, "Acme Corporation"));
  await follow(link(page, "Messages"));
  await seeRows(page, "Messages", 2);
  assert.equal(await field(page, "Payload contains").count(), 0);
});
