import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { axePath } from "./packages.js";

export const WIDE = { width: 1200, height: 800 };
const NARROW = { width: 360, height: 740 };

const ALL_RULES = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];

// Axe is slow, so it runs once for each theme and width. The other two looks are for screenshots.
const LOOKS = [
  { name: "dark-wide", colorScheme: "dark", viewport: WIDE },
  { name: "dark-narrow", colorScheme: "dark", viewport: NARROW, checked: true },
  { name: "light-narrow", colorScheme: "light", viewport: NARROW },
  { name: "light-wide", colorScheme: "light", viewport: WIDE, checked: true },
];

/**
 * Checks the current view, which must have loaded, in both themes and widths: axe finds nothing,
 * and the page does not scroll sideways. It leaves the page light and wide.
 * @param {string} name of the screenshots
 */
export async function checkView(page, name) {
  const dir = process.env.SCREENSHOTS;
  if (!(await page.evaluate(() => "axe" in window))) {
    await page.evaluate(readFileSync(axePath, "utf8"));
  }
  const faults = [];
  for (const look of LOOKS.filter(({ checked }) => checked || dir)) {
    await page.emulateMedia({ colorScheme: look.colorScheme });
    await page.setViewportSize(look.viewport);
    await page.evaluate(() => new Promise(requestAnimationFrame));
    if (dir) {
      const fullPage = (await page.locator("dialog[open]").count()) === 0;
      const path = join(dir, `${name}-${look.name}.png`);
      await page.screenshot({ path, fullPage, caret: "initial" });
    }
    if (look.checked) {
      const found = await page.evaluate(findFaults, ALL_RULES);
      faults.push(...found.map((fault) => `${name}, ${look.name}: ${fault}`));
    }
  }
  assert(faults.length === 0, faults.join("\n"));
}

/** Like checkView, but only if screenshots are wanted: for a view that differs little from a checked one. */
export async function screenshot(page, name) {
  if (process.env.SCREENSHOTS) await checkView(page, name);
}

/** Runs in the page. */
async function findFaults(runOnly) {
  const { violations } = await axe.run({ runOnly, preload: false, resultTypes: ["violations"] });
  const faults = violations.flatMap(({ id, nodes }) =>
    nodes.slice(0, 3).map((node) => `${id} at ${node.target}: ${node.failureSummary}`));
  for (const box of document.querySelectorAll("html, dialog[open]")) {
    const excess = box.scrollWidth - box.clientWidth;
    if (excess > 0) faults.push(`<${box.localName}> is ${excess} px too wide`);
  }
  return faults;
}
