// Replays messages: a single one, or many at an endpoint. Only the API's routes say resend and recover.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { fill, h } from "../shared/dom.js";
import { onlyIf, select } from "../shared/form.js";
import { count } from "../shared/format.js";
import { rangeField, readRange } from "../shared/range.js";
import { navigate, reload } from "../shared/router.js";
import { button, notice, toast } from "../shared/widgets.js";
import { app, may } from "./context.js";
import { href } from "./links.js";
import { endpointName } from "./names.js";
import { canceled } from "./status.js";

/** @typedef {{route: string, since?: string, until?: string, catchUp?: boolean, status?: number, asOf?: string}} Selection The request of a task. */

const minuteMs = 60_000;
const maxRecoveryDays = 14;

// The server counts a bounded number of messages for each request.
const maxCountRequests = 10;
const recountMs = 10_000;

const missedText = "Messages that were accepted while the endpoint was disabled, or have failed with no retry left, " +
  "or were dropped by a subscription that has been undone. Those that were canceled, skipped or aborted on purpose are left out.";

const resend = (message, endpointID) => app.post(path`/msg/${message.id}/endpoint/${endpointID}/resend`);

/** A button that replays a message, if that is possible. */
export function replayButton(message, endpoint) {
  if (!may("CreateAttempts") || endpoint.disabled || endpoint.polling) return null;
  return button("Replay", async () => {
    await resend(message, endpoint.id);
    toast("The message is being replayed.");
  }, { class: "small", "aria-label": `Replay ${message.id} to ${endpointName(endpoint)}` });
}

/** Asks for one of the newest endpoints, and sends it a message that its filters left out. */
export async function sendToDialog(message) {
  const { data } = await app.get("/endpoint", { limit: 250 });
  const options = data.filter(({ disabled, polling }) => !disabled && !polling).map((e) => [e.id, endpointName(e)]);
  if (options.length === 0) throw new Error("There is no enabled endpoint with a URL. Add or enable one first.");
  const onSubmit = ({ endpoint }) => resend(message, endpoint);
  const done = await formDialog({ title: "Send this message", submit: "Send", onSubmit },
    h("p", {}, "It is sent once, whatever event types and channels the endpoint receives."),
    select("Endpoint", { name: "endpoint", options }));
  if (done) await reload();
}

/** Returns the start of the minute of a time, but at the earliest that of a recovery's period. */
function recoveryStart(value) {
  const earliest = Date.now() - maxRecoveryDays * 24 * 60 * minuteMs;
  const start = Math.floor(new Date(value) / minuteMs) * minuteMs;
  return start > earliest ? new Date(start).toISOString() : `${maxRecoveryDays}d`;
}

/** Selects all that has not arrived at an endpoint and is not on its way. */
const allMissed = ({ createdAt }) => ({ route: "replay-missing", since: createdAt, catchUp: true });

const post = ({ id }, { route, ...body }, params) => app.post(path`/endpoint/${id}/${route}`, body, params);

/** Counts what a selection would send, up to a limit. The result's `selection` sends only those messages. */
async function countMessages(endpoint, selection, maxRequests = maxCountRequests) {
  const sum = { count: 0, expired: 0, exact: false, selection };
  for (let parts = 0, iterator; parts < maxRequests && !sum.exact; parts++) {
    const page = await post(endpoint, sum.selection, { dry_run: true, iterator });
    sum.count += page.count;
    sum.expired += page.expired;
    sum.selection = { ...selection, asOf: page.asOf };
    ({ exact: sum.exact, iterator } = page);
  }
  if (selection.catchUp && !sum.exact) {
    // The count has seen only the oldest messages, and most missed ones follow the last success.
    const latest = endpoint.health.lastSuccessAt ?? endpoint.updatedAt;
    const since = Date.parse(latest) > Date.parse(selection.since) ? latest : selection.since;
    sum.count = Math.max(sum.count, (await post(endpoint, { ...sum.selection, since }, { dry_run: true })).count);
  }
  return sum;
}

/** Counts briefly what an endpoint has missed. It resolves to null after an error, for example if the customer is over a limit. */
const countMissed = (endpoint) => countMessages(endpoint, allMissed(endpoint), 1).catch(() => null);

const isNothing = (sum) => sum.exact && sum.count === 0;

const amount = (sum) => `${sum.exact ? "" : "At least "}${count(sum.count, "message")}`;

function countNotice(sum) {
  if (sum.count === 0 && !sum.exact) return notice("info", "The messages cannot be counted beforehand.");
  return notice(isNothing(sum) ? "neutral" : "info",
    isNothing(sum) ? "There are no such messages." : [
      h("strong", {}, amount(sum)), " will be sent.",
      !sum.exact && " The rest is counted after the start.",
    ],
    sum.expired > 0 && ` ${count(sum.expired, "message")} cannot be sent, because the payload is gone.`);
}

/**
 * Says how many messages a task would send, starts it, and goes to its progress.
 * @param {object} options
 * @param {Record<string, string>} options.initial The values of the fields at first.
 * @param {(values: Record<string, string>) => Selection} options.selectionOf
 * @param {boolean} [options.optional] Whether to stay closed if there is nothing to send.
 */
async function taskDialog(endpoint, { initial, selectionOf, optional, ...dialog }, ...fields) {
  const summary = h("div", { role: "status" });
  let counted; // for the present values of the fields
  let turns = 0;

  async function recount(values) {
    const turn = ++turns;
    counted = null;
    fill(summary, notice("neutral", values ? "Counting…" : "Choose a time to count its messages."));
    if (!values) return;
    try {
      const sum = await countMessages(endpoint, selectionOf(values));
      if (turn === turns) fill(summary, countNotice(counted = sum));
    } catch (error) {
      const isTooLong = error.status === 422 && values.route === "recover" && error.message.includes(`${maxRecoveryDays} days`);
      const text = isTooLong ? `A replay of failed messages covers at most ${maxRecoveryDays} days. Choose a shorter period.` : error.message;
      if (turn === turns) fill(summary, notice("bad", text));
    }
  }
  let timer;
  function oninput({ target: { form } }) {
    recount(null);
    clearTimeout(timer);
    if (!form.checkValidity()) return;
    fill(summary, notice("neutral", "Counting…"));
    // Each digit of a year is a change.
    timer = setTimeout(() => recount(Object.fromEntries(new FormData(form))), 200);
  }
  async function onSubmit() {
    if (!counted) throw new Error("The messages have not been counted yet.");
    if (isNothing(counted)) throw new Error("There is nothing to send. Choose other messages, or cancel.");
    await post(endpoint, counted.selection);
  }

  await recount(initial);
  if (optional && counted && isNothing(counted)) return;
  if (!(await formDialog({ ...dialog, submit: "Start replay", onSubmit }, h("div", { class: "stack", oninput }, fields), summary))) return;
  await navigate(href(path`/endpoints/${endpoint.id}`));
  toast("The replay has started. It continues if you close this page.");
}

/** The name and the explanation of each choice of messages. */
const choices = {
  "recover": ["Failed, or still being retried",
    "Messages that had a failed attempt in the period and have not arrived, also older ones. They are sent now, so repair the receiver first."],
  "replay-missing": ["Missed: never sent to this endpoint",
    "Messages that were created in the period, but before the endpoint was added or while it was disabled."],
  "catch-up": ["All that has finally failed or was missed", missedText],
  "catch-up-since": ["All that has finally failed or was missed in a period", missedText],
  "canceled": ["Canceled", "Messages that were created in the period, and canceled by a person, a change of the endpoint, or its script."],
  "bulk-replay": ["Sent before, even if they arrived", "Messages that were created in the period."],
};

/** @type {Record<string, Selection>} The requests of the choices that are no route. */
const requests = {
  "catch-up-since": { route: "replay-missing", catchUp: true },
  "canceled": { route: "bulk-replay", status: canceled },
};

/** Asks which messages to replay. It proposes what the endpoint has missed, or else what has failed since it began to fail. */
export async function replayDialog(endpoint) {
  const { failingSince, waiting } = endpoint.health;
  const missed = await countMissed(endpoint);
  const initial = {
    route: missed?.count > 0 ? "catch-up" : "recover",
    // After a success the endpoint is not failing, but older messages may still wait for a retry.
    since: failingSince || waiting > 0 ? recoveryStart(failingSince) : "24h",
  };
  const options = Object.entries(choices).map(([route, [name]]) => [route, name]);
  const selectionOf = ({ route, ...range }) => (route === "catch-up" ? allMissed(endpoint) : { route, ...requests[route], ...readRange(range) });
  return taskDialog(endpoint, { title: "Replay messages", initial, selectionOf },
    select("Which messages", { name: "route", value: initial.route, options }),
    Object.entries(choices).map(([route, [, text]]) => onlyIf((values) => values.route === route, h("small", {}, text))),
    waiting > 0 && onlyIf(({ route }) => route.startsWith("catch-up"), notice("warn",
      `This leaves out ${count(waiting, "waiting message")}. To retry now, choose "${choices.recover[0]}".`)),
    onlyIf(({ route }) => route !== "catch-up", rangeField("Period", initial, { required: true })));
}

/** Offers all that an endpoint has missed. See taskDialog for the options. */
function catchUpDialog(endpoint, options) {
  return taskDialog(endpoint, { title: "Replay what it missed?", initial: {}, selectionOf: () => allMissed(endpoint), ...options },
    h("p", {}, missedText));
}

/**
 * Returns a function that loads the notice of what an endpoint has missed. Counting reads many messages, so it
 * is repeated only after a change of the endpoint's state or of its replays, and now and then while the count can change.
 */
export function missedLoader() {
  let last = {};
  return async (endpoint, tasks) => {
    if (!may("CreateAttempts") || tasks.some(({ status }) => status === "running")) return null;
    const { cause, waiting } = endpoint.health;
    const key = JSON.stringify([endpoint.updatedAt, Boolean(cause), Boolean(cause) && waiting > 0, tasks[0]?.id, tasks[0]?.data.attempts?.waiting > 0]);
    const mayDiffer = endpoint.disabled || last.sum?.count > 0 || cause?.at !== last.failedAt;
    if (key !== last.key || (mayDiffer && Date.now() - last.at > recountMs)) {
      last = { key, at: Date.now(), failedAt: cause?.at, sum: await countMissed(endpoint) };
    }
    return last.sum?.count > 0 && notice("info",
      h("span", {}, h("strong", {}, amount(last.sum), last.sum.count === 1 ? " has" : " have", " not reached this endpoint."),
        endpoint.disabled ? " Enable it to replay what it missed." : " No attempt is planned."),
      !endpoint.disabled && button("Replay what it missed", () => catchUpDialog(endpoint), { class: "small" }));
  };
}

/** The button that enables a disabled endpoint, and then offers what it has missed. */
export function enableButton(endpoint) {
  return button("Enable", async () => {
    const route = path`/endpoint/${endpoint.id}`;
    const before = await app.get(route, { with_health: true });
    await app.patch(route, { disabled: false });
    await reload();
    toast("The endpoint is enabled.");
    if (may("CreateAttempts") && !endpoint.polling) await catchUpDialog(before, { dismiss: "Not now", optional: true });
  });
}
