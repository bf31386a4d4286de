// The results of a search.

import { h } from "../../shared/dom.js";
import { navigate } from "../../shared/router.js";
import { card, empty, notice, pageHeader } from "../../shared/widgets.js";
import { shorten } from "../listing.js";
import { api, href, serverAPI, session } from "../session.js";
import { showSearchText } from "./field.js";
import { hitGroups, pageOf } from "./hits.js";
import { payloadOffer, payloadText } from "./payloads.js";

/**
 * @typedef {import("./hits.js").Hit} Hit
 * @typedef {object} Found
 * @property {Hit[]} data
 * @property {boolean} more
 * @property {boolean} complete
 * @property {string[]} searched
 * @property {string[]} not_searched
 * @property {string | null} next_cursor
 *
 * @typedef {object} Extent Where a search has looked.
 * @property {string} place
 * @property {{label: string, query: object}} [wider] A search that covers more.
 * @property {object} [older] The query that repeats this search with older deliveries, besides its cursor.
 * @property {Hit} [customer] The one that it has preferred.
 */

const limit = 50;

const advice = "A name or URL may be partial, but an ID, event ID, tag, key, label or trace ID must be whole. " +
  "A part of a send's URL needs a slash, as in /orders. " +
  "To find one application's message, add the application: acme ord_123.";

/**
 * Searches the current account. If it has no hit and no older deliveries, the operator gets the hits in all accounts.
 * @param {string} q
 * @param {string} [cursor]
 * @returns {Promise<Found & Extent>}
 */
async function searchAccount(q, cursor) {
  const { account, role } = session;
  if (account) {
    const found = await api.get("/search", { q, limit, cursor });
    const place = `the account ${account.name}`;
    if (role !== "operator") return { ...found, place };
    const wider = { label: "Search all accounts", query: { account_id: null } };
    if (found.data.length > 0 || found.next_cursor || cursor) return { ...found, place, wider };
  }
  return { ...await serverAPI.get("/search", { q, limit, cursor }), place: "all accounts", older: { account_id: null } };
}

/**
 * Searches one customer first, and the others only if it has no exact hit.
 * @param {string} q
 * @param {string} [app]
 * @returns {Promise<Found & Extent>}
 */
async function search(q, app) {
  if (!app || !session.account) return searchAccount(q);
  /** @type {Found[]} */
  const [own, itself] = await Promise.all([
    api.get("/search", { q, app, limit }),
    api.get("/search", { q: app, app, kind: "application" }),
  ]).catch((error) => {
    if (error.status !== 404) throw error;
    return []; // the customer was deleted
  });
  if (!own) return searchAccount(q);
  const [customer] = itself.data;
  const wider = { label: "Search all applications", query: {} };
  if (own.data[0]?.exact) return { ...own, customer, wider, place: `the ${customer.provider ? "inbox" : "application"} ${customer.title}` };
  const all = await searchAccount(q);
  const others = all.data.filter(({ id }) => !own.data.some((hit) => hit.id === id));
  const data = [...others.filter(({ exact }) => exact), ...own.data, ...others.filter(({ exact }) => !exact)];
  return { ...all, data, customer };
}

/**
 * Lists where a search could not look, and if it has missed, where it has looked.
 * @param {string} q
 * @param {Found & Extent} found
 * @param {boolean} hasMissed
 */
function extentCard(q, { searched, not_searched: left, next_cursor: cursor, older }, hasMissed) {
  /** @type {(title: string, places: string[]) => import("../../shared/dom.js").Child} */
  const list = (title, places) => places.length > 0 &&
    h("div", {}, h("h3", {}, title), h("ul", { "aria-label": title }, places.map((place) => h("li", {}, place))));
  return (hasMissed || left.length > 0) && card({ title: "Where it looked" }, h("div", { class: "stack" },
    hasMissed && list("Searched", searched),
    list("Not searched", left),
    cursor && h("p", {}, h("a", { class: "button", href: href("/search", { q, cursor, list: 1, ...older }) }, "Search older deliveries"))));
}

/** @type {import("../../shared/router.js").View} */
export async function searchView({ query, signal }) {
  const q = query.q?.trim();
  if (!q) return [pageHeader("Search"), empty("Search for an ID, name, key, label, trace ID or URL", advice)];
  showSearchText(q, signal);
  let found;
  try {
    found = await (query.cursor ? searchAccount(q, query.cursor) : search(q, query.app));
  } catch (error) {
    const { status, message } = /** @type {import("../../shared/api.js").APIError} */ (error);
    if (status !== 400) throw error;
    return [pageHeader("Search"), notice("bad", message.replace(/^Q /, "The text ").replace(": q ", ". It "))];
  }
  const { data, more, complete, place, wider } = found;
  const exact = data.filter((hit) => hit.exact);
  // A source's request has no page of its own, and its row here says what has become of it.
  if (exact.length === 1 && !exact[0].request && !query.list && !signal.aborted) {
    // If there is more to see, Back leads to the list.
    const replace = data.length === 1 && complete && (!wider || exact[0].match === "id");
    if (!replace) history.replaceState(null, "", href("/search", { ...query, list: 1 }));
    await navigate(pageOf(exact[0]), { replace });
    return null;
  }

  // A customer that only some of the words name is where the others may be.
  const named = data.filter((hit) => hit.kind === "application" && payloadText(q, hit));
  const lacksMessage = exact.length === 0 && named.length === 1;
  const customer = lacksMessage ? named[0] : found.customer;
  return [
    pageHeader(`Search for “${shorten(q)}”`, {
      description: `Searched in ${place}.`,
      actions: wider && h("a", { class: "button", href: href("/search", { q, list: 1, ...wider.query }) }, wider.label),
    }),
    lacksMessage && (complete || found.next_cursor) && notice("info", `${named[0].title} has no message with that event ID or tag.${named[0].provider ? " Its page lists the requests that it has refused." : ""}`),
    data.length === 0 ? empty("Nothing matches", advice) : hitGroups(data),
    more && h("p", { class: "muted" }, `More matches follow the best ${limit}. Add a word to narrow the search.`),
    session.payloads && (data.length === 0 || lacksMessage || customer && exact.length === 0) && payloadOffer(q, customer),
    extentCard(q, found, data.length === 0 || lacksMessage),
  ];
}
