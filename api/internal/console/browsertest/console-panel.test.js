import assert from "node:assert/strict";
import { test } from "node:test";

import {
  bounds, button, createAccount, field, follow, link, loaded, moreFilters, openConsole, replyByPath, rows, see, seeRows,
} from "./harness/console.js";
import { checkView, startReceiver, startServer } from "./harness/index.js";

const server = await startServer();
const { url } = await startReceiver(replyByPath);
const panelOf = (page) => page.getByRole("complementary", { name: "Delivery" });
const address = (page) => page.url().split("/console")[1];

test("the operator steps through the deliveries of several accounts beside their list", async (t) => {
  const [acme, globex] = [await createAccount(server), await createAccount(server, "Globex")];
  const labels = ["step"];
  const older = await acme.send("rejected", `${url}/acme/410`, { labels });
  const newer = await globex.send("queued", `${url}/globex`, { labels, delay_ms: 3_600_000 });
  const page = await openConsole(t, server, server.adminToken, "/deliveries?label=step");
  const panel = panelOf(page);

  await link(page, `${url}/globex`).click();
  await panel.locator("h1:focus").waitFor();
  assert.equal(address(page), `/deliveries/${newer}?account_id=${globex.id}`);
  await page.keyboard.press("k"); // there is none before
  await page.keyboard.press("j");
  await see(panel, older);
  await see(panel, "2 of 2");
  assert.equal(address(page), `/deliveries/${older}?account_id=${acme.id}`);
  await page.clock.runFor(5000);
  assert.match(await panel.innerText(), /Rejected[^]*HTTP 410[^]*took [^]*\nResponse\n[^]*\nRequest\n[^]*Attempts allowed/);
  for (const column of ["Status", "Last result", "Created"]) {
    const cell = await bounds(rows(page, "Deliveries").last().locator(`[data-label="${column}"]`));
    assert(cell.width > 0 && cell.right <= (await bounds(panel)).left, `${column} is visible beside the panel`);
  }
  await checkView(page, "console-panel");
  assert.equal(await rows(page, "Deliveries").count(), 2);

  await button(panel, "Previous").click();
  await button(panel, "Cancel delivery").click();
  await page.keyboard.press("j");
  await page.keyboard.press("Escape"); // closes only the dialog
  await button(panel, "Cancel delivery").click();
  await button(page.getByRole("dialog"), "Cancel delivery").click();
  await button(panel, "Replay").waitFor();
  await page.keyboard.press("Escape");
  await see(rows(page, "Deliveries"), "Canceled");
  assert.equal(await page.locator(":focus").textContent(), `${url}/globex`);
  assert.deepEqual([address(page), await panel.count(), await rows(page, "Deliveries").count()], ["/deliveries?label=step", 0, 2]);

  // The filters close the panel, and so still cover all accounts.
  await page.keyboard.press("Enter");
  await see(panel, newer);
  await field(page, "Target contains").fill("acme");
  await page.keyboard.press("Enter");
  await seeRows(page, "Deliveries", 1);
  assert.equal(address(page), "/deliveries?target_contains=acme&label=step");
});

test("Back closes the panel, and its address or a phone gives the whole page", async (t) => {
  const account = await createAccount(server);
  const id = await account.send("delivered", url);
  const page = await openConsole(t, server, account.key, "/deliveries");
  await link(page, url).click();
  await see(panelOf(page), id);
  await page.goBack();
  await panelOf(page).waitFor({ state: "detached" });
  await loaded(page);

  await link(page, url).click();
  await page.reload();
  await see(page.getByRole("main"), id);

  await page.setViewportSize({ width: 360, height: 740 });
  await follow(link(page, "All deliveries"));
  await follow(link(page, url));
  await see(page.getByRole("main"), id);
  assert.equal(await panelOf(page).count(), 0);
});

test("the other filters unfold on request, or if one is in use", async (t) => {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key, "/deliveries?status=dead");
  assert.equal(await page.locator("main :is(input, select)").filter({ visible: true }).count(), 2);
  await moreFilters(page);
  await field(page, "Label").fill("eu");
  await follow(button(page, "Apply"));
  await see(page, "More filters (1 in use)");
  assert(await field(page, "Label").isVisible());
  assert.equal(address(page), "/deliveries?status=dead&label=eu");
});

test("JSON has colour and keeps its text, also if it is huge", async (t) => {
  const account = await createAccount(server);
  const page = await openConsole(t, server, account.key, "/deliveries");
  const body = field(page, "Request body");
  async function show(text) {
    const id = await account.send("delivered", url, { body: Buffer.from(text).toString("base64"), body_encoding: "base64" });
    await page.goto(`/console/deliveries/${id}`);
    return body.textContent();
  }
  const small = String.raw`{"a\":1":"true: 2\\","n":[-1.50e+3,12345678901234567890],"b":[null,false]}`;
  assert.equal((await show(small)).replace(/\n *|(?<=":) /g, ""), small);
  const tokens = (kind) => body.locator(`.json-${kind}`).allTextContents();
  assert.deepEqual(await Promise.all(["key", "string", "number", "literal"].map(tokens)),
    [[String.raw`"a\":1"`, '"n"', '"b"'], [String.raw`"true: 2\\"`], ["-1.50e+3", "12345678901234567890"], ["null", "false"]]);
  await checkView(page, "console-json");

  const huge = JSON.stringify(Array(50_000).fill(1));
  assert.equal(await show(huge), huge.slice(0, 20_000));
  assert.equal(await body.locator(".json-number").count(), 2000);
});
