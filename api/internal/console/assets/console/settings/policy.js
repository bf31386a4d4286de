// The retry policy that an account's sends start from.

import { h } from "../../shared/dom.js";
import { duration } from "../../shared/format.js";
import { card, facts } from "../../shared/widgets.js";

/**
 * @typedef {object} Policy
 * @property {"account" | "server"} source
 * @property {"account" | "server"} [attempts_source]
 * @property {number} max_attempts
 * @property {"exponential" | "fixed"} backoff
 * @property {number} base_delay_ms
 * @property {number} max_delay_ms
 * @property {"full" | "none"} jitter
 * @property {number} timeout_ms
 * @property {boolean} respect_retry_after
 * @property {number[]} retry_on
 */

/**
 * Returns the sum of all delays, without jitter, in milliseconds.
 * @param {Policy} policy
 */
function totalDelay(policy) {
  const growth = policy.backoff === "fixed" ? 1 : 2;
  let total = 0;
  for (let retry = 0; retry < policy.max_attempts - 1; retry++) {
    total += Math.min(policy.base_delay_ms * growth ** retry, policy.max_delay_ms);
  }
  return total;
}

/**
 * Shows the policy, and the command that changes it.
 * @param {Policy} policy
 */
export function policyCard(policy) {
  const description = `Sends use the ${policy.source}'s default, except for the values that they set.`;
  return card({ title: "Retry policy", description }, facts([
    ["Attempts", [policy.max_attempts,
      policy.attempts_source === "server" && h("small", {}, "Only 5 in a queue, with on_failure skip, and for a schedule.")]],
    ["Total delay", `Up to ${duration(totalDelay(policy))}`],
    ["Backoff", policy.backoff === "fixed" ? "Fixed" : "Exponential"],
    ["First delay", duration(policy.base_delay_ms)],
    ["Longest delay", duration(policy.max_delay_ms)],
    ["Jitter", policy.jitter === "none" ? "None" : "Full"],
    ["Timeout", duration(policy.timeout_ms)],
    ["Retry-After", policy.respect_retry_after ? "Respected" : "Ignored"],
    ["Also retried", policy.retry_on.join(", ")],
  ]), h("p", { class: "muted" }, "Change it with ", h("code", {}, "harepost policy set"), "."));
}
