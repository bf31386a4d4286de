// Says what a change of an endpoint does to the messages that wait for it.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { notice } from "../shared/widgets.js";
import { app } from "./context.js";
import { pending, retrying } from "./status.js";
import { selectsType } from "./subscription.js";

/**
 * @typedef {{eventTypes: string[] | null, channels?: string[] | null}} Subscription
 * @typedef {{eventType: string, channels: string[] | null}} Message
 */

/** How many of the queued messages, and of those that wait for a retry, are examined. */
const maxExamined = 250;

/** @type {(subscription: Subscription, message: Message) => boolean} */
function receives({ eventTypes, channels }, message) {
  return selectsType(eventTypes, message.eventType) && (channels?.some((name) => message.channels?.includes(name)) ?? true);
}

/**
 * Reports whether new names may select fewer messages. Without names, an endpoint receives all.
 * @type {(old?: string[] | null, names?: string[] | null, selects?: (names: string[], name: string) => boolean) => boolean}
 */
const selectsFewer = (old, names, selects = (names, name) => names.includes(name)) =>
  Boolean(names && (!old || old.some((name) => !selects(names, name))));

/**
 * Asks before a new subscription drops waiting messages, and reports whether to save it.
 * @param {Subscription & {id: string, polling?: boolean}} endpoint
 * @param {Partial<Subscription>} changed
 */
export async function confirmSubscription(endpoint, changed) {
  if (endpoint.polling || !(selectsFewer(endpoint.eventTypes, changed.eventTypes, selectsType) || selectsFewer(endpoint.channels, changed.channels))) return true;
  /** @type {{data: Message[], done: boolean}[]} */
  const pages = await Promise.all([pending, retrying].map((status) =>
    app.get(path`/endpoint/${endpoint.id}/msg`, { status, limit: maxExamined, with_content: false })));
  const dropped = pages.flatMap(({ data }) => data).filter((message) => !receives({ ...endpoint, ...changed }, message)).length;
  const isExact = pages.every(({ done }) => done);
  if (isExact && dropped === 0) return true;
  const amount = dropped > 0 ? `${isExact ? "" : "At least "}${count(dropped, "waiting message")} will` : "Some of the waiting messages may";
  return formDialog({ title: "Drop waiting messages?", submit: "Save and drop", danger: true, onSubmit: () => true },
    h("p", {}, h("strong", {}, `${amount} be canceled`), ", because the endpoint will not receive their event type or channel. ",
      "So will any further such message that arrives before you save. ",
      "If you undo the change, a replay of what it missed sends them."));
}

/**
 * Warns of the messages that wait for an endpoint at this moment, if there are any.
 * @param {{id: string}} endpoint
 * @param {string} fate Follows "3 waiting messages".
 */
export async function waitingWarning({ id }, fate) {
  const { waiting } = await app.get(path`/endpoint/${id}/health`);
  return waiting > 0 && notice("warn", `${count(waiting, "waiting message")} ${fate}.`);
}
