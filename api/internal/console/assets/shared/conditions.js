// Renders the server's list of conditions. No view has its own rule for what is wrong.

import { APIError } from "./api.js";
import { copyable } from "./copy.js";
import { h } from "./dom.js";
import { count, number } from "./format.js";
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
 * @property {string} owner
 * @property {string} title
 * @property {Subject} subject
 * @property {string} since
 * @property {string} cause
 * @property {{text: string, command?: string | null}} next_step
 * @property {string} [cause_id] The condition that describes a shared cause best.
 * @property {Condition[]} [effects] Other conditions that follow from this one, and share its line.
 *
 * @typedef {object} List
 * @property {Condition[]} data The most severe first.
 * @property {{kind: string, severity: string, title: string, total: number, customers?: number}[]} kinds
 * @property {string} [failure] Why it could not be read.
 *
 * @typedef {object} Extras What a view adds to a condition.
 * @property {Child} [owners] Follows the severity of a line.
 * @property {Child} [explanation] Replaces the server's sentence about its cause.
 * @property {Child} [actions] Links and buttons.
 */

/** The most conditions of one kind that the server lists. */
const maxListed = 1000;

/** More conditions of one kind than this share a line. */
const maxLinesPerKind = 2;

/** Further lines are folded, so that the overview's figures and chart stay on the first screen. On a phone, lines wrap. */
const maxLines = () => matchMedia("(width >= 60rem)").matches ? 5 : 3;

/** @type {Record<string, [Tone, string]>} */
const severities = { error: ["bad", "Error"], warning: ["warn", "Warning"], notice: ["info", "Notice"] };

/**
 * A customer's failing endpoint is only a notice for the company, but has the same colour on every page.
 * @param {{severity: string, kind?: string}} condition
 * @returns {Tone}
 */
export const toneOf = ({ severity, kind }) => (kind === "endpoint_failing" ? "warn" : severities[severity]?.[0] ?? "warn");

/**
 * Reads the list. If that fails, the result is empty and has the failure, and the view still loads.
 * @param {{get: (route: string, query: object) => Promise<any>}} client
 * @param {object} [query]
 * @returns {Promise<List>}
 */
export function loadConditions(client, query) {
  return client.get("/conditions", { limit: maxListed, ...query }).catch((error) => {
    if (!(error instanceof APIError)) throw error;
    return { data: [], kinds: [], failure: error.message };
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
 * Returns a list without some of its conditions.
 * @param {List} list
 * @param {(condition: Condition) => unknown} isLeftOut
 * @returns {List}
 */
export function without(list, isLeftOut) {
  const leftOut = list.data.filter(isLeftOut);
  const kinds = list.kinds.map((entry) => ({ ...entry, total: entry.total - leftOut.filter(({ kind }) => kind === entry.kind).length }));
  return { ...list, data: list.data.filter((condition) => !isLeftOut(condition)), kinds: kinds.filter(({ total }) => total > 0) };
}

/**
 * Moves each condition whose cause the list has into the effects of that cause.
 * @param {List} list
 * @returns {List}
 */
function groupByCause(list) {
  /** @type {(effect: Condition, cause: Condition) => boolean} */
  const follows = (effect, cause) => effect.cause_id === cause.id && effect !== cause;
  const causes = list.data.filter(({ id, cause_id: causeID }) => id === causeID);
  const rest = without(list, (condition) => causes.some((cause) => follows(condition, cause)));
  return { ...rest, data: rest.data.map((cause) => ({ ...cause, effects: list.data.filter((effect) => follows(effect, cause)) })) };
}

/** @param {Condition} condition */
const severityName = ({ severity }) => severities[severity]?.[1] ?? severity;

/**
 * Shows what to do about a condition.
 * @param {Condition} condition
 */
function advice({ next_step: step }) {
  return [
    h("p", {}, h("strong", {}, "Next step: "), step.text),
    step.command && copyable(`the command ${step.command}`, step.command),
  ];
}

/**
 * Shows one condition in full.
 * @param {Condition} condition
 * @param {Extras} [extras]
 */
export function conditionBox(condition, { explanation, actions } = {}) {
  return h("div", { class: `condition notice stack tight ${toneOf(condition)}`, "data-key": condition.id, "data-kind": condition.kind },
    h("div", { class: "condition-head" },
      h("p", { class: "state" }, conditionLine(condition)),
      h("small", {}, severityName(condition))),
    explanation || h("p", {}, condition.cause),
    advice(condition),
    actions && h("div", { class: "row" }, actions));
}

/**
 * A line that opens to its content. On a wide screen, its text is cut off while it is closed.
 * @param {Record<string, unknown>} attributes
 * @param {{label?: Child, text: Child, end?: Child}} summary
 * @param {...Child} content
 */
function line(attributes, { label, text, end }, ...content) {
  return h("details", attributes,
    h("summary", {}, label, " ", h("span", { class: "line-text" }, text), " ", end && h("span", { class: "line-end" }, end)),
    content);
}

/**
 * Shows a condition and its effects as one line, which opens to their advice.
 * @param {Condition} condition
 * @param {(condition: Condition) => Extras} extrasOf
 * @returns {HTMLElement}
 */
function causeLine(condition, extrasOf) {
  const { id, kind, title, cause, since, effects = [] } = condition;
  const { owners, actions } = extrasOf(condition);
  const end = [effects.map((effect) => [badge("neutral", effect.title), " "]), "since ", time(since, shortTime)];
  return line({ class: "condition", "data-key": id, "data-kind": kind }, { label: badge(toneOf(condition), title), text: cause, end },
    h("div", { class: "stack tight" },
      advice(condition),
      h("div", { class: "row spread" }, h("div", { class: "row" }, actions), h("small", {}, severityName(condition), owners))),
    effects.map((effect) => causeLine(effect, extrasOf)));
}

/**
 * Shows the lines of the conditions that the server has listed, out of a total.
 * @param {Condition[]} conditions
 * @param {number} total
 * @param {(condition: Condition) => Extras} extrasOf
 */
function listedLines(conditions, total, extrasOf) {
  return [
    conditions.map((condition) => causeLine(condition, extrasOf)),
    total > conditions.length && h("small", {}, `Only the newest ${number(conditions.length)} are listed.`),
  ];
}

/**
 * Returns a line for each condition, or one line for a kind that has many.
 * @param {List} list
 * @param {(condition: Condition) => Extras} extrasOf
 */
function conditionLines(list, extrasOf) {
  const { data, kinds } = groupByCause(list);
  const lines = kinds.flatMap(({ kind, severity, title, total }) => {
    const conditions = data.filter((condition) => condition.kind === kind);
    if (total <= maxLinesPerKind) return conditions.map((condition) => causeLine(condition, extrasOf));
    const summary = { label: badge(toneOf({ severity }), title), text: `${number(total)} in all` };
    return line({ "data-key": kind }, summary, listedLines(conditions, total, extrasOf));
  });
  if (lines.length <= maxLines()) return lines;
  const rest = lines.splice(maxLines() - 1);
  return [...lines, line({ "data-key": "more" }, { text: `${rest.length} more` }, rest)];
}

/**
 * Lists conditions as lines, if there are any.
 * @param {List} list
 * @param {(condition: Condition) => Extras} extrasOf
 */
export function conditionList(list, extrasOf) {
  return list.kinds.length > 0 && h("div", { class: "lines", "data-key": "lines" }, conditionLines(list, extrasOf));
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
  const customers = customersLine(list, extrasOf);
  const worst = own.kinds.find(({ severity }) => severity !== "notice");
  let title = worst ? "Needs attention" : "No errors or warnings";
  if (own.kinds.length === 0) title = customers ? "Nothing is wrong on your side" : "Nothing is wrong";
  return h("section", { class: "lines", "aria-label": "Conditions" },
    h("div", { class: `verdict ${worst ? toneOf(worst) : "good"}`, role: worst && "alert" }, h("h2", {}, title)),
    conditionLines(own, extrasOf),
    customers);
}

/**
 * Returns words such as "50 failing endpoints" for the customers' conditions of one kind.
 * @param {List["kinds"][number]} entry
 */
function customersSummary({ kind, title, customers = 0 }) {
  if (kind === "endpoint_failing") return count(customers, "failing endpoint");
  if (kind === "dead_letters") return "Some messages have become dead letters"; // one condition has all dead letters of an account
  return `${title} (${number(customers)})`;
}

/**
 * Sums up the customers' conditions in one line, if there are any.
 * @param {List} list
 * @param {(condition: Condition) => Extras} extrasOf
 */
function customersLine({ data, kinds }, extrasOf) {
  const total = kinds.reduce((sum, { customers = 0 }) => sum + customers, 0);
  const text = kinds.filter(({ customers }) => customers).map(customersSummary).join(" · ");
  return total > 0 && line({ "data-key": "customers" }, { label: badge("neutral", "Customers"), text },
    listedLines(data.filter(({ owner }) => owner === "customer"), total, extrasOf));
}
