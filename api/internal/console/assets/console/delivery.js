// One delivery: its state, what happens next, and what the user can do about it.

import { path } from "../shared/api.js";
import { readBody } from "../shared/body.js";
import { loadConditions } from "../shared/conditions.js";
import { copyButton } from "../shared/copy.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { duration } from "../shared/format.js";
import { colorJSON } from "../shared/json-colors.js";
import { live } from "../shared/live.js";
import { navigate } from "../shared/router.js";
import { fromNow, time } from "../shared/time.js";
import { button, card, codeBlock, facts, idText, notice, pageHeader, toast } from "../shared/widgets.js";
import { deliveryTimeline, requestPane } from "./attempts.js";
import { callbacksCard } from "./callbacks.js";
import { changeButtons } from "./change.js";
import { ofSubject, subjectConditions } from "./conditions.js";
import { curlCommand } from "./curl.js";
import { loadDestination } from "./destinations.js";
import { purgeDialog } from "./jobs.js";
import { credentialLink, customerLink, destinationLink, endpointLink, messageLink, queueLink } from "./names.js";
import { api, fanOut, href, may, session } from "./session.js";
import { statusBadge, statuses, waitingReason } from "./words.js";

const attemptsPerPage = 25;

const isPending = ({ status }) => status === "queued" || status === "retrying";

/** Throws the error of a request for a delivery, with the possible reasons for a 404. */
function explainMissing(error) {
  if (error.status === 404) {
    error.message = "This account has no such delivery. " +
      "It may belong to another account, or retention may have removed it.";
  }
  throw error;
}

/** Returns the method, URL and headers with which a message is sent. Those of an inbox's message are the provider's. */
async function loadReceived({ customer, message_id: id, target, body_dropped: dropped }) {
  if (!customer || !session.payloads || dropped) return null;
  // If the message cannot be read, the delivery still has its body and its content type.
  const exact = await fanOut.get(path`/app/${customer.application.id}/msg/${id}/request`).catch(() => null);
  return exact && {
    method: exact.method,
    target: target + (exact.query && (target.includes("?") ? "&" : "?") + exact.query),
    headers: exact.headers.map(({ name, value }) => [name, value]),
  };
}

/** Adds the quota of the destination or URL whose limit holds a delivery, if that has one. */
async function withQuota(delivery) {
  if (delivery.waiting_for !== "rate") return delivery;
  const destination = await loadDestination(delivery.destination);
  const url = delivery.destination + delivery.target.replace(/^[^/]*\/\/[^/?]*|\?.*/g, "");
  const holder = delivery.held_by === "url"
    ? destination?.urls?.data.find((row) => row.destination === url)
    : destination;
  return { ...delivery, quota: holder?.quota };
}

/** Adds the conditions of ordering keys, and the id of the dead letter that a delivery waits for. */
async function withOrder(delivery) {
  const { ordering_key: key, customer, status, waiting_for: reason } = delivery;
  if (!key || customer || (reason !== "order" && status !== "rejected" && status !== "dead_letter")) return delivery;
  const conditions = await loadConditions(api, { kind: "order_blocked" });
  const dead = reason === "order" && conditions.data.length > 0 ? (await api.get("/dead-letters", { ordering_key: key })).data : [];
  return { ...delivery, conditions, blocker: dead.map((other) => other.queue_id).find((id) => ofSubject(conditions, "delivery", id).length > 0) };
}

/** @type {import("../shared/router.js").View} */
export async function deliveryView({ params, signal }) {
  const route = path`/deliveries/${params.id}`;
  let request;
  let shownAttempts = attemptsPerPage;
  let wasPending = false;
  // updated_at has whole seconds, so it misses a second change from this page.
  let ownChanges = 0;

  // The payload can be large, so it is read again only when the target or headers may have changed.
  async function load() {
    let delivery = request && await api.get(route);
    if (!request || delivery.updated_at !== request.updated_at || request.afterChanges !== ownChanges) {
      const afterChanges = ownChanges;
      const include = session.payloads ? "payload" : null;
      delivery = await api.get(route, { include }).catch(explainMissing);
      request = { ...delivery, afterChanges, content: readBody(delivery.body, delivery.body_encoding), received: await loadReceived(delivery) };
    }
    return withOrder(await withQuota(delivery));
  }

  function attempts(all, refresh) {
    if (all.length === 0) return card({ title: "No attempts" }, requestPane(request));
    return card({ title: "Attempts" },
      deliveryTimeline(request, all.slice(-shownAttempts).reverse()),
      all.length > shownAttempts && button("Show earlier attempts", () => {
        shownAttempts += attemptsPerPage;
        return refresh();
      }));
  }

  function action(delivery, refresh) {
    if (isPending(delivery)) {
      wasPending = true;
      return [
        changeButtons({ ...delivery, headers: request.headers }, () => {
          ownChanges++;
          return refresh();
        }),
        may("full") && button("Cancel delivery", () => cancel(route).then(refresh), { class: "danger" }),
      ];
    }
    return [
      may("support") && !request.body_dropped &&
        button("Replay", () => replay(route, delivery, wasPending).then(refresh), { class: "primary" }),
      may("full") && delivery.conditions && button("Purge", () => purge(delivery), { class: "danger" }),
    ];
  }

  const render = (delivery, refresh) => [
    pageHeader("Delivery", {
      back: { href: href("/deliveries"), label: "All deliveries" },
      description: h("code", {}, delivery.queue_id),
      actions: [
        session.payloads && !request.body_dropped &&
          copyButton("Copy as curl", () => curlCommand({ ...request, ...request.received }), {}),
        action(delivery, refresh),
      ],
    }),
    state(delivery),
    delivery.conditions && subjectConditions(delivery.conditions, ofSubject(delivery.conditions, "delivery", delivery.queue_id)),
    attempts(delivery.attempts, refresh),
    details(delivery),
    callbacksCard(delivery),
  ];
  return (await live({ signal, load, render, interval: 1000 })).element;
}

function explanation(delivery) {
  if (isPending(delivery)) return waitingReason(delivery) ?? "An attempt is in flight.";
  const ranOut = delivery.attempts_source ? "Its attempts ran out: their number depends on how they fail." : "Its attempts ran out.";
  const ending = delivery.cause === "expired" ? "The delivery expired." : ranOut;
  return {
    delivered: "The receiver accepted this delivery.",
    rejected: "The last attempt failed permanently. Only a replay sends it again.",
    dead_letter: `${ending} Only a replay sends it again.`,
    canceled: "No attempt follows unless you replay it.",
  }[delivery.status];
}

/** Leads to what a delivery waits for in its order. */
function ahead(delivery) {
  const { customer, blocker, ordering_key: key } = delivery;
  if (customer) return endpointLink(delivery, "Show the message that it waits for");
  if (!blocker) return h("a", { href: href("/deliveries", { ordering_key: key }) }, "Show the deliveries of this key");
  return ["The dead letter ", h("a", { href: href(path`/deliveries/${blocker}`) }, idText(blocker)), " blocks it, until that is replayed or purged."];
}

function state(delivery) {
  const next = delivery.waiting_for && delivery.next_attempt_at;
  return notice(statuses[delivery.status]?.[0] ?? "neutral",
    h("p", { class: "state", role: "status" },
      statusBadge(delivery.status), " ", explanation(delivery)),
    delivery.waiting_for === "order" && h("p", {}, ahead(delivery)),
    next && h("p", {},
      new Date(next) > Date.now() ? "Next attempt: " : "The next attempt has been due since ",
      time(next), ` (${fromNow(next)}).`));
}

/** @param {{attempts_left?: {min: number, max: number}, next_run_at?: string, expires_at: string | null}} delivery */
function attemptsLeft({ attempts_left: left, next_run_at: nextRun, expires_at: expiry }) {
  return left && [
    left.min < left.max ? `${left.min} to ${left.max}, depending on how they fail` : String(left.max),
    left.min < left.max && nextRun && [", until the next run at ", time(nextRun)],
    expiry && ", unless it expires first",
  ];
}

function details(delivery) {
  const filterLink = (name, value) =>
    value && h("a", { href: href("/deliveries", { [name]: value }) }, value);
  const { customer, message_id: message, schedule_id: schedule, callback_of: source } = delivery;
  const labels = delivery.labels.filter((label) => !customer || label !== message)
    .map((label) => filterLink("label", label));
  return h("div", { class: "card stack", "data-key": "details" },
    facts([
      ["Application", customer && customerLink(delivery)],
      ["Endpoint", customer && endpointLink(delivery, customer.endpoint.url)],
      ["Message", customer && messageLink(delivery, idText(message))],
      ["Event type", filterLink("event_type", delivery.event_type)],
      ["Destination", destinationLink(delivery, customer ? "The endpoint's queue" : delivery.destination)],
      ["Queue", delivery.queue && queueLink(delivery.queue)],
      ["Credential", delivery.credential && credentialLink({}, delivery.credential)],
      ["API key", filterLink("key_id", delivery.key_id)],
      ["Trace", delivery.traceparent && idText(delivery.traceparent.split("-")[1])],
      ["Schedule", schedule && h("a", { href: href(path`/schedules/${schedule}`) }, schedule)],
      ["Planned for", time(delivery.planned_at)],
      ["Callback of", source && h("a", { href: href(path`/deliveries/${source}`) }, idText(source))],
      ["Created", time(delivery.created_at)],
      ["Expires", time(delivery.expires_at)],
      ["Attempts allowed", `${delivery.attempts_source ? "Up to " : ""}${delivery.max_attempts} per send or replay`],
      ["Attempts left", attemptsLeft(delivery)],
      ["Timeout", delivery.timeout_ms && `${duration(delivery.timeout_ms)} per attempt`],
      ["Retry delay in ms", delivery.retry_delay && h("code", {}, delivery.retry_delay)],
      ["Labels", labels.length > 0 && h("span", { class: "row" }, labels)],
      ["Idempotency key", delivery.idempotency_key],
      ["Ordering key", customer ? delivery.ordering_key && "The endpoint's order" : filterLink("ordering_key", delivery.ordering_key)],
    ]),
    delivery.metadata && h("details", {},
      h("summary", {}, "Metadata"),
      codeBlock("Metadata", colorJSON(JSON.stringify(delivery.metadata, null, 2)))));
}

/** Replays a delivery. If "Replay" has replaced "Cancel", the click may have been meant for that. */
function replay(route, { status }, replacedCancel) {
  async function onSubmit() {
    await api.post(`${route}/replay`);
    toast("The delivery is queued again.");
  }
  if (status !== "delivered" && !replacedCancel) return onSubmit();
  return formDialog({ title: "Replay this delivery?", submit: "Replay", onSubmit },
    h("p", {}, status === "delivered"
      ? "The receiver has already accepted it, and gets it again with the same id."
      : "It ended while this page was open. A replay sends it again."));
}

/** Purges a dead letter of an ordering key. No filter takes an id, so the dialog counts those of its key and its second. */
async function purge({ ordering_key: key, created_at: created }) {
  const start = Date.parse(created);
  const filter = { ordering_key: key, since: new Date(start).toISOString(), until: new Date(start + 1000).toISOString() };
  if (await purgeDialog({ filter })) await navigate(href("/deliveries", { ordering_key: key }), { replace: true });
}

function cancel(route) {
  return formDialog({
    title: "Cancel this delivery?",
    submit: "Cancel delivery",
    dismiss: "Keep it",
    danger: true,
    onSubmit: () => api.post(`${route}/cancel`),
  }, h("p", {}, "No further attempt starts. An attempt in flight runs to its end."));
}
