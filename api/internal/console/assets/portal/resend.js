// Replays messages: a single one, or many at an endpoint. Only the API's routes say resend and recover.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { fill, h } from "../shared/dom.js";
import { onlyIf, select } from "../shared/form.js";
import { count } from "../shared/format.js";
import { rangeField, readRange } from "../shared/range.js";
import { navigate, reload } from "../shared/router.js";
import { shortTime, time } from "../shared/time.js";
import { button, notice, toast } from "../shared/widgets.js";
import { app, may } from "./context.js";
import { href } from "./links.js";
import { endpointName } from "./names.js";

/** @typedef {{route: string, since?: string, until?: string}} Selection The request of a task. */

const minuteMs = 60_000;
const maxRecoveryDays = 14;

// The server counts a bounded number of messages for each request.
const maxCountRequests = 10;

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

const post = ({ id }, { route, ...range }, params) =>
  app.post(path`/endpoint/${id}/${route}`, readRange(range), params);

/** Counts what selections would send, up to a limit. `routes` has those that may send any. */
async function countMessages(endpoint, selections) {
  const sum = { count: 0, expired: 0, exact: true, routes: new Set() };
  for (const selection of selections) {
    let page = {};
    for (let requests = 0; requests < maxCountRequests; requests++) {
      page = await post(endpoint, selection, { dry_run: true, iterator: page.iterator });
      sum.count += page.count;
      sum.expired += page.expired;
      if (page.count > 0) sum.routes.add(selection.route);
      if (page.exact || !page.iterator) break;
    }
    sum.exact &&= page.exact;
    if (!page.exact) sum.routes.add(selection.route);
  }
  return sum;
}

const isNothing = (sum) => sum.routes.size === 0;

function countNotice(sum) {
  if (sum.count === 0 && !sum.exact) return notice("info", "The messages cannot be counted beforehand.");
  return notice(isNothing(sum) ? "neutral" : "info",
    isNothing(sum) ? "This period has no such messages." : [
      h("strong", {}, sum.exact ? "" : "At least ", count(sum.count, "message")), " will be sent.",
      !sum.exact && " The rest is counted after the start.",
    ],
    sum.expired > 0 && ` ${count(sum.expired, "message")} cannot be sent, because the payload is gone.`);
}

/**
 * Says how many messages tasks would send, starts them, and goes to their progress.
 * @param {object} options
 * @param {Record<string, string>} options.initial The values of the fields at first.
 * @param {(values: Record<string, string>) => Selection[]} options.selections
 * @param {boolean} [options.optional] Whether to stay closed if there is nothing to send.
 */
async function taskDialog(endpoint, { initial, selections, optional, ...dialog }, ...fields) {
  const summary = h("div", { role: "status" });
  let counted; // for the present values of the fields
  let turns = 0;

  async function recount(values) {
    const turn = ++turns;
    counted = null;
    fill(summary, notice("neutral", values ? "Counting…" : "Choose a time to count its messages."));
    if (!values) return;
    try {
      const sum = await countMessages(endpoint, selections(values));
      if (turn === turns) fill(summary, countNotice(counted = sum));
    } catch (error) {
      if (turn === turns) fill(summary, notice("bad", error.message));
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
  async function onSubmit(values) {
    if (!counted) throw new Error("The messages have not been counted yet.");
    if (isNothing(counted)) throw new Error("There is nothing to send. Choose another time, or cancel.");
    const { routes } = counted;
    for (const selection of selections(values)) {
      if (routes.has(selection.route)) await post(endpoint, selection);
    }
  }

  await recount(initial);
  if (optional && counted && isNothing(counted)) return;
  if (!(await formDialog({ ...dialog, submit: "Start replay", onSubmit }, h("div", { class: "stack", oninput }, fields), summary))) return;
  await navigate(href(path`/endpoints/${endpoint.id}`));
  toast("The replay has started. It continues if you close this page.");
}

/** Asks which messages to replay. It proposes those that have failed since the endpoint began to fail. */
export function replayDialog(endpoint) {
  const { failingSince, waiting } = endpoint.health;
  const options = [
    ["recover", "Failed, or still being retried"],
    ["replay-missing", "Missed: never sent to this endpoint"],
    ["bulk-replay", "Sent before, even if they arrived"],
  ];
  // After a success the endpoint is not failing, but older messages may still wait for a retry.
  const initial = { route: "recover", since: failingSince || waiting > 0 ? recoveryStart(failingSince) : "24h" };
  return taskDialog(endpoint, { title: "Replay messages", initial, selections: (values) => [values] },
    select("Which messages", { name: "route", value: initial.route, options }),
    onlyIf(({ route }) => route === "recover",
      h("small", {}, "Repair the receiver first: they are sent now, even if a retry is planned."),
      rangeField("Period", initial, { required: true, maxDays: maxRecoveryDays })),
    onlyIf(({ route }) => route === "replay-missing",
      h("small", {}, "An endpoint misses the messages that are created before it is added, or while it is disabled.")),
    onlyIf(({ route }) => route !== "recover", rangeField("Created", { since: "24h" }, { required: true })));
}

/** Offers the messages that have not reached an endpoint since it last worked. */
function catchUpDialog(endpoint, lastSuccessAt) {
  const since = lastSuccessAt ?? endpoint.createdAt;
  const selections = () =>
    [{ route: "recover", since: recoveryStart(since) }, { route: "replay-missing", since }];
  return taskDialog(endpoint,
    { title: "Replay what it missed?", dismiss: "Not now", initial: {}, selections, optional: true },
    h("p", {}, "The endpoint is enabled. Since ", time(since, shortTime), ", some messages have failed ",
      "or were accepted while it was disabled. You can also replay them later."));
}

/** The button that enables a disabled endpoint, and then offers what it has missed. */
export function enableButton(endpoint) {
  const route = path`/endpoint/${endpoint.id}`;
  return button("Enable", async () => {
    const { health } = await app.get(route, { with_health: true });
    await app.patch(route, { disabled: false });
    await reload();
    toast("The endpoint is enabled.");
    if (may("CreateAttempts") && health && !endpoint.polling) await catchUpDialog(endpoint, health.lastSuccessAt);
  });
}
