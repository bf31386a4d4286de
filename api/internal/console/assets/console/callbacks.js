// The callbacks of a delivery, with the deliveries that they have caused.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { count, duration } from "../shared/format.js";
import { table } from "../shared/table.js";
import { breakableURL, card } from "../shared/widgets.js";
import { href } from "./session.js";

/**
 * @typedef {object} Callback
 * @property {string} target
 * @property {string} method
 * @property {number} max_attempts
 * @property {number} delay_ms
 * @property {boolean} each_attempt
 * @property {{attempt: number, queue_id: string}[]} deliveries
 */

const maxLinks = 5;

/** @param {Callback} callback */
function targetCell({ method, target, max_attempts: attempts, delay_ms: delay }) {
  return [
    `${method} `, breakableURL(target),
    h("small", {}, `Up to ${count(attempts, "attempt")}`, delay > 0 && `, after a delay of ${duration(delay)}`),
  ];
}

/** @param {Callback} callback */
function reportsCell({ deliveries }) {
  if (deliveries.length === 0) return h("span", { class: "muted" }, "None");
  return h("div", { class: "stack tight" },
    deliveries.slice(-maxLinks).reverse().map(({ attempt, queue_id: id }) =>
      h("a", { href: href(path`/deliveries/${id}`) }, `Report of attempt ${attempt}`)),
    deliveries.length > maxLinks && h("small", {}, `and ${deliveries.length - maxLinks} earlier`));
}

/** @param {{queue_id: string, callback?: Callback, failure_callback?: Callback}} delivery */
export function callbacksCard({ queue_id: id, callback, failure_callback: onFailure }) {
  const rows = [
    ...(callback ? [{ ...callback, when: callback.each_attempt ? "After each attempt" : "After the last attempt" }] : []),
    ...(onFailure ? [{ ...onFailure, when: "If it fails permanently" }] : []),
  ];
  return rows.length > 0 && card({
    title: "Callbacks",
    description: "Each report is a delivery of its own.",
    actions: rows.some((row) => row.deliveries.length > 0) &&
      h("a", { class: "button", href: href("/deliveries", { callback_of: id }) }, "Show all reports"),
  }, table({
    label: "Callbacks",
    rows,
    columns: [
      { title: "When", cell: (row) => row.when },
      { title: "Target", class: "wide", cell: targetCell },
      { title: "Reports", cell: reportsCell },
    ],
  }));
}
