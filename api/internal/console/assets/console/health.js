// Sums up a destination's state in a word, and gives the reason.

import { resultName } from "../shared/causes.js";
import { fromNow, time } from "../shared/time.js";
import { waitingReason } from "./words.js";

// The API's success_ratio counts rejections as successes, so only last_error reveals them.
const failedRecently = ({ last_error: error }) => error && Date.now() - new Date(error.at) < 60_000;

/**
 * Reports whether a destination is failing. Any failure sets failing_since, but a busy receiver
 * fails single attempts, and an endpoint that fails only some messages is healthy.
 * `harepost status` has the same rule.
 * @param {{failing_since: string | null, success_ratio: number | null, endpoint_state?: string}} destination
 */
export function isFailing({ failing_since: since, success_ratio: ratio, endpoint_state: state }) {
  if (!since || state === "healthy") return false;
  return state === "failing" || !ratio || Date.now() - Date.parse(since) >= 60_000;
}

/** Names the most recent failure of a destination, with the reason if there was no response. */
export function lastError({ last_error: error }) {
  if (!error) return "Errors";
  return resultName(error.code, error.http_status) + (error.detail ? ` (${error.detail})` : "");
}

/** Returns the tone, the name and the reason of the most pressing state that applies. */
export function health(destination) {
  const { waiting_for: waitingFor, success_ratio: ratio, probe_at: probeAt } = destination;
  const error = lastError(destination);
  if (destination.paused) return ["warn", "Paused", "No attempt starts until you resume it."];
  if (destination.endpoint_state === "disabled") return ["neutral", "Disabled", "The endpoint gets no messages."];
  if (destination.breaker !== "closed") {
    const probe = new Date(probeAt) > Date.now()
      ? ["Next test attempt ", time(probeAt, fromNow), "."]
      : "The next attempt tests whether it has recovered.";
    return ["bad", "Breaker open", [`Keeps failing: ${error}. `, probe]];
  }
  if (destination.retry_after_until) {
    const until = time(destination.retry_after_until);
    return ["warn", "Waiting", ["The receiver asked for a pause until ", until, "."]];
  }
  if (destination.behind) {
    return ["warn", "Falling behind", "Its limit on concurrent attempts is too low."];
  }
  if (waitingFor && waitingFor !== "due" && waitingFor !== "turn") {
    return ["warn", "Waiting", waitingReason(destination)];
  }
  if (isFailing(destination)) {
    return ["bad", "Failing", [`${error}. Failing since `, time(destination.failing_since), "."]];
  }
  if (ratio === null) return ["neutral", "Idle", "No attempt ended in the last minute."];
  if (failedRecently(destination)) return ["warn", "Recent failure", `${error}.`];
  return ["good", "Healthy", "The receiver is responding."];
}
