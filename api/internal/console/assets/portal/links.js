// Links between the portal's views.

import { queryString } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { currentURL } from "../shared/router.js";
import { keptQuery, pathOf } from "./context.js";

/** Returns the URL of a route such as "/messages". */
export function href(route, query) {
  return pathOf(route.replace(/\/$/, "")) + queryString({ ...keptQuery(), ...query });
}

/** Returns the URL of the current view with another query. */
export function here(query) {
  return currentURL().pathname + queryString({ ...keptQuery(), ...query });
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
