// One customer: its details and the portal's views.

import { applicationRoutes } from "../../portal/routes.js";
import { h } from "../../shared/dom.js";
import { count } from "../../shared/format.js";
import { time } from "../../shared/time.js";
import { trafficCard } from "../../shared/traffic.js";
import { button, card, facts, idText, pageHeader } from "../../shared/widgets.js";
import { api, href, may } from "../session.js";
import { deleteCustomer, editCustomer } from "./form.js";
import { applicationKind, framed } from "./frame.js";
import { revokePortalLinks } from "./portal-links.js";

/**
 * @typedef {object} Customer An application, as the API has it.
 * @property {string} id
 * @property {string | null} uid
 * @property {string} name
 * @property {number | null} throttleRate
 * @property {Record<string, string>} metadata
 * @property {string} [movedTo]
 * @property {string} [provider] Present if it is an inbox.
 * @property {string} createdAt
 */

/** @type {import("./frame.js").InnerView} */
async function detailsView(_, loading) {
  const customer = await loading;
  const { id, throttleRate: rate } = customer;
  const metadata = Object.entries(customer.metadata);
  return [
    pageHeader("Details", {
      actions: [
        h("a", { class: "button", href: href("/deliveries", { app: id }) }, "Show deliveries"),
        h("a", { class: "button", href: href("/jobs", { app: id }) }, "Show jobs"),
        h("a", { class: "button", href: href("/audit", { object: id }) }, "Show changes"),
        may("full") && button("Edit application", () => editCustomer(customer), { class: "primary" }),
      ],
    }),
    h("div", { class: "card" }, facts([
      ["Name", customer.name],
      ["UID", customer.uid ? h("code", {}, customer.uid) : "None"],
      ["Rate limit", rate ? `${count(rate, "message")} per second at each endpoint` : "None"],
      ["Created", time(customer.createdAt)],
      ["Application ID", idText(id)],
    ])),
    metadata.length > 0 &&
      card({ title: "Metadata" }, facts(metadata.map(([name, value]) => [name, value || "(empty)"]))),
    may("full") && card({
      title: "End access",
      description: "After a revocation, the customer needs a new link. Deleting is permanent.",
      actions: [
        button("Revoke portal links", () => revokePortalLinks(customer)),
        button("Delete application", () => deleteCustomer(customer), { class: "danger" }),
      ],
    }),
  ];
}

/**
 * The application's endpoints, and their traffic together.
 * @type {import("./frame.js").InnerView}
 */
const overviewView = (visit) => Promise.all([
  applicationRoutes["/"](visit),
  trafficCard(visit.signal, (period) => api.get("/stats", { app: visit.params.app, period })),
]);

/** The views of one customer, by their routes in the console. */
export const customerRoutes = {
  ...Object.fromEntries(Object.entries(applicationRoutes)
    .map(([route, view]) => [`/apps/:app${route.replace(/\/$/, "")}`, framed(applicationKind, route, view)])),
  "/apps/:app": framed(applicationKind, "/", overviewView),
  "/apps/:app/details": framed(applicationKind, "/details", detailsView),
};
