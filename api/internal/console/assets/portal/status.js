// The status of a message at one endpoint.

import { h } from "../shared/dom.js";
import { fromNow, time } from "../shared/time.js";
import { badge } from "../shared/widgets.js";

// The API's values for `status`.
export const succeeded = 0;
export const failed = 2;
export const retrying = 3;

/** Shows whether a message has arrived, and otherwise when its next attempt is. */
export function deliveryStatus({ status, nextAttempt }, endpoint) {
  if (status === succeeded) return badge("good", "Delivered");
  if (!nextAttempt) return [badge("bad", "Failed"), h("small", {}, "No retry is planned")];
  const when = (value) => (new Date(value) > Date.now() ? fromNow(value) : "is due");
  return [
    badge("warn", "Retrying"),
    h("small", {}, "Next attempt ", time(nextAttempt, when), endpoint.disabled && ", if enabled"),
  ];
}
