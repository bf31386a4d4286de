// An endpoint's state in words, and its last day as a chart.

import { resultName } from "../shared/causes.js";
import { smallChart } from "../shared/chart.js";
import { conditionLine, isComplete, ofEndpoint } from "../shared/conditions.js";
import { h } from "../shared/dom.js";
import { count, number, percent } from "../shared/format.js";
import { countdown, shortTime, time } from "../shared/time.js";
import { badge } from "../shared/widgets.js";
import { attemptURL } from "./attempts.js";

/**
 * @typedef {{start: string, success: number, fail: number}} Hour
 * @typedef {import("../shared/widgets.js").Tone} Tone
 * @typedef {import("../shared/conditions.js").List} List
 *
 * @typedef {object} Health
 * @property {"healthy" | "failing" | "disabled" | "paused" | "idle" | "unknown"} state
 * @property {string | null} failingSince
 * @property {string | null} lastSuccessAt
 * @property {{error: string, responseStatusCode: number, text: string, at: string, msgId: string,
 *   attemptId?: string} | null} cause
 * @property {number} waiting
 * @property {string | null} nextAttemptAt
 * @property {string | null} disabledReason
 * @property {Hour[] | null} lastDay
 *
 * @typedef {{id: string, url: string, disabled: boolean, createdAt: string, health: Health}} Endpoint
 */

/** @type {Record<Health["state"], [Tone, string]>} Only a condition says that something is wrong. */
const states = {
  healthy: ["good", "Healthy"],
  failing: ["info", "Recent failure"],
  disabled: ["neutral", "Disabled"],
  paused: ["info", "Paused"],
  idle: ["neutral", "Idle"],
  unknown: ["neutral", "Enabled"],
};

/** @type {Record<string, string>} */
const disabledReasons = {
  failing: "Its attempts kept failing.",
  receiver: "Its server asked for that with the response header webhook-delivery: disable.",
};

const series = [
  { field: "success", name: "Succeeded", tone: "good", format: number },
  { field: "fail", name: "Failed", tone: "bad", format: number },
];

/**
 * Returns the tone and name of an endpoint's plain state, or null if a condition replaces it.
 * @param {{id: string}} endpoint
 * @param {Health["state"]} state
 * @param {List} list
 */
export function plainState(endpoint, state, list) {
  const own = ofEndpoint(list, endpoint);
  if (state === "disabled") return own.some(({ kind }) => kind === "endpoint_disabled") ? null : states.disabled;
  if (own.length > 0) return null;
  return states[!isComplete(list) && (state === "healthy" || state === "idle") ? "unknown" : state];
}

/**
 * Returns words such as "Failing since 14:02", from an endpoint's conditions or else its plain state.
 * @param {{id: string}} endpoint
 * @param {Health["state"]} state
 * @param {List} list
 */
export function stateBadges(endpoint, state, list) {
  const plain = plainState(endpoint, state, list);
  return [...ofEndpoint(list, endpoint).map(conditionLine), ...(plain ? [badge(...plain)] : [])].map((part) => h("div", {}, part));
}

/**
 * Returns a sentence such as "60 messages waiting, next try in 12 s.", if any message waits.
 * @param {Health} health
 */
export function backlog({ state, waiting, nextAttemptAt }) {
  const isStopped = state === "disabled" || state === "paused";
  return waiting > 0 && [`${count(waiting, "message")} waiting`, nextAttemptAt && !isStopped && [", next try ", countdown(nextAttemptAt)], "."];
}

/**
 * Says why an endpoint is paused or disabled, and why its last attempt failed.
 * @param {Endpoint} endpoint
 * @param {boolean} [inFull] Whether to include the error's text.
 */
export function stateReason({ id, health: { state, cause, disabledReason } }, inFull = false) {
  const failure = cause && [
    "Last attempt: ",
    h("a", { href: attemptURL({ id: cause.attemptId, msgId: cause.msgId, endpointId: id }) },
      resultName(cause.error, cause.responseStatusCode) ?? "No response"),
    inFull && cause.text && ` (${cause.text.replace(/^\d{3} /, "")})`,
    ", ", time(cause.at, shortTime), ".",
  ];
  switch (state) {
    case "paused": return "The sender has paused it.";
    case "disabled": return disabledReason && [disabledReasons[disabledReason], " ", failure];
    default: return failure;
  }
}

/**
 * Sums up the attempts of the last day in words.
 * @param {Hour[]} hours
 */
function daySummary(hours) {
  const success = hours.reduce((sum, hour) => sum + hour.success, 0);
  const total = hours.reduce((sum, hour) => sum + hour.fail, success);
  return total > 0 ? `${count(total, "attempt")}, ${percent(success / total)} succeeded` : null;
}

/**
 * A chart of a single hour would be one bar, which says nothing.
 * @param {Hour[]} hours
 */
const isWorthChart = (hours) => hours.filter((hour) => hour.success + hour.fail > 0).length > 1;

/**
 * The last day, for a row of a table.
 * @param {Health} health
 */
export function dayCell({ lastDay }) {
  if (!lastDay) return null;
  const summary = daySummary(lastDay);
  if (!summary) return h("span", { class: "muted" }, "No attempts");
  const lastFailure = lastDay.findLast((hour) => hour.fail > 0);
  const label = lastFailure ? `the last failure in the hour from ${shortTime(lastFailure.start)}` : "no failures";
  return [h("small", {}, summary), isWorthChart(lastDay) && smallChart(`Attempts per hour, with ${label}`, lastDay, series)];
}
