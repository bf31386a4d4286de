// Runs, moves and changes one pending delivery.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { changeSaver } from "../shared/edits.js";
import { input, select } from "../shared/form.js";
import { timeField } from "../shared/range.js";
import { button, toast } from "../shared/widgets.js";
import { headersField, readHeaders, refuseHiddenHeaders, refuseHiddenURL, toastSaved } from "./send-fields.js";
import { api, may, session } from "./session.js";
import { waitingReason } from "./words.js";

/**
 * @typedef {object} Pending
 * @property {string} queue_id
 * @property {string} status
 * @property {string} target
 * @property {Record<string, string>} [headers]
 * @property {number} max_attempts
 * @property {"server"} [attempts_source]
 * @property {number} [timeout_ms]
 * @property {string} [retry_delay]
 * @property {string | null} next_attempt_at
 * @property {string | null} expires_at
 * @property {string} [queue]
 * @property {string} [ordering_key]
 * @property {string} [message_id]
 */

/**
 * Returns what a person can change in a delivery, by the names of a change. The time of its next attempt is left
 * out, because each attempt moves it.
 * @param {Pending} delivery
 */
function editable({ target, headers = {}, expires_at, max_attempts, timeout_ms }) {
  return { target, expires_at, max_attempts, timeout_ms, ...byHeader(headers) };
}

/** @param {Record<string, unknown>} headers */
const byHeader = (headers) => Object.fromEntries(Object.entries(headers).map(([name, value]) => [`header ${name.toLowerCase()}`, value]));

/** @param {Pending} delivery */
const routeOf = ({ queue_id: id }) => path`/deliveries/${id}`;

/** @param {Pending} delivery */
async function runNow({ queue_id: id, status }) {
  const due = await api.post(path`/deliveries/${id}/run`, { keep_retries: status === "retrying" });
  const isHeld = ["paused", "queue", "order", "rate", "suspended", "copy"].includes(due.waiting_for);
  if (isHeld) toast(`The delivery is due, but still waits. ${waitingReason(due)}`, "warn");
  else toast("The delivery is due now.");
}

/** @param {Pending} delivery */
async function move(delivery) {
  const line = (delivery.queue && "queue") ?? (delivery.ordering_key && "ordering key");
  const moved = await formDialog({
    title: "Move the next attempt",
    submit: "Move",
    onSubmit: ({ not_before }) => api.patch(routeOf(delivery), { not_before }),
  },
  timeField("Next attempt", { name: "not_before", value: delivery.next_attempt_at ?? "", required: true }),
  h("p", {}, "This is your local time. A time in the past means now.", line && ` Later deliveries of its ${line} may have to wait for it.`));
  if (moved) toast("The next attempt is moved.");
}

/**
 * Returns the headers that were edited, with null for each removed one. A hidden value stays as it
 * is, because it has not changed.
 * @param {Record<string, string>} old
 * @param {string} text
 */
function changedHeaders(old, text) {
  const headers = readHeaders(text);
  const set = Object.fromEntries(Object.entries(headers).filter(([name, value]) => value !== old[name]?.trim?.()));
  refuseHiddenHeaders("headers", set);
  const kept = Object.keys(headers).map((name) => name.toLowerCase());
  const removed = Object.keys(old).filter((name) => !kept.includes(name.toLowerCase()));
  return { ...Object.fromEntries(removed.map((name) => [name, null])), ...set };
}

/** @type {Record<string, (text: string) => unknown>} Reads each field of the policy. Times are in seconds. */
const policyReaders = {
  max_attempts: Number,
  backoff: String,
  ...Object.fromEntries(["timeout_ms", "base_delay_ms", "max_delay_ms"]
    .map((name) => [name, (/** @type {string} */ seconds) => Math.round(Number(seconds) * 1000)])),
};

/** @param {Pending} delivery */
function policyFields({ max_attempts: attempts, attempts_source: isDefault, timeout_ms: timeout, retry_delay: expression, expires_at: expiry }) {
  const seconds = { type: "number", step: "any", placeholder: "unchanged" };
  return [
    h("div", { class: "fields-row" },
      input("Attempts allowed", {
        name: "max_attempts", type: "number", min: 1, max: 25,
        ...(isDefault ? { placeholder: `up to ${attempts}`, hint: "A number counts exactly." } : { value: attempts, required: true }),
      }),
      input("Timeout (s)", { name: "timeout_ms", min: 1, value: timeout && timeout / 1000, ...seconds })),
    h("div", { class: "fields-row" },
      select("Backoff", { name: "backoff", options: [["", "Unchanged"], ["exponential", "Exponential"], ["fixed", "Fixed"]] }),
      input("First delay (s)", { name: "base_delay_ms", min: 0.1, max: 60, ...seconds }),
      input("Longest delay (s)", { name: "max_delay_ms", min: 1, max: 43_200, ...seconds })),
    expression && h("small", {}, "A backoff or a first delay replaces the expression ", h("code", {}, expression), "."),
    timeField("Expires (optional)", { name: "expires_at", value: expiry ?? "" }),
  ];
}

/** @param {Pending} delivery */
async function edit(delivery) {
  /** @type {Record<string, string>} */
  let initial = {};
  const save = changeSaver(editable(delivery), async () => editable(await api.get(routeOf(delivery), { include: session.payloads ? "payload" : null })));
  /** @param {Record<string, string>} values */
  async function onSubmit(values) {
    /** @param {string} name */
    const edited = (name) => values[name] !== initial[name];
    if (!Object.keys(values).some(edited)) throw new Error("Nothing is changed yet.");
    if (edited("target")) refuseHiddenURL("target", values.target.trim());
    const policy = Object.entries(policyReaders).filter(([name]) => edited(name) && values[name]);
    const change = {
      ...(edited("target") && { target: values.target.trim() }),
      ...(edited("headers") && { headers: changedHeaders(delivery.headers ?? {}, values.headers) }),
      ...(edited("expires_at") && { expires_at: values.expires_at || null }),
      delivery: Object.fromEntries(policy.map(([name, read]) => [name, read(values[name])])),
    };
    const { headers = {}, delivery: policyChange, ...others } = change;
    return save({ ...others, ...policyChange, ...byHeader(headers) }, () => api.patch(routeOf(delivery), change));
  }
  const fields = h("div", { class: "stack" },
    session.payloads && [
      input("Target URL", { name: "target", value: delivery.target, required: true, inputmode: "url", autocapitalize: "off" }),
      headersField("Headers", delivery.headers,
        "One on each line. A hidden value (***) stays, but for another host you must enter it again or remove it."),
    ],
    policyFields(delivery));
  const dialog = formDialog({ title: "Change this delivery", submit: "Save", onSubmit },
    h("p", {}, "It keeps its ID, its body and the time of its next attempt."), fields);
  initial = /** @type {typeof initial} */ (Object.fromEntries(new FormData(fields.closest("form") ?? undefined)));
  const saved = await dialog;
  if (saved) toastSaved("The delivery is changed.", saved);
}

/**
 * Returns the buttons that the session may use on a pending delivery.
 * @param {Pending} delivery With its headers.
 * @param {() => Promise<void>} refresh
 */
export function changeButtons(delivery, refresh) {
  /** @type {(label: string, action: (delivery: Pending) => Promise<void>) => HTMLElement} */
  const control = (label, action) => button(label, () => action(delivery).then(refresh), { "data-key": label });
  return may("support") && [
    control("Run now", runNow),
    control("Move", move),
    may("full") && !delivery.message_id && control("Change", edit), // a message follows its endpoint
  ];
}
