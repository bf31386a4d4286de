// What the forms of applications, endpoints and event types have in common.

import { APIError, keepDigits } from "../shared/api.js";
import { textarea } from "../shared/form.js";

/**
 * A field for a JSON object. It is empty for an empty object.
 * @param {string} label
 * @param {{value?: object | null} & Record<string, unknown>} options
 */
export function jsonField(label, { value, ...attributes }) {
  const text = value && Object.keys(value).length > 0 ? JSON.stringify(value, null, 2) : "";
  return textarea(label, { value: text, ...attributes });
}

/**
 * Parses the text of a jsonField, or throws an error for the user.
 * @param {string} label
 * @param {string} text
 * @returns {object}
 */
export function readJSON(label, text) {
  try {
    return JSON.parse(text.trim() || "{}", keepDigits);
  } catch (error) {
    throw new Error(`${label} is not valid JSON: ${/** @type {Error} */ (error).message}`, { cause: error });
  }
}

/** @param {object} [value] */
export function metadataField(value) {
  const hint = "Optional. A JSON object of strings, which the customer can read too.";
  return jsonField("Metadata", { name: "metadata", value, rows: 3, placeholder: '{"plan": "pro"}', hint });
}

/**
 * Returns the words of a list with commas or spaces, or null if it has none.
 * @param {string} text
 */
export function readNames(text) {
  const names = text.split(/[\s,]+/).filter(Boolean);
  return names.length > 0 ? names : null;
}

/**
 * Returns the fields that differ from an object's. Sending only these keeps concurrent edits of others.
 * @param {Record<string, unknown>} old
 * @param {Record<string, unknown>} fields
 */
export function changes(old, fields) {
  return Object.fromEntries(Object.entries(fields)
    .filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(old[name])));
}

/**
 * Returns a function that throws an error again. If that is about fields, it names them as a form does.
 * @param {Record<string, string>} labels By the API's names.
 * @returns {(error: unknown) => never}
 */
export function withLabels(labels) {
  /** @param {{loc: string[], msg: string}} problem */
  const sentence = ({ loc: [, field], msg }) => `${labels[field] ?? field}: ${msg}`;
  return (error) => {
    if (!(error instanceof APIError) || error.status !== 422) throw error;
    throw new Error(error.body.detail.map(sentence).join("; "));
  };
}
