// Links between the portal's views.

import { queryString, root } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { theme } from "./theme.js";

export const base = `${root}/console/portal`;

/** Returns the URL of a route such as "/messages". */
export function href(route, query) {
  return base + route.replace(/\/$/, "") + queryString({ ...theme, ...query });
}

/** Returns the URL of the current view with another query. */
export function here(query) {
  return href(location.pathname.slice(base.length), query);
}

/** A link to a route. */
export function link(route, content, attributes) {
  return h("a", { href: href(route), ...attributes }, content);
}

/** A row of links, from [route, text] pairs. */
export function tabs(label, items, current) {
  return h("nav", { class: "tabs", "aria-label": label }, items.map(([route, text]) =>
    link(route, text, { "aria-current": route === current && "page" })));
}
