import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

import { atEnd } from "./cleanup.js";
import { chromium } from "./packages.js";
import { WIDE } from "./view.js";
import { TIMEOUT_MS } from "./wait.js";

// Chromium obeys only the last --disable-features, so this list repeats Playwright's.
const disabledFeatures = [
  "AvoidUnnecessaryBeforeUnloadCheckSync", "DestroyProfileOnBrowserClose", "HttpsUpgrades",
  "HttpsFirstBalancedModeAutoEnable", "LensOverlay", "MediaRouter", "PaintHolding",
  "SuppressFullscreenFromUnfocusedView", "ThirdPartyStoragePartitioning", "AvoidCorsURLLoaderRestartOnRedirect",
  "OptimizationHints", "NetworkTimeServiceQuerying", "AimEnabled", "PreconnectToSearch",
  // Otherwise each test starts two more processes: one for the address bar's popups, and a spare.
  "WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "SpareRendererForSitePerProcess",
];

let launched;

async function launch() {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: [
      "--disable-gpu", "--disable-quic", "--no-proxy-server", `--disable-features=${disabledFeatures}`,
      "--host-resolver-rules=MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ],
  });
  atEnd(() => browser.close());
  return browser;
}

/**
 * Opens a page with its own cookies and storage. The test fails if the page violates its CSP,
 * throws, opens a native dialog, or sends a request to another host.
 * @param {import("node:test").TestContext} t
 * @param {{url: string}} server relative addresses refer to it
 * @param {{origins?: string[]}} [options] other allowed origins, and options of the context
 */
export async function openPage(t, server, { origins = [], ...options } = {}) {
  const browser = await (launched ??= launch());
  const context = await browser.newContext({
    baseURL: server.url, viewport: WIDE, locale: "en-US", timezoneId: "America/New_York",
    reducedMotion: "reduce", permissions: ["clipboard-read", "clipboard-write"], ...options,
  });
  context.setDefaultTimeout(TIMEOUT_MS);
  const faults = await watchFaults(context, [server.url, ...origins]);
  t.after(async () => {
    await context.close();
    for (const fault of faults) t.diagnostic(fault); // an earlier failure hides the assertion
    assert.deepEqual(faults, []);
  });
  if (process.env.ASSETS === "disk") await serveAssetsFromDisk(context);
  return context.newPage();
}

async function watchFaults(context, origins) {
  const faults = [];
  context.on("weberror", (event) => faults.push(`page error: ${event.error().stack}`));
  context.on("dialog", (dialog) => {
    if (dialog.type() === "beforeunload") return dialog.accept(); // a form has unsaved edits
    faults.push(`native dialog: ${dialog.message()}`);
    return dialog.dismiss();
  });
  context.on("request", (request) => {
    const url = new URL(request.url());
    if (url.host && !origins.includes(url.origin)) faults.push(`request to another host: ${url}`);
  });
  await context.exposeFunction("reportViolation", (text) => faults.push(`CSP violation: ${text}`));
  await context.addInitScript(() => addEventListener("securitypolicyviolation", (e) => {
    reportViolation(`${e.violatedDirective} ${e.blockedURI} at ${e.sourceFile}:${e.lineNumber}`);
  }));
  return faults;
}

function serveAssetsFromDisk(context) {
  const asset = /\/console\/assets\/[^/]+\/(.+)/;
  return context.route(asset, (route) => {
    const [, name] = route.request().url().match(asset);
    return route.fulfill({ path: fileURLToPath(new URL(`../../assets/${name}`, import.meta.url)) });
  });
}

/** Presses Tab until the element has the focus. It fails if the keyboard cannot reach it. */
export async function tabTo(locator) {
  for (let presses = 0; presses < 100; presses++) {
    if (await locator.evaluate((element) => element === document.activeElement)) return;
    await locator.page().keyboard.press("Tab");
  }
  assert.fail(`Tab does not reach ${locator}`);
}
