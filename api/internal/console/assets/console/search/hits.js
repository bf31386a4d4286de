// The hits of a search: where each leads, and their tables.

import { path } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { card, idText } from "../../shared/widgets.js";
import { shorten } from "../listing.js";
import { href, session } from "../session.js";

/**
 * @typedef {import("../../shared/dom.js").Child} Child
 *
 * @typedef {object} Hit As the API has it.
 * @property {string} kind
 * @property {string} id
 * @property {string} match
 * @property {boolean} exact
 * @property {string} title
 * @property {{id: string, name: string}} account
 * @property {{id: string, uid: string | null, name: string} | null} application
 * @property {string | null} uid
 * @property {string | null} url
 * @property {string | null} event_type
 * @property {string} [provider] Of an application that is an inbox.
 * @property {string | null} created_at
 * @property {{source: string, key: string, app: string | null, error: string | null}} [request]
 */

/** @type {Record<string, {one: string, many: string, route: (hit: Hit) => string}>} */
const kinds = {
  account: { one: "Account", many: "Accounts", route: () => "/" },
  application: { one: "Application", many: "Applications", route: ({ id }) => path`/apps/${id}` },
  inbox: { one: "Inbox", many: "Inboxes", route: ({ id }) => path`/inboxes/${id}` },
  message: { one: "Message", many: "Messages", route: (hit) => path`/apps/${hit.application?.id}/messages/${hit.id}` },
  delivery: { one: "Delivery", many: "Deliveries", route: ({ id }) => path`/deliveries/${id}` },
  endpoint: { one: "Endpoint", many: "Endpoints", route: (hit) => path`/apps/${hit.application?.id}/endpoints/${hit.id}` },
  destination: { one: "Destination", many: "Destinations", route: () => "/destinations/detail" },
  queue: { one: "Queue", many: "Queues", route: () => "/queues" },
  schedule: { one: "Schedule", many: "Schedules", route: ({ id }) => path`/schedules/${id}` },
  event_type: { one: "Event type", many: "Event types", route: ({ id }) => path`/event-types/${id}` },
  job: { one: "Job", many: "Jobs", route: () => "/jobs" },
  key: { one: "API key", many: "API keys", route: () => "/settings" },
  source_request: { one: "Request", many: "Requests of sources", route: ({ request }) => path`/sources/${request?.source}` },
};

/** @param {Hit} hit */
const kindOf = ({ kind, provider }) => (provider ? "inbox" : kind);

/** @type {Record<string, string>} */
const fieldNames = { id: "ID", uid: "UID", event_id: "event ID", url: "URL", trace_id: "trace ID" };

/**
 * Returns the URL of a route in a hit's account.
 * @param {Hit} hit
 * @param {string} route
 * @param {object} [query]
 */
export function hrefIn({ account }, route, query) {
  return href(route, { ...query, account_id: session.role === "operator" ? account.id : null });
}

/** @param {Hit} hit */
export function pageOf(hit) {
  const parameter = { destination: "name", queue: "name", job: "filter" }[hit.kind];
  return hrefIn(hit, kinds[kindOf(hit)].route(hit), parameter ? { [parameter]: hit.id } : {});
}

/** @param {Hit} hit */
function titleCell(hit) {
  const details = [hit.event_type, hit.uid, ["delivery", "schedule"].includes(hit.kind) && hit.url, hit.id]
    .filter((text) => text && text !== hit.title);
  return [
    h("a", { href: pageOf(hit) }, shorten(hit.title)),
    hit.kind === "endpoint" && !hit.url && h("small", {}, "Polling endpoint"),
    details.map((text) => h("small", {}, text === hit.id ? idText(text) : text)),
  ];
}

/** @param {Hit} hit */
function customerCell(hit) {
  const { application: app } = hit;
  return app && [h("a", { href: hrefIn(hit, path`/apps/${app.id}`) }, shorten(app.name)), app.uid && h("small", {}, app.uid)];
}

/** @param {Hit} hit */
function requestCell({ request }) {
  return request && [
    request.error ? `Refused: ${request.error}` : "Waits to be read",
    h("small", {}, `In ${request.source}`, request.app && `, for ${request.app}`),
  ];
}

/**
 * @param {string} kind
 * @param {Hit[]} hits
 */
function group(kind, hits) {
  const { one, many } = kinds[kind];
  /** @type {(false | {title: string, cell: (hit: Hit) => Child, class?: string})[]} */
  const columns = [
    { title: one, class: "wide unlabelled", cell: titleCell },
    kind !== "application" && kind !== "inbox" && hits.some((hit) => hit.application) && { title: "Application", class: "wide", cell: customerCell },
    kind === "source_request" && { title: "State", class: "wide", cell: requestCell },
    kind !== "account" && session.role === "operator" && { title: "Account", cell: (hit) => hit.account.name },
    { title: "Found by", cell: ({ match }) => fieldNames[match] ?? match.replace("_", " ") },
    hits.some((hit) => hit.created_at) && { title: "Created", cell: (hit) => hit.created_at && time(hit.created_at) },
  ];
  return card({ title: many }, table({ label: many, rows: hits, columns: columns.filter((column) => column !== false) }));
}

/**
 * Returns a table for each kind, the kind of the best hit first.
 * @param {Hit[]} hits
 */
export function hitGroups(hits) {
  return [...new Set(hits.map(kindOf))]
    .map((kind) => group(kind, hits.filter((hit) => kindOf(hit) === kind)));
}
