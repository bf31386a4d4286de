// Which event types an endpoint receives. The API cannot answer that for a subscription that is not saved,
// so this repeats the server's rule.

import { isInbox } from "./context.js";

/**
 * Reports whether an endpoint's event types select a type. In an inbox, invoice also selects invoice.paid.
 * @param {string[] | null | undefined} eventTypes Without any, the endpoint receives all.
 * @param {string} type
 */
export function selectsType(eventTypes, type) {
  return eventTypes?.some((name) => name === type || (isInbox && type.startsWith(`${name}.`))) ?? true;
}
