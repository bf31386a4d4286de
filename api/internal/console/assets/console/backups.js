// The scheduled backups, in the overview.

import { h } from "../shared/dom.js";
import { bytes, count } from "../shared/format.js";
import { time } from "../shared/time.js";
import { badge, button, toast } from "../shared/widgets.js";
import { may, serverAPI } from "./session.js";

/**
 * @typedef {object} Backups
 * @property {string} target
 * @property {{created_at: string, bytes: number} | null} last
 * @property {string} next_at
 * @property {string} [next_by]
 * @property {boolean} running
 * @property {string} [error]
 * @property {number} [other_stores]
 * @property {{whole_until: string, error?: string}} [log]
 */

/**
 * @param {Backups | undefined} backups
 * @param {boolean} isCopy
 * @returns {[string, import("../shared/dom.js").Child][]} Rows of the disk's facts.
 */
export function backupFacts(backups, isCopy) {
  if (isCopy) return [["Last backup", "None until the server is activated"]];
  if (!backups) return [["Last backup", ["Not scheduled", h("small", {}, "The server's --backup-to schedules backups.")]]];
  const { last, target, running, next_at: next, next_by: latest, other_stores: others, log, error } = backups;
  const beside = others ? `, beside ${count(others, "other store")}` : "";
  /** @param {string} reason */
  const failure = (reason) => [badge("bad", "Failed"), h("small", {}, reason)];
  return [
    ["Last try to back up", error && failure(error)],
    [error ? "Last good backup" : "Last backup", [
      last ? [time(last.created_at), `, ${bytes(last.bytes)}`] : "None known",
      h("small", {}, `In ${target}${beside}. `, running ? "One is running." : [latest ? "Next at the latest: " : "Next: ", time(latest ?? next), "."]),
    ]],
    ["Continuous backup up to", log && [time(log.whole_until), " ",
      log.error ? failure(log.error) : h("small", {}, "A restore has everything before that time.")]],
  ];
}

/**
 * The button that starts a backup into the server's target, if the session may.
 * @param {() => Promise<void>} refresh
 */
export function backUpButton(refresh) {
  return may("full") && button("Back up now", async () => {
    await serverAPI.post("/backups");
    toast("The backup is requested. Its result appears here.");
    await refresh();
  }, { class: "small" });
}
