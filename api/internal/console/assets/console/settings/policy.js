// The retry policy that an account's sends start from.

import { readNames } from "../../portal/fields.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { changes, patcher } from "../../shared/edits.js";
import { checkbox, FieldError, input, select } from "../../shared/form.js";
import { duration } from "../../shared/format.js";
import { reload } from "../../shared/router.js";
import { button, card, facts } from "../../shared/widgets.js";
import { toastSaved } from "../send-fields.js";
import { api, may } from "../session.js";

/**
 * @typedef {object} Policy
 * @property {"account" | "server"} source
 * @property {"account" | "server"} attempts_source
 * @property {"account" | "server"} [timeout_source]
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

const route = "/default-policy";

const defaultAttempts = "5 if each may have done the work, as after a timeout. " +
  "In a queue, with on_failure skip, and for a schedule: 5, and more while the receiver is unavailable.";
const defaultTimeout = "A 2xx may then stream for up to 15 minutes, and a schedule has its own timeout.";

/** @param {string} text */
function readStatus(text) {
  if (!/^\d+$/.test(text)) throw new FieldError("retry_on", `"${text}" is not a status. Write numbers with commas, as in 404, 409.`);
  return Number(text);
}

/** @param {Record<string, string>} values */
function readPolicy(values) {
  return {
    ...(values.max_attempts && { max_attempts: Number(values.max_attempts) }),
    ...Object.fromEntries(["base_delay_ms", "max_delay_ms", "timeout_ms"]
      .filter((name) => values[name]).map((name) => [name, Math.round(Number(values[name]) * 1000)])),
    attempts_source: values.max_attempts ? "account" : "server",
    timeout_source: values.timeout_ms ? "account" : "server",
    backoff: values.backoff,
    jitter: "jitter" in values ? "full" : "none",
    respect_retry_after: "respect_retry_after" in values,
    retry_on: (readNames(values.retry_on) ?? []).map(readStatus),
  };
}

/** @param {Policy} policy */
function editDialog(policy) {
  // Saving the server's attempts or timeout would name them, so their fields are empty.
  const attempts = policy.attempts_source === "server" ? undefined : policy.max_attempts;
  const timeout = policy.timeout_source === "server" ? undefined : policy.timeout_ms;
  const patch = patcher(api, route, policy);
  /** @param {Record<string, string>} values */
  function onSubmit(values) {
    const changed = changes({ timeout_source: "account", ...policy, max_attempts: attempts, timeout_ms: timeout }, readPolicy(values));
    if (Object.keys(changed).length === 0) throw new Error("Nothing is changed yet.");
    return patch(changed);
  }
  /** @type {(label: string, name: "base_delay_ms" | "max_delay_ms", min: number, max: number) => HTMLElement} */
  const seconds = (label, name, min, max) =>
    input(label, { name, type: "number", step: "any", min, max, value: policy[name] / 1000, required: true });
  return formDialog({ title: "Change the retry policy", submit: "Save", onSubmit },
    h("p", {}, "It applies to later sends. Pending deliveries keep their policy."),
    input("Attempts", {
      name: "max_attempts", type: "number", min: 1, max: 25, value: attempts,
      hint: `A number counts exactly. Empty means 25, but ${defaultAttempts}`,
    }),
    h("div", { class: "fields-row" },
      select("Backoff", { name: "backoff", value: policy.backoff, options: [["exponential", "Exponential"], ["fixed", "Fixed"]] }),
      seconds("First delay (s)", "base_delay_ms", 0.1, 60),
      seconds("Longest delay (s)", "max_delay_ms", 1, 43_200)),
    h("small", {}, "The longest delay also limits the first one."),
    checkbox("Jitter", { name: "jitter", checked: policy.jitter === "full", hint: "Wait a random time up to the delay." }),
    checkbox("Respect Retry-After", { name: "respect_retry_after", checked: policy.respect_retry_after }),
    input("Timeout (s)", {
      name: "timeout_ms", type: "number", step: "any", min: 1, value: timeout && timeout / 1000, hint: `Empty means 30. ${defaultTimeout}`,
    }),
    input("Also retried", {
      name: "retry_on", value: policy.retry_on.join(", "), hint: "Statuses such as 404, with commas. 3xx, 408, 429 and 5xx are always retried.",
    }));
}

function resetDialog() {
  return formDialog({ title: "Use the server's default?", submit: "Use the default", danger: true, onSubmit: () => api.delete(route) },
    h("p", {}, "The account's own retry policy is deleted. Pending deliveries keep it."));
}

/** @param {Promise<{warnings?: string[]} | undefined>} dialog */
async function save(dialog) {
  const saved = await dialog;
  if (!saved) return;
  await reload();
  toastSaved("The retry policy is saved.", saved);
}

/**
 * Shows the policy, with the buttons that change it.
 * @param {Policy} policy
 */
export function policyCard(policy) {
  const description = `Sends use the ${policy.source}'s default, except for the values that they set.`;
  const actions = may("full") && [
    button("Change policy", () => save(editDialog(policy))),
    policy.source === "account" && button("Use the server's default", () => save(resetDialog())),
  ];
  return card({ title: "Retry policy", description, actions }, facts([
    ["Attempts", [policy.max_attempts, policy.attempts_source === "server" && h("small", {}, `Only ${defaultAttempts}`)]],
    ["Total delay", `Up to ${duration(totalDelay(policy))}`],
    ["Backoff", policy.backoff === "fixed" ? "Fixed" : "Exponential"],
    ["First delay", [duration(policy.base_delay_ms),
      policy.base_delay_ms > policy.max_delay_ms && h("small", {}, "The longest delay shortens it.")]],
    ["Longest delay", duration(policy.max_delay_ms)],
    ["Jitter", policy.jitter === "none" ? "None" : "Full"],
    ["Timeout", [duration(policy.timeout_ms), policy.timeout_source === "server" && h("small", {}, defaultTimeout)]],
    ["Retry-After", policy.respect_retry_after ? "Respected" : "Ignored"],
    ["Also retried", policy.retry_on.join(", ")],
  ]));
}
