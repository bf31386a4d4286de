// The result of a replay, for the console's jobs and the portal's tasks. A replay ends when it has asked
// for its attempts, so their results count, and not its own status.

import { h } from "./dom.js";
import { number } from "./format.js";

/**
 * @typedef {object} Attempts The server follows only the first deliveries of a replay.
 * @property {number} delivered
 * @property {number} failed Their attempt has failed, and no retry has succeeded since.
 * @property {number} waiting Their attempt has not ended yet.
 */

/**
 * Returns the tone and the name of a finished replay. It is green only if all deliveries are known to have arrived.
 * @param {Attempts | undefined} attempts
 * @param {number} replayed
 * @returns {[import("./widgets.js").Tone, string]}
 */
export function replayOutcome(attempts, replayed) {
  if (!attempts && replayed > 0) return ["neutral", "Result not known"]; // as after a restart
  if (attempts?.failed) return attempts.delivered + attempts.waiting > 0 ? ["warn", "Partly failed"] : ["bad", "Failed"];
  if (attempts?.waiting) return ["info", "Sending"];
  // The server also follows a message that the replay has skipped because it was on its way.
  return replayed > 0 && attempts && attempts.delivered >= replayed ? ["good", "Delivered"] : ["neutral", "Done"];
}

/**
 * Returns words such as "4 of 7 delivered, 1 failed, 2 waiting for their attempt".
 * @param {Attempts} attempts
 * @param {number} replayed
 * @param {{failed?: string, waiting?: string}} [urls] The lists that have these deliveries.
 */
export function replayResult({ delivered, failed, waiting }, replayed, urls = {}) {
  const followed = delivered + failed + waiting;
  /** @type {(text: string, href?: string) => import("./dom.js").Child} */
  const part = (text, href) => [", ", href ? h("a", { href }, text) : text];
  return [
    `${number(delivered)} of ${followed < replayed ? "the first " : ""}${number(followed)} delivered`,
    failed > 0 && part(`${number(failed)} failed`, urls.failed),
    waiting > 0 && part(`${number(waiting)} waiting for ${waiting === 1 ? "its" : "their"} attempt`, urls.waiting),
  ];
}
