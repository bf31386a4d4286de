// What the forms of applications, endpoints and event types have in common.

import { keepDigits } from "../shared/api.js";
import { FieldError, textarea } from "../shared/form.js";
import { reasonAt, refusalOf } from "../shared/refusal.js";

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

/**
 * Parses a field that holds a JSON object, or throws a FieldError.
 * @param {string} field
 * @param {string} text
 * @returns {Record<string, any>}
 */
export function readObject(field, text) {
  let object;
  try {
    object = readJSON("This", text);
  } catch (error) {
    throw new FieldError(field, /** @type {Error} */ (error).message);
  }
  if (!/^\s*(\{|$)/.test(text)) throw new FieldError(field, "This must be a JSON object, in braces.");
  return object;
}

/**
 * Like readObject, for an object whose values are all strings.
 * @param {string} field
 * @param {string} text
 * @returns {Record<string, string>}
 */
export function readStrings(field, text) {
  const object = readObject(field, text);
  const wrong = Object.keys(object).find((name) => typeof object[name] !== "string");
  if (wrong !== undefined) throw new FieldError(field, `The value of ${wrong} must be text, in quotes.`);
  return object;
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
 * Returns a function that throws an error again, as a FieldError if either API names a field.
 * A form needs it only for fields whose names differ from the API's.
 * @param {(name: string) => string | undefined} fieldOf Finds the form's field for the API's name.
 * @returns {(error: unknown) => never}
 */
export function atField(fieldOf) {
  return (error) => {
    const refusal = refusalOf(error);
    const field = refusal && fieldOf(refusal.name);
    throw field ? new FieldError(field, reasonAt(field, refusal)) : error;
  };
}
