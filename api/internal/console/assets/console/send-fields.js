// What the forms that write a send have in common: headers, hidden values and warnings.

import { FieldError, textarea } from "../shared/form.js";
import { toast } from "../shared/widgets.js";

/**
 * Reports whether the API has put a header's value, a body or a URL in place of the real one.
 * @param {unknown} value
 */
export function isHidden(value) {
  return typeof value === "string" && /^(\*\*\*$|REDACTED:[0-9a-f]{64}$|https?:\/\/\*\*\*@)/i.test(value);
}

/**
 * A field named "headers", with a header on each line.
 * @param {string} label
 * @param {Record<string, string> | undefined} headers
 * @param {string} hint
 */
export function headersField(label, headers, hint) {
  const lines = Object.entries(headers ?? {}).map((pair) => pair.join(": "));
  const rows = Math.min(lines.length + 2, 8);
  return textarea(label, { name: "headers", value: lines.join("\n"), rows, placeholder: "Name: value", hint });
}

/**
 * Parses the text of a headersField, or throws a FieldError.
 * @param {string} text
 * @returns {Record<string, string>}
 */
export function readHeaders(text) {
  const names = new Set();
  return Object.fromEntries(text.split("\n").flatMap((line, i) => {
    if (!line.trim()) return [];
    const [, name, value] = line.match(/^\s*([^\s:]+)\s*:(.*)$/s) ?? [];
    if (!name) throw new FieldError("headers", `Line ${i + 1} is not like “Name: value”.`);
    if (names.has(name.toLowerCase())) throw new FieldError("headers", `${name} is there twice. Keep one line.`);
    names.add(name.toLowerCase());
    return [[name, value.trim()]];
  }));
}

/**
 * Throws a FieldError if a header has a placeholder, which would overwrite its real value.
 * @param {string} field
 * @param {Record<string, unknown> | undefined} headers
 */
export function refuseHiddenHeaders(field, headers) {
  const name = Object.entries(headers ?? {}).find(([, value]) => isHidden(value))?.[0];
  if (name) throw new FieldError(field, `The value of ${name} is hidden. Enter it again, or remove the header.`);
}

/**
 * Throws a FieldError if a URL has a placeholder for its user name and password.
 * @param {string} field
 * @param {unknown} url
 */
export function refuseHiddenURL(field, url) {
  if (isHidden(url)) throw new FieldError(field, "Replace *** with the user name and password, or remove ***@.");
}

/**
 * Reports a success, with what the server has ignored or corrected.
 * @param {string} text
 * @param {{warnings?: string[]}} response
 */
export function toastSaved(text, { warnings }) {
  if (warnings) toast(`${text} The server warns: ${warnings.join("; ")}.`, "warn");
  else toast(text);
}
