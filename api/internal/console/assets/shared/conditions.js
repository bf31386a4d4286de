// Renders the server's list of conditions. No view has its own rule for what is wrong.

import { APIError } from "./api.js";
import { copyable } from "./copy.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { shortTime, time } from "./time.js";
import { badge, notice } from "./widgets.js";

/**
 * @typedef {import("./dom.js").Child} Child
 * @typedef {import("./widgets.js").Tone} Tone
 *
 * @typedef {object} Subject
 * @property {string} type
 * @property {string | null} id
 * @property {string | null} node
 * @property {{id: string, name: string} | null} account
 * @property {{id: string, uid: string | null, name: string} | null} application
 *
 * @typedef {object} Condition
 * @property {string} id
 * @property {string} kind
 * @property {string} severity
 * @property {string} [owner] Absent in the list of an older release.
 * @property {string} title
 * @property {Subject} subject
 * @property {string} since
 * @property {string} cause
 * @property {{text: string, command?: string | null}} next_step
 *
 * @typedef {object} List
 * @property {Condition[]} data The most severe first.
 * @property {{kind: string, severity: string, title: string, total: number, customers?: number}[]} kinds
 * @property {string} [failure] Why it could not be read.
 *
 * @typedef {object} Extras What a view adds to a condition.
 * @property {Child} [facts] Follows its start.
 * @property {Child} [detail] Follows its cause.
 * @property {Child} [actions] Links and buttons.
 */

/** The most conditions of one kind that the server lists. */
const maxListed = 1000;

/** How many conditions of a kind are shown before the others are folded. */
const maxUnfolded = 3;

/** How many conditions of customers the overview shows. */
const maxOfCustomers = 3;

/** @type {Record<string, [Tone, string]>} */
const severities = { error: ["bad", "Error"], warning: ["warn", "Warning"], notice: ["info", "Notice"] };

/** @param {{severity: string}} condition */
export const toneOf = ({ severity }) => severities[severity]?.[0] ?? "warn";

/**
 * Reads the list. If that fails, the result is empty and has the failure, and the view still loads.
 * @param {{get: (route: string, query: object) => Promise<any>}} client
 * @param {object} [query]
 * @returns {Promise<List>}
 */
export function loadConditions(client, query) {
  return client.get("/conditions", { limit: maxListed, ...query }).catch((error) => {
    if (!(error instanceof APIError)) throw error;
    const failure = error.status === 404 ? "The server that responded runs an older release, which has no such list." : error.message;
    return { data: [], kinds: [], failure };
  });
}

/**
 * Reports whether a subject that the list does not name is known to have no condition.
 * @param {List} list
 */
export function isComplete({ data, kinds, failure }) {
  return !failure && !kinds.some(({ kind }) => kind === "check_failed") && kinds.reduce((sum, { total }) => sum + total, 0) <= data.length;
}

/**
 * Returns the destination that a condition is about, or null. An endpoint is the destination flow:ID.
 * @param {Condition} condition
 */
export function destinationOf({ subject: { type, id } }) {
  if (type === "endpoint") return `flow:${id}`;
  return type === "destination" ? id : null;
}

/**
 * Returns the conditions of one endpoint.
 * @param {List} list
 * @param {{id: string}} endpoint
 */
export const ofEndpoint = ({ data }, { id }) => data.filter((condition) => destinationOf(condition) === `flow:${id}`);

/**
 * Reports whether a kind of condition says that the server is a copy.
 * @param {{kind: string}} condition
 */
export const isOfCopy = ({ kind }) => kind === "copy" || kind === "copy_held";

/**
 * Says that the list could not be read, if so.
 * @param {List} list
 */
export function failureNotice({ failure }) {
  return failure && notice("warn", h("strong", {}, "Cannot tell whether anything is wrong."), ` ${failure}`);
}

/**
 * Returns a line such as "Failing since 14:02", for a row of a table.
 * @param {Condition} condition
 */
export function conditionLine(condition) {
  return [badge(toneOf(condition), condition.title), " since ", time(condition.since, shortTime)];
}

/**
 * Shows one condition in full.
 * @param {Condition} condition
 * @param {Extras} [extras]
 */
export function conditionBox(condition, { facts, detail, actions } = {}) {
  const { id, kind, severity, cause, next_step: step } = condition;
  return h("div", { class: `condition notice stack tight ${toneOf(condition)}`, "data-key": id, "data-kind": kind },
    h("div", { class: "condition-head" },
      h("p", { class: "state" }, conditionLine(condition), facts),
      h("small", {}, severities[severity]?.[1] ?? severity)),
    h("p", {}, cause),
    detail,
    h("p", {}, h("strong", {}, "Next step: "), step.text),
    step.command && copyable(`the command ${step.command}`, step.command),
    actions && h("div", { class: "row" }, actions));
}

/**
 * Shows a few conditions of each kind, and folds the others below their total.
 * @param {List} list
 * @param {(condition: Condition) => Extras} extrasOf
 */
export function conditionList({ data, kinds }, extrasOf) {
  return kinds.map(({ kind, title, total }) => {
    const boxes = data.filter((condition) => condition.kind === kind).map((condition) => conditionBox(condition, extrasOf(condition)));
    return [
      boxes.slice(0, maxUnfolded),
      total > maxUnfolded && h("details", { "data-key": kind },
        h("summary", {}, `${title}: ${number(total)} in all`),
        h("div", { class: "stack tight" },
          boxes.slice(maxUnfolded),
          total > boxes.length && h("small", {}, `Only the newest ${number(boxes.length)} are listed.`))),
    ];
  });
}

/**
 * Says whether anything is wrong with the server or the company, above their conditions.
 * @param {List} list
 * @param {(condition: Condition) => Extras} extrasOf
 */
export function verdict(list, extrasOf) {
  if (list.failure) return failureNotice(list);
  const own = {
    data: list.data.filter(({ owner }) => owner !== "customer"),
    kinds: list.kinds.map((kind) => ({ ...kind, total: kind.total - (kind.customers ?? 0) })).filter(({ total }) => total > 0),
  };
  const summary = customerSummary(list, extrasOf);
  if (own.kinds.length === 0) {
    const text = summary ? "Nothing is wrong on your side." : "Nothing is wrong.";
    return [notice("good", h("strong", {}, text), " No work of yours waits for a person, and no part of the server is failing."), summary];
  }
  const needsAttention = own.kinds.some(({ severity }) => severity !== "notice");
  return [
    h("section", { class: "stack tight", "aria-label": "Conditions" },
      h("div", { role: needsAttention && "alert" },
        h("h2", {}, needsAttention ? "Needs attention" : "No errors or warnings"),
        !needsAttention && h("p", { class: "muted" }, "These notices follow from what a person chose.")),
      conditionList(own, extrasOf)),
    summary,
  ];
}

/**
 * Sums up customers' conditions with their number and the newest few, if there are any.
 * @param {List} list
 * @param {(condition: Condition) => Extras} extrasOf
 */
function customerSummary({ data, kinds }, extrasOf) {
  const total = kinds.reduce((sum, { customers = 0 }) => sum + customers, 0);
  const newest = data.filter(({ owner }) => owner === "customer").slice(0, maxOfCustomers);
  return total > 0 && h("section", { class: "stack tight", "aria-label": "Customers' conditions", "data-key": "customers" },
    h("p", {},
      h("strong", {}, `Customers have ${number(total)} ${total === 1 ? "condition" : "conditions"} of their own.`),
      total > newest.length && " The newest:"),
    newest.map((condition) => h("div", { class: "condition brief", "data-key": condition.id, "data-kind": condition.kind },
      h("p", {}, conditionLine(condition), ": ", condition.cause),
      h("div", { class: "row" }, extrasOf(condition).actions))));
}
