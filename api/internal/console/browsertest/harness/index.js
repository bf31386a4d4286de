// The harness of the browser tests: a real server, a receiver and Chromium, all on loopback.
// Everything that a test file starts is stopped after its last test.
//
// HAREPOST_TEST_PROGRAM  the binary to run
// CHROMIUM               the browser to run
// SCREENSHOTS=dir        writes screenshots of each checked view
// ASSETS=disk            serves the assets of the working tree instead of the embedded ones

export { openPage, tabTo } from "./browser.js";
export { makeCertificate } from "./certificate.js";
export { faultAt, loseResponse, slowDoubleClick } from "./form.js";
export { startReceiver, startSite } from "./receiver.js";
export { startServer, withDefaults } from "./server.js";
export { steps } from "./steps.js";
export { checkPage, checkView, screenshot } from "./view.js";
export { until } from "./wait.js";

/** Text that becomes an element, and fails the test, if a page treats it as HTML. */
export const MARKUP = "<img src=x onerror=alert(1)><b>bold</b>";
