// Tests that the harness notices the faults that the other tests rely on it to notice.

import assert from "node:assert/strict";
import { test } from "node:test";

import { checkPage, checkView, openPage, startSite } from "./harness/index.js";

test("the harness reports the faults of a bad page", async () => {
  const [site, other] = [await startSite(), await startSite()];
  site.html = `<meta http-equiv="Content-Security-Policy" content="font-src 'none'">
    <style>@font-face { font-family: f; src: url(/font) }</style>
    <p style="width: 500px; color: #ddd; font-family: f">Pale and wide</p>
    <img src="${other.url}/image"><script>throw new Error('broken')</script>`;
  let finish;
  const page = await openPage({ after: (hook) => (finish = hook), diagnostic() {} }, site);
  await page.goto("/");
  await assert.rejects(checkView(page, "harness"), /px too wide/);
  await page.locator("p").evaluate((p) => (p.style.width = "auto"));
  await assert.rejects(checkPage(page, "harness"), /color-contrast/);
  await assert.rejects(finish(), ({ actual }) => {
    const kinds = new Set(actual.map((fault) => fault.split(":")[0]));
    assert.deepEqual(kinds, new Set(["CSP violation", "page error", "request to another host"]));
    return true;
  });
});
