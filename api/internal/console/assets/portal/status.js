// The status of a message: at one endpoint, and at all of them.

import { h } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { countdown, shortTime, time } from "../shared/time.js";
import { badge } from "../shared/widgets.js";

// The API's values for `status` at one endpoint.
export const succeeded = 0;
export const pending = 1;
export const failed = 2;
export const retrying = 3;
export const canceled = 4;

/** The tone and name of each status of a whole message. */
export const messageStatuses = {
  delivered: ["good", "Delivered"],
  pending: ["warn", "Pending"],
  failed: ["bad", "Failed"],
  canceled: ["neutral", "Canceled"],
  skipped: ["neutral", "Not sent"],
  unmatched: ["neutral", "Matched no endpoint"],
};

/** @type {Record<string, string>} */
const reasons = {
  turn: "Other messages are ahead",
  order: "An earlier message of this ordered endpoint has not arrived",
  concurrency: "Other requests are in progress",
  rate: "The endpoint is at its rate limit",
  retry_after: "The endpoint's server asked for a pause",
  breaker: "Attempts are slowed while the endpoint fails",
  paused: "The sender has paused the endpoint",
  suspended: "The sender has paused the endpoint",
  proxy: "The sender has a network problem",
  resolver: "The sender has a network problem",
  sockets: "The sender has a network problem",
  copy: "This restored server does not deliver",
};

/** Returns the tone and name of a message's status at one endpoint, and the lines that explain it. */
export function explainDelivery({ status, skipped, nextAttempt, waitingFor }, endpoint) {
  if (skipped === "filter") return ["neutral", "Filtered out", "It did not match this endpoint's payload filter"];
  if (skipped) return ["neutral", "Not sent", "Accepted while this endpoint was disabled"];
  if (status === succeeded) return ["good", "Delivered"];
  if (waitingFor === "order") return ["info", "Pending: in order", reasons.order];
  if (status === canceled && !nextAttempt) return ["neutral", "Canceled", "By the sender, a change of the endpoint, or its script"];
  if (!nextAttempt) return ["bad", "Failed", "No retry is planned"];
  const isHeld = waitingFor === "breaker" && !endpoint.disabled && new Date(nextAttempt) <= Date.now(); // "is due" would mislead
  return [
    ...(status === pending ? ["info", "Pending: queued"] : ["warn", "Pending: retrying"]),
    !isHeld && ["Next try ", countdown(nextAttempt), " (", time(nextAttempt, shortTime), ")", endpoint.disabled && ", if enabled"],
    reasons[waitingFor] ?? (status === pending && waitingFor === "due" && "The sender has scheduled it"),
  ].filter(Boolean);
}

/** Shows whether a message has arrived at an endpoint, and otherwise when its next attempt is. */
export function deliveryStatus(delivery, endpoint) {
  const [tone, name, ...lines] = explainDelivery(delivery, endpoint);
  return [badge(tone, name), lines.map((line) => h("small", {}, line))];
}

/** Shows the status of a message that was read with with_status. */
export function messageStatus({ delivery }, { withWait = true } = {}) {
  const { status, counts, nextAttemptAt, waitingFor } = delivery;
  const words = { delivered: "delivered", pending: "pending", failed: "failed", canceled: "canceled", skipped: "not\u00a0sent" };
  const parts = Object.entries(words).filter(([name]) => counts[name] > 0);
  return [
    badge(...messageStatuses[status]),
    parts.length > 1 &&
      h("small", {}, "Endpoints: ", parts.map(([name, word]) => `${number(counts[name])}\u00a0${word}`).join(", ")),
    withWait && nextAttemptAt && waitingFor !== "order" && h("small", {}, "Next try ", countdown(nextAttemptAt)),
    withWait && reasons[waitingFor] && h("small", {}, reasons[waitingFor]),
  ];
}
