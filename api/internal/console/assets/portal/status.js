// The status of a message at one endpoint.

import { h } from "../shared/dom.js";
import { fromNow, time } from "../shared/time.js";
import { badge } from "../shared/widgets.js";

// The API's values for `status`.
export const succeeded = 0;
export const pending = 1;
export const failed = 2;
export const retrying = 3;

/** @type {Record<string, string>} */
const reasons = {
  turn: "Other messages are ahead",
  concurrency: "Other requests are in progress",
  rate: "The endpoint is at its rate limit",
  retry_after: "Your server asked for a pause",
  breaker: "Attempts are slowed while your server fails",
  paused: "The sender has paused this endpoint",
  suspended: "The sender has paused this endpoint",
  proxy: "The sender has a network problem",
  resolver: "The sender has a network problem",
  sockets: "The sender has a network problem",
};

/** Shows whether a message has arrived, and otherwise when its next attempt is. */
export function deliveryStatus({ status, nextAttempt, waitingFor }, endpoint) {
  if (status === succeeded) return badge("good", "Delivered");
  if (!nextAttempt) return [badge("bad", "Failed"), h("small", {}, "No retry is planned")];
  const when = (value) => (new Date(value) > Date.now() ? fromNow(value) : "is due");
  return [
    status === pending ? badge("neutral", "Pending") : badge("warn", "Retrying"),
    h("small", {}, "Next attempt ", time(nextAttempt, when), endpoint.disabled && ", if enabled"),
    reasons[waitingFor] && h("small", {}, reasons[waitingFor]),
  ];
}
