import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { axePath } from "./packages.js";

export const WIDE = { width: 1200, height: 800 };
const NARROW = { width: 360, height: 740 };

const ALL_RULES = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];

// Two looks cover both themes and both widths. The other two are for screenshots.
const LOOKS = [
  { name: "dark-wide", colorScheme: "dark", viewport: WIDE },
  { name: "dark-narrow", colorScheme: "dark", viewport: NARROW, checked: true },
  { name: "light-narrow", colorScheme: "light", viewport: NARROW },
  { name: "light-wide", colorScheme: "light", viewport: WIDE, checked: true },
];

// Axe is slow, so only these runs use it on every view and in both looks.
const AXE_EVERYWHERE = process.env.HAREPOST_RELEASE_CHECK === "true" || Boolean(process.env.SCREENSHOTS);

/**
 * Checks that the current view, which must have loaded, does not scroll sideways at either width.
 * In `make release-check`, axe must also find nothing in either theme. It leaves the page light and wide.
 * @param {string} name of the screenshots
 */
export async function checkView(page, name) {
  const dir = process.env.SCREENSHOTS;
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
      const found = [...(AXE_EVERYWHERE ? await runAxe(page) : []), ...await page.evaluate(findOverflow)];
      faults.push(...found.map((fault) => `${name}, ${look.name}: ${fault}`));
    }
  }
  assert(faults.length === 0, faults.join("\n"));
}

/** Like checkView, but axe runs at least once. Each page has one such check, of its fullest view. */
export async function checkPage(page, name) {
  await checkView(page, name);
  if (!AXE_EVERYWHERE) {
    const faults = await runAxe(page);
    assert(faults.length === 0, `${name}: ${faults.join("\n")}`);
  }
}

/** Like checkView, but only if screenshots are wanted: for a view that differs little from a checked one. */
export async function screenshot(page, name) {
  if (process.env.SCREENSHOTS) await checkView(page, name);
}

async function runAxe(page) {
  if (!(await page.evaluate(() => "axe" in window))) {
    await page.evaluate(readFileSync(axePath, "utf8"));
  }
  return page.evaluate(findViolations, ALL_RULES);
}

/** Runs in the page. */
async function findViolations(runOnly) {
  const { violations } = await axe.run({ runOnly, preload: false, resultTypes: ["violations"] });
  return violations.flatMap(({ id, nodes }) =>
    nodes.slice(0, 3).map((node) => `${id} at ${node.target}: ${node.failureSummary}`));
}

/** Runs in the page. */
function findOverflow() {
  return [...document.querySelectorAll("html, dialog[open]")]
    .filter((box) => box.scrollWidth > box.clientWidth)
    .map((box) => `<${box.localName}> is ${box.scrollWidth - box.clientWidth} px too wide`);
}
