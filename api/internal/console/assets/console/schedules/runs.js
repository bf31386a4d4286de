// The state of a schedule, its coming times and its past runs.

import { path } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { number } from "../../shared/format.js";
import { fromNow, shortTime, time } from "../../shared/time.js";
import { badge, notice } from "../../shared/widgets.js";
import { href } from "../session.js";
import { statusBadge } from "../words.js";

/**
 * @typedef {object} Run One run that was made, or consecutive ones that were not.
 * @property {string} planned_at
 * @property {string} planned_local
 * @property {"made" | "skipped" | "missed"} outcome
 * @property {number} count
 * @property {boolean} manual
 * @property {string} [queue_id]
 * @property {string} [status] Absent once retention has removed the delivery.
 * @property {string} [reason]
 *
 * @typedef {object} ListedSchedule
 * @property {string} id
 * @property {string} description
 * @property {string} cron
 * @property {string} timezone
 * @property {string} in_words
 * @property {string[]} [warnings]
 * @property {Planned[]} next_runs
 * @property {boolean} paused
 * @property {boolean} skip_if_pending
 * @property {string} target
 * @property {string} method
 * @property {string} created_at
 * @property {string} updated_at
 * @property {string | null} next_run_at
 * @property {string} [waiting_for]
 * @property {string} [key_id]
 * @property {{made: number, skipped: number, missed: number}} runs
 * @property {Run} [last_run]
 *
 * @typedef {{at: string, local: string}} Planned A time, and its reading in the schedule's zone.
 *
 * @typedef {ListedSchedule & {recent_runs: Run[], send: Record<string, any>, qstash?: true}} Schedule
 */

/** @type {Record<string, string>} */
const waitingReasons = {
  suspension: "The account is suspended.",
  storage: "The server's storage is full.",
  copy: "This restored server runs no schedule until it is activated.",
  turn: "It waits behind other runs, or for the account's rate limit.",
};

/**
 * Returns the tone and the name of a schedule's state, and why no run is made.
 * @param {ListedSchedule} schedule
 * @returns {[import("../../shared/widgets.js").Tone, string, string?]}
 */
export function stateOf({ paused, waiting_for: reason, next_run_at: next }) {
  if (paused) return ["info", "Paused", "No planned run is made until you resume it."];
  if (reason) return ["info", "Waiting", `A run is due. ${waitingReasons[reason] ?? reason}`];
  return next ? ["neutral", "Active"] : ["neutral", "Stopped", "Its expression has no further time."];
}

/**
 * Shows what became of a run, as a link if it has a delivery.
 * @param {Run} run
 */
export function runResult({ outcome, count, status, queue_id: id = "" }) {
  const times = count > 1 ? ` ${number(count)} times` : "";
  if (outcome === "skipped") return badge("neutral", `Skipped${times}`);
  if (outcome === "missed") return badge("warn", `Missed${times}`);
  return status ? h("a", { href: href(path`/deliveries/${id}`) }, statusBadge(status)) : badge("neutral", "Made");
}

/**
 * Shows where a schedule's times may not be the intended ones.
 * @param {{warnings?: string[]}} schedule
 */
export function timeWarnings({ warnings = [] }) {
  return warnings.map((text) => notice("warn", `${text[0].toUpperCase()}${text.slice(1)}.`));
}

const clock = new Intl.DateTimeFormat(undefined, {
  weekday: "short", year: "numeric", month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", timeZone: "UTC",
});

/** @param {string} local */
const withoutOffset = (local) => new Date(`${local.slice(0, 19)}Z`);

/**
 * Shows a time as the server reads it in the schedule's zone. The browser may have other rules.
 * @param {Planned} planned
 */
export const zonedTime = ({ at, local }) => time(at, () => clock.format(withoutOffset(local)));

/**
 * Lists coming times in the schedule's zone. The viewer's own time follows where it differs.
 * @param {Planned[]} times
 */
export function nextTimes(times) {
  return h("ol", { class: "next-times", "aria-label": "Next times" }, times.map(({ at, local }) => {
    const offset = local.slice(19).replace("Z", "");
    const differs = Date.parse(at) - withoutOffset(local).getTime() !== new Date(at).getTimezoneOffset() * 60_000;
    return h("li", {},
      h("span", {}, zonedTime({ at, local }), " ", h("span", { class: "muted" }, `UTC${offset}`)),
      h("small", {}, fromNow(at), differs && ` · your time: ${shortTime(at)}`));
  }));
}
