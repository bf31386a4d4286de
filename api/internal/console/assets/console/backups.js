// What the overview says about scheduled backups.

import { h } from "../shared/dom.js";
import { bytes, count, duration } from "../shared/format.js";
import { time } from "../shared/time.js";

/**
 * @typedef {object} Backups
 * @property {string} target
 * @property {{created_at: string, bytes: number} | null} last
 * @property {string} next_at
 * @property {number} overdue_seconds
 * @property {boolean} running
 * @property {string} [error]
 * @property {number} [other_stores]
 */

/** How late a backup may be, in seconds. The alert in deploy/prometheus has the same. */
const maxDelay = 2 * 3600;

/**
 * @param {Backups | undefined} backups
 * @returns {[string, import("../shared/dom.js").Child]} A row of the disk's facts.
 */
export function backupFact(backups) {
  if (!backups) return ["Last backup", ["Not scheduled", h("small", {}, "The server's --backup-to schedules backups.")]];
  const { last, target, running, next_at: next, other_stores: others } = backups;
  const beside = others ? `, beside ${count(others, "other store")}` : "";
  return ["Last backup", [
    last ? [time(last.created_at), `, ${bytes(last.bytes)}`] : "None known",
    h("small", {}, `In ${target}${beside}. `, running ? "One is running." : ["Next: ", time(next), "."]),
  ]];
}

/**
 * @param {Backups | undefined} backups
 * @returns {import("./problems.js").Problem[]}
 */
export function backupProblems(backups) {
  if (!backups) return [];
  const { overdue_seconds: late, error } = backups;
  if (late > maxDelay) return [["bad", `The scheduled backup is ${duration(late * 1000)} late: ${error ?? "it is still running"}.`]];
  return error ? [["warn", `The last scheduled backup had an error: ${error}.`]] : [];
}
