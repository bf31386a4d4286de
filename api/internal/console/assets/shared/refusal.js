// Reads which field of a request the server has refused, and why.

import { APIError } from "./api.js";
import { sentence } from "./format.js";

/**
 * @typedef {object} Refusal
 * @property {string} name The field's path in the request, such as delivery.timeout_ms. A list's item has the list's.
 * @property {string} reason A sentence that does not name the field.
 */

/**
 * Reads the first problem of a 422 from the Svix-compatible API.
 * @param {{loc: string[], msg: string}} problem
 * @returns {Refusal}
 */
function readProblem({ loc, msg }) {
  const lacksSubject = /^(must|is|has|cannot|needs|expired) /.test(msg);
  return { name: loc.slice(1).join(".").replace(/\.\[\d+\]$/, ""), reason: sentence(lacksSubject ? `it ${msg}` : msg) };
}

/**
 * Reads a 400 from /v1.
 * @param {{error?: string, detail?: string}} body
 * @returns {Refusal | undefined}
 */
function readInvalid({ error = "", detail = "" }) {
  const [, name, index = "", reason] = error.match(/^invalid (?:send\.)?([\w.]+)(\[\d+\])?(?:: (.*))?$/s) ?? [];
  if (!name || !(reason || detail)) return undefined;
  // Beside a reason, most details only repeat the value.
  const text = reason && !detail.includes(reason) ? reason : detail;
  const subject = name + index;
  return { name, reason: sentence(text.startsWith(`${subject} `) ? text.replace(subject, index ? "a value" : "it") : text) };
}

/**
 * Returns the refusal that an error reports, if the error is about one field.
 * @param {unknown} error
 */
export function refusalOf(error) {
  if (!(error instanceof APIError) || !error.body) return undefined;
  if (error.status === 422 && Array.isArray(error.body.detail)) return readProblem(error.body.detail[0]);
  return error.status === 400 ? readInvalid(error.body) : undefined;
}

/**
 * Returns the text to show at a form's field. If the field holds several values, the text names the wrong one.
 * @param {string} field
 * @param {Refusal} refusal
 */
export function reasonAt(field, { name, reason }) {
  return name.startsWith(`${field}.`) ? `${name.slice(field.length + 1)}: ${reason}` : reason;
}
