// What the views with a list have in common.

import { h } from "../shared/dom.js";
import { live } from "../shared/live.js";
import { notice } from "../shared/widgets.js";
import { href } from "./session.js";

/** Like live, but a refused filter only replaces the list, so that the user can correct it. */
export async function liveList(options) {
  try {
    return await live(options);
  } catch (error) {
    if (![400, 403, 404].includes(error.status)) throw error;
    return { element: notice("bad", error.message) };
  }
}

/** Returns links to the first and the next page, where they exist. Each leads to the top of its page. */
export function pager(route, query, nextCursor, [first, next] = ["First page", "Next page"]) {
  const onclick = () => document.querySelector("main h1").focus();
  const link = (label, cursor) =>
    h("a", { class: "button", "data-key": label, href: href(route, { ...query, cursor }), onclick }, label);
  return h("div", { class: "row end pager" },
    query.cursor && link(first, null),
    nextCursor && link(next, nextCursor));
}

const isOfCustomer = ({ customer }) => Boolean(customer) && !customer.inbox;

/** Compares two rows, so that the company's own receivers come before its customers'. */
export const ownFirst = (a, b) => isOfCustomer(a) - isOfCustomer(b);

/** Shortens a URL or message for a list. The delivery's own page shows all of it. */
export function shorten(text) {
  return text.length > 140 ? `${text.slice(0, 140)}…` : text;
}
