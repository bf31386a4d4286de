// Text that runs from right to left, or that reverses what follows it.

import assert from "node:assert/strict";
import { test } from "node:test";

import { field, follow, newCustomer, press, see, startPortalServer } from "./portal-fixture.js";

const server = await startPortalServer();

const OVERRIDE = "acme\u202egpj.exe";
const NAMES = [OVERRIDE, "a\u2069\u2067b", "a\u202bb", "a\u2029\u202eb", "שלום", "متجر ١٧", "a\u200f"];

/** Runs in the page: returns the left edge of each word's first occurrence in the element. */
function leftEdges(element, words) {
  const nodes = [];
  const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) nodes.push(walker.currentNode);
  return words.map((word) => {
    const node = nodes.find(({ data }) => data.includes(word));
    const range = new Range();
    range.setStart(node, node.data.indexOf(word));
    range.setEnd(node, node.data.indexOf(word) + word.length);
    return range.getBoundingClientRect().left;
  });
}

async function assertOrder(locator, words, what) {
  const edges = await locator.evaluate(leftEdges, words);
  assert(edges.every((edge, i) => i === 0 || edge > edges[i - 1]), `${what}: ${words} are at ${edges}`);
}

test("a name leaves the order of its neighbours alone, wherever it stands", async (t) => {
  const { open, receiver, addEndpoint } = await newCustomer(server, OVERRIDE);
  const { id } = await addEndpoint({ description: OVERRIDE });
  const page = await open(t, `/endpoints/${id}/settings`);
  await see(page.locator("header"), "acme<U+202E>gpj.exe");

  // Every view is built with h, so these lines stand for all of them.
  await page.evaluate(async (names) => {
    const main = document.querySelector("script").src;
    const { h } = await import(new URL("../shared/dom.js", main));
    document.querySelector("main").prepend(...names.flatMap((name) => [
      h("p", { class: "sample" }, "From ", name, " 60 ", "(12)", " waiting"),
      h("p", { class: "sample" }, `From ${name} 60 (12) waiting`),
      h("p", { class: "sample" }, "From ", h("strong", {}, name), " 60 ", h("code", {}, "(12)"), " waiting"),
    ]), h("p", { id: "two" }, "אחד", " → ", "שתיים"), h("p", { id: "url" }, "https://x/אחד/שתיים?n=7"));
  }, NAMES);
  for (const [i, sample] of (await page.locator(".sample").all()).entries()) {
    const name = NAMES[Math.floor(i / 3)];
    const last = name.match(/[\p{L}\p{N}]/gu).at(-1);
    await assertOrder(sample, ["From", last, "60", "12", "waiting"], JSON.stringify(name));
  }
  await assertOrder(page.locator("#two"), ["אחד", "→", "שתיים"], "two names");
  await assertOrder(page.locator("#url"), ["https", "אחד", "שתיים", "n=7"], "a URL");
  await assertOrder(page.locator("#two"), ["ד", "ח", "א"], "Hebrew still reads from the right");

  // The server encodes such characters in new URLs, but a stored one may have them.
  const url = `${receiver.url}/\u202ekooh/שלום`;
  await page.route(new RegExp(`/endpoint/${id}(\\?|$)`), async (route) =>
    route.fulfill({ json: { ...await (await route.fetch()).json(), url } }));
  await follow(page, "Settings");
  const shown = `${receiver.url}/<U+202E>kooh/`;
  assert.equal(await page.locator("h1").textContent(), `${shown}שלום`);
  assert.equal(await page.title(), `${shown}\u2067שלום\u2069 · Webhooks`);
  await press(page, "Delete endpoint");
  await assertOrder(page.locator("dialog p"), ["http", "kooh"], "a dialog");
  await see(page.locator("dialog"), shown);
  await page.keyboard.press("Escape");
  await follow(page, "Edit endpoint");
  assert.equal(await field(page, "Description").inputValue(), OVERRIDE, "a field keeps the real value");
});
