/**
 * Waits until a form shows an error beside the field with a label.
 * @param {import("playwright-core").Page | import("playwright-core").Locator} scope
 * @param {string} label
 * @param {string | RegExp} text
 */
export function faultAt(scope, label, text) {
  return scope.getByLabel(label, { exact: true }).locator("..").locator(".field-error").getByText(text).waitFor();
}
