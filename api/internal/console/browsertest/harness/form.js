/**
 * Waits until a form shows an error beside the field with a label.
 * @param {import("playwright-core").Page | import("playwright-core").Locator} scope
 * @param {string} label
 * @param {string | RegExp} text
 */
export function faultAt(scope, label, text) {
  return scope.getByLabel(label, { exact: true }).locator("..").locator(".field-error").getByText(text).waitFor();
}

/**
 * Lets the page's next change reach the server, and cuts off its response.
 * @param {import("playwright-core").Page} page
 * @param {string | RegExp} url
 */
export async function loseResponse(page, url) {
  /** @param {import("playwright-core").Route} route */
  async function lose(route) {
    if (route.request().method() === "GET") return route.fallback();
    await route.fetch();
    await route.abort();
    await page.unroute(url, lose);
  }
  await page.route(url, lose);
}

/**
 * Double-clicks as if the server were faster than the hand: the action ends between the clicks.
 * @param {import("playwright-core").Locator} control
 * @param {() => Promise<unknown>} ended Waits for the end of the action.
 */
export async function slowDoubleClick(control, ended) {
  const { mouse } = control.page();
  await control.click();
  await ended();
  await mouse.down({ clickCount: 2 });
  await mouse.up({ clickCount: 2 });
}
