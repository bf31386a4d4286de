// What a destination is doing, in a word and a reason. Only its conditions say whether that is wrong.

import { resultName } from "../shared/causes.js";
import { destinationOf, isComplete } from "../shared/conditions.js";
import { fromNow, time } from "../shared/time.js";
import { failureDetail, waitingReason } from "./words.js";

const failedRecently = ({ last_error: error }) => error && Date.now() - new Date(error.at) < 60_000;

/** Names the most recent failure of a destination, with the reason if there was no response. */
export function lastError({ last_error: error }) {
  if (!error) return "Errors";
  return resultName(error.code, error.http_status) + (error.detail ? ` (${failureDetail(error.detail)})` : "");
}

/** Returns the conditions of a destination, or of one of its URLs. A host has those of its URLs too. */
export function ofDestination({ data }, { destination: name, account_id: account }) {
  return data.filter((condition) => {
    const other = destinationOf(condition);
    return (other === name || (/^https?:\/\/[^/]+$/.test(name) && other?.startsWith(`${name}/`))) &&
      (!account || condition.subject.account?.id === account);
  });
}

/** Returns the name and the reason of what slows a destination, or null. */
export function activity(destination) {
  const { waiting_for: waitingFor, probe_at: probeAt } = destination;
  const error = lastError(destination);
  if (destination.paused) return ["Paused", "No attempt starts until you resume it."];
  if (destination.endpoint_state === "disabled") return ["Disabled", "The endpoint gets no messages."];
  if (destination.breaker !== "closed") {
    const probe = new Date(probeAt) > Date.now()
      ? ["Next test attempt ", time(probeAt, fromNow), "."]
      : "The next attempt tests whether it has recovered.";
    return ["Breaker open", [`${error}. `, probe]];
  }
  if (destination.retry_after_until) {
    return ["Waiting", ["The receiver asked for a pause until ", time(destination.retry_after_until), "."]];
  }
  if (destination.behind) return ["Falling behind", "Its limit on concurrent attempts is too low."];
  if (waitingFor && waitingFor !== "due" && waitingFor !== "turn") return ["Waiting", waitingReason(destination)];
  return destination.failing_since || failedRecently(destination) ? ["Recent failure", `${error}.`] : null;
}

/** Returns the tone, the name and any reason of the state of a destination without conditions. */
export function plainState(destination, list) {
  const slowed = activity(destination);
  if (slowed) return ["info", ...slowed];
  if (destination.success_ratio === null) return ["neutral", "Idle"];
  return isComplete(list) ? ["good", "Healthy"] : ["neutral", "Active"];
}
