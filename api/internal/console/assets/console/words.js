// The words and colours for the API's codes. A code that is not known here is shown as it is.

import { time } from "../shared/time.js";
import { badge } from "../shared/widgets.js";
import { describeQuota, isUsedUp } from "./quota.js";

/** The tone and name of each status of a delivery. */
export const statuses = {
  queued: ["info", "Pending: queued"],
  retrying: ["warn", "Pending: retrying"],
  delivered: ["good", "Delivered"],
  rejected: ["bad", "Rejected"],
  dead_letter: ["bad", "Dead letter"],
  canceled: ["neutral", "Canceled"],
};

/** Returns the badge of a delivery's status. */
export function statusBadge(status) {
  return badge(...(statuses[status] ?? ["neutral", status]));
}

/** Shortens an error's message for a list. resultName has its HTTP status, and the attempt has its advice. */
export function failureDetail(message) {
  return message?.replace(/^\d{3}\b ?/, "").split("; ")[0];
}

/**
 * Explains why a delivery, or the first delivery of a destination, waits.
 * @param {{waiting_for?: string, held_by?: string, quota?: import("./quota.js").Quota}} waiting
 */
export function waitingReason({ waiting_for: reason, held_by: heldBy, quota }) {
  const holder =
    { url: "The URL", host: "The host", flow: "The flow", queue: "The queue" }[heldBy] ??
    "The destination";
  if (reason === "rate" && isUsedUp(quota)) {
    return [`${holder} has used its quota of ${describeQuota(quota)}, until `, time(quota.period_ends_at), "."];
  }
  return {
    due: "The next attempt is not due yet.",
    turn: "Other deliveries to its destination are ahead.",
    concurrency: `${holder} is at its limit of concurrent attempts.`,
    rate: `${holder} is at its rate limit or quota.`,
    retry_after: "The receiver asked for a pause with Retry-After.",
    breaker: `${holder} keeps failing, so its circuit breaker delays attempts.`,
    order: "An earlier delivery with the same ordering key has not been delivered.",
    queue: "Earlier deliveries of its queue have not finished.",
    paused: `${holder} is paused.`,
    suspended: "The account is suspended.",
    proxy: "The server's forward proxy is down, or rejects its credentials.",
    resolver: "The server's DNS resolver is down.",
    sockets: "The server has run out of open files or local ports.",
    copy: "This restored server does not deliver until it is activated.",
  }[reason] ?? reason;
}

/** The scopes of API keys and operator tokens. */
export const scopeNames = {
  full: "Full access",
  send: "Send only",
  read: "Read only",
  support: "Support",
  backup: "Backups only",
};
