// Which event types an endpoint receives. The API cannot answer that for a subscription that is not saved,
// so this repeats the server's rule.

import { isInbox } from "./context.js";

/** @type {(name: string) => boolean} */
export const isWildcard = (name) => name.endsWith(".*");

/**
 * Returns the wildcards that select a type: order.* and order.item.* for order.item.added.
 * @param {string} type
 */
export function wildcardsOf(type) {
  return [...type.matchAll(/(?<=.)\.(?=.)/g)].map(({ index }) => `${type.slice(0, index)}.*`);
}

/**
 * Reports whether an endpoint's event types select a type. In an inbox, invoice also selects invoice.paid.
 * @param {string[] | null | undefined} eventTypes Without any, the endpoint receives all.
 * @param {string} type
 */
export function selectsType(eventTypes, type) {
  const wildcards = wildcardsOf(type);
  return eventTypes?.some((name) => name === type || wildcards.includes(name) || (isInbox && type.startsWith(`${name}.`))) ?? true;
}
