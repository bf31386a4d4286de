// Reads the API's lists. The position in a list stands in the URL, as `iterator`.

import { h } from "../shared/dom.js";
import { here } from "./links.js";

export const pageSize = 25;

/** Returns every item of a list that the server keeps short, such as the event types. */
export async function loadAll(client, route, query) {
  const items = [];
  for (let page = {}; !page.done;) {
    page = await client.get(route, { ...query, limit: 250, iterator: page.iterator });
    items.push(...page.data);
  }
  return items;
}

/** Links to the first and the next page of a list. */
export function pager(page, query, [first, next] = ["Back to the newest", "Show older"]) {
  const to = (text, iterator) => h("a", {
    class: "button", href: here({ ...query, iterator }), onclick: () => scrollTo(0, 0),
  }, text);
  return h("div", { class: "row end" },
    query.iterator && to(first),
    !page.done && to(next, page.iterator));
}
