// Names and links for the account, customer and endpoint that an item of a list belongs to.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { breakableURL } from "../shared/widgets.js";
import { shorten } from "./listing.js";
import { href, session } from "./session.js";

/**
 * @typedef {object} Customer
 * @property {{id: string, uid: string | null, name: string}} application
 * @property {{id: string, uid: string | null, url: string}} endpoint
 * @property {boolean} [inbox] The endpoint is a handler of the company's own.
 *
 * @typedef {{account_id?: string, account_name?: string}} Owned Only the operator gets these.
 */

/**
 * Returns the URL of a view in an item's own account.
 * @param {Owned} item
 * @param {string} route
 * @param {object} [query]
 */
export function hrefIn({ account_id }, route, query) {
  return href(route, { ...query, ...(account_id && { account_id }) });
}

/**
 * Returns the column with each row's account, if the list has all accounts.
 * @param {string} route The list to which a name leads.
 */
export function accountColumn(route) {
  /** @param {Owned} row */
  const cell = (row) => h("a", { href: hrefIn(row, route) }, row.account_name ?? row.account_id);
  return session.account ? [] : [{ title: "Account", class: "name", cell }];
}

/** @param {Owned & {customer: Pick<Customer, "application">}} item */
export function customerLink(item) {
  const { id, name } = item.customer.application;
  return h("a", { href: hrefIn(item, path`/apps/${id}`) }, name);
}

/** @param {Owned & {customer: Customer}} item */
export function endpointHref(item) {
  const { application, endpoint } = item.customer;
  return hrefIn(item, path`/apps/${application.id}/endpoints/${endpoint.id}`);
}

/**
 * @param {Owned & {customer: Customer}} item
 * @param {string} [text]
 */
export function endpointLink(item, text = shorten(item.customer.endpoint.url)) {
  return h("a", { href: endpointHref(item) }, breakableURL(text));
}

/**
 * @param {Owned & {customer: Customer, message_id: string}} delivery
 * @param {import("../shared/dom.js").Child} text
 */
export function messageLink(delivery, text) {
  const { application, endpoint } = delivery.customer;
  const route = path`/apps/${application.id}/messages/${delivery.message_id}`;
  return h("a", { href: hrefIn(delivery, route, { endpoint: endpoint.id }) }, text);
}

/**
 * Links to the page with a destination's queue and limits.
 * @param {Owned & {destination: string}} item
 * @param {string} [text]
 */
export function destinationLink(item, text = item.destination) {
  return h("a", { href: hrefIn(item, "/destinations/detail", { name: item.destination }) }, text);
}

/** @param {string} name */
export function queueLink(name) {
  return h("a", { href: href("/queues", { name }) }, name);
}

/**
 * @param {Owned} owner
 * @param {string} name
 */
export function credentialLink(owner, name) {
  return h("a", { href: hrefIn(owner, path`/settings/credentials/${name}`) }, name);
}

/**
 * Names where an item goes: a customer's endpoint, or else a destination.
 * @param {Owned & {destination: string, customer?: Customer}} item
 */
export function receiverName(item) {
  const { customer } = item;
  if (!customer) return destinationLink(item);
  return [
    h("strong", { class: "owner" }, customerLink({ ...item, customer })),
    endpointLink({ ...item, customer }),
    customer.inbox && h("small", {}, "Your inbox's handler"),
  ];
}

/**
 * Returns the filter for the deliveries of an item's destination. Only that by customer has an index.
 * @param {{destination: string, customer?: Customer}} item
 */
export function receiverFilter({ destination, customer }) {
  if (!customer) return { destination };
  const { application: app, endpoint } = customer;
  return { destination: null, app: app.uid ?? app.id, endpoint: endpoint.uid ?? endpoint.id };
}

/**
 * Links the API key that has made something to its deliveries.
 * @param {string} id
 */
export function keyLink(id) {
  return h("a", { href: href("/deliveries", { key_id: id }) }, id);
}
