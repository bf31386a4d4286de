// One customer: the portal's views below a bar that says whose they are.

import { tabs } from "../../portal/links.js";
import { applicationRoutes } from "../../portal/routes.js";
import { path } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { fanOut, href } from "../session.js";
import { mount } from "./mount.js";

/**
 * @typedef {import("../../shared/router.js").View} View
 * @typedef {{id: string, uid: string | null, name: string}} Customer
 */

const sections = [["/", "Endpoints"], ["/messages", "Messages"]];

/**
 * @param {Customer} customer
 * @param {string} route
 */
function customerBar({ id, uid, name }, route) {
  const current = sections.findLast(([section]) => route.startsWith(section))?.[0];
  return h("section", { class: "customer-bar", "aria-label": "Customer" },
    h("div", {},
      h("a", { class: "back", href: href("/apps") }, "All customers"),
      h("p", {}, h("strong", {}, h("bdi", {}, name)), " ", h("code", { class: "muted" }, uid ?? id))),
    tabs("Customer", sections, current));
}

/**
 * @param {string} route
 * @param {View} view
 * @returns {View}
 */
function framed(route, view) {
  return async (visit) => {
    const { app } = visit.params;
    mount(app);
    const [customer, content] = await Promise.all([fanOut.get(path`/app/${app}`), view(visit)]);
    return [customerBar(customer, route), h("div", { class: "stack portal-view" }, content)];
  };
}

/** The views of one customer, by their routes in the console. */
export const customerRoutes = Object.fromEntries(Object.entries(applicationRoutes)
  .map(([route, view]) => [`/apps/:app${route.replace(/\/$/, "")}`, framed(route, view)]));
