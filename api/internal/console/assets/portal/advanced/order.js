// An endpoint's ordered delivery: its setting, and the message that the others wait for.

import { path } from "../../shared/api.js";
import { causes, splitError } from "../../shared/causes.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { replacementSaver } from "../../shared/edits.js";
import { checkbox, onlyIf, select } from "../../shared/form.js";
import { count } from "../../shared/format.js";
import { live } from "../../shared/live.js";
import { countdown, shortTime, time } from "../../shared/time.js";
import { button, card, notice, toast } from "../../shared/widgets.js";
import { app, may } from "../context.js";
import { href } from "../links.js";
import { typeLabel } from "../names.js";
import { replayButton } from "../resend.js";
import { afterDialog, routeOf } from "./setting.js";

/**
 * @typedef {import("./setting.js").Endpoint} Endpoint
 *
 * @typedef {object} First The message whose turn it is.
 * @property {string} msgId
 * @property {string} eventType
 * @property {string} timestamp
 * @property {"pending" | "retrying" | "failed"} state
 * @property {number} attempts
 * @property {string | null} error
 * @property {string | null} nextAttempt
 *
 * @typedef {{ordered: boolean, onFailure: "block" | "skip", first: First | null, waiting: number, waitingExact: boolean}} Order
 */

/**
 * @param {Endpoint} endpoint
 * @returns {Promise<Order>}
 */
export const loadOrder = (endpoint) => app.get(routeOf(endpoint, "order"));

/**
 * @param {Endpoint} endpoint
 * @param {Order} order
 */
function edit(endpoint, order) {
  /** @param {Order} current */
  const settingOf = ({ ordered, onFailure }) => [ordered, onFailure];
  const replace = replacementSaver(settingOf(order), () => loadOrder(endpoint).then(settingOf));
  /** @param {Record<string, string>} values */
  async function onSubmit({ ordered, onFailure }) {
    await replace(() => app.put(routeOf(endpoint, "order"), { ordered: Boolean(ordered), onFailure }));
  }
  return afterDialog(formDialog({ title: "Ordered delivery", submit: "Save", onSubmit },
    checkbox("Send one message at a time, in order", {
      name: "ordered", checked: order.ordered,
      hint: "For messages from now on. It is slower, and a message that is retried delays all later ones.",
    }),
    onlyIf(({ ordered }) => Boolean(ordered), select("When a message has no retry left", {
      name: "onFailure", value: order.onFailure,
      options: [["block", "Wait until it is replayed or skipped"], ["skip", "Continue with the next message"]],
    })),
    order.first?.state === "failed" && onlyIf(({ ordered, onFailure }) => !ordered || onFailure === "skip",
      notice("warn", "Saving skips ", h("code", {}, order.first.msgId), ", which blocks the order. The later messages are sent without it."))), "The setting is saved.");
}

/**
 * @param {Endpoint} endpoint
 * @param {First} first
 * @param {() => Promise<void>} refresh
 */
async function skip(endpoint, { msgId }, refresh) {
  const onSubmit = () => app.post(`${routeOf(endpoint, "order")}/skip`, { msgId }).catch((error) => {
    if (error.status === 409) error.message = "This message no longer holds up the others, so nothing was skipped.";
    throw error;
  });
  const done = await formDialog({ title: "Skip this message?", submit: "Skip", danger: true, onSubmit },
    h("p", {}, "The later messages are sent without ", h("code", {}, msgId), ". It stays failed. If you replay it, it arrives after them."));
  await refresh();
  if (done) toast("The message is skipped.");
}

/** @param {string} error */
function describeError(error) {
  const { cause, message } = splitError(error);
  return cause === "http_status" ? `HTTP ${message}` : causes[cause] ?? cause;
}

/**
 * Says which message holds up the others, and offers to replay or skip it. It is null unless one has failed.
 * @param {Endpoint} endpoint
 * @param {Order} order
 * @param {() => Promise<void>} refresh
 */
export function firstInLine(endpoint, { first, waiting, waitingExact }, refresh) {
  if (!first || first.state === "pending") return null;
  const isFailed = first.state === "failed";
  return h("div", { class: "stack tight", "data-key": first.msgId },
    h("p", {}, h("strong", {}, isFailed ? "A failed message blocks the order." : "The order waits for a retry."),
      waiting > 0 ? ` ${waitingExact ? "" : "At least "}${count(waiting, "message waits", "messages wait")} behind it.` : " New messages will wait behind it."),
    h("p", {},
      h("a", { href: href(path`/messages/${first.msgId}`, { endpoint: endpoint.id }) }, typeLabel(first.eventType)),
      " from ", time(first.timestamp, shortTime), `: ${count(first.attempts, "attempt")}`,
      first.error && `, the last with ${describeError(first.error)}`, ". ",
      isFailed ? "No retry is planned." : first.nextAttempt && ["Next try ", countdown(first.nextAttempt), "."]),
    h("div", { class: "row" },
      replayButton({ id: first.msgId }, endpoint),
      may("SkipMessages") && button("Skip this message", () => skip(endpoint, first, refresh), { class: "small danger" })));
}

/** @param {Order} order */
function describe({ ordered, onFailure }) {
  if (!ordered) return "Receive one message at a time, in the order in which they were created.";
  return `Messages are sent one at a time, in order. One with no retry left ${onFailure === "skip" ? "is skipped" : "blocks the later ones"}.`;
}

/** @param {Order} order */
function progress({ ordered, first, waiting, waitingExact }) {
  if (!first) return ordered && h("p", {}, "No message is waiting.");
  return h("p", {}, `${waitingExact ? "" : "At least "}${count(waiting + 1, "message is", "messages are")} in line.`);
}

/**
 * @param {Endpoint} endpoint
 * @param {AbortSignal} signal
 */
export async function orderCard(endpoint, signal) {
  /** @type {Order} */
  let order; // read again only while it can change by itself
  const { element } = await live({
    signal,
    load: async () => (order = order && !order.ordered && !order.first ? order : await loadOrder(endpoint)),
    render: (current, refresh) => card({
      title: "Ordered delivery",
      description: describe(current),
      actions: may("ManageEndpoint") && button(current.ordered ? "Change order" : "Set up order", () => edit(endpoint, current)),
    }, firstInLine(endpoint, current, refresh) ?? progress(current)),
  });
  return element;
}
