// The account's event types: the portal's catalog, with the buttons that change it.

import { catalogList, eventTypeDetails, loadEventType } from "../../portal/catalog.js";
import { pager } from "../../portal/paging.js";
import { h } from "../../shared/dom.js";
import { count } from "../../shared/format.js";
import { button, empty, notice, pageHeader } from "../../shared/widgets.js";
import { mount } from "../customers/mount.js";
import { nextStep } from "../next-step.js";
import { fanOut, href, may } from "../session.js";
import { archiveEventType, createEventType, editEventType, restoreEventType } from "./form.js";
import { importEventTypes } from "./import.js";

/**
 * @typedef {import("../../shared/router.js").View} View
 * @typedef {import("./form.js").EventType} EventType
 */

const back = () => ({ href: href("/event-types"), label: "All event types" });

/** @param {import("../../shared/dom.js").Child[]} content */
const portalView = (...content) => h("div", { class: "stack portal-view" }, content);

/** An account can have 100,000 event types, so a page ends after this many requests. */
const requestsPerPage = 4;

/** @param {string} [iterator] */
async function loadPage(iterator) {
  /** @type {EventType[]} */
  const types = [];
  let done = false;
  for (let i = 0; i < requestsPerPage && !done; i++) {
    const page = await fanOut.get("/event-type", { include_archived: true, limit: 250, iterator });
    types.push(...page.data);
    ({ iterator, done } = page);
  }
  return { types, iterator, done };
}

/** @type {View} */
async function eventTypesView({ query }) {
  mount();
  const { types, ...page } = await loadPage(query.iterator);
  const paging = (query.iterator || !page.done) && [
    notice("info", "This page has a part of the event types. The search at the top finds any of them."),
    pager(page, query, ["First page", "Next page"]),
  ];
  const [current, archived] = [false, true].map((state) => types.filter((type) => type.archived === state));
  if (query.archived) {
    return portalView(
      pageHeader("Archived event types", { back: back(), description: "Customers do not see them." }),
      archived.length > 0 ? catalogList(archived) : empty("No event type is archived"),
      paging);
  }
  return portalView(
    pageHeader("Event types", {
      description: "Your customers read them in the portal's catalog, and choose among them for each endpoint.",
      actions: [
        archived.length > 0 && h("a", { class: "button", href: href("/event-types", { ...query, archived: true }) },
          count(archived.length, "archived type")),
        may("full") && [
          button("Import OpenAPI", importEventTypes),
          button("Create event type", createEventType, { class: "primary" }),
        ],
      ],
    }),
    current.length > 0
      ? catalogList(current)
      : empty("No event types yet", "An event type names and describes one kind of message.", nextStep("eventType")),
    paging);
}

/** @type {View} */
async function eventTypeView({ params: { name } }) {
  mount();
  /** @type {EventType} */
  const type = await loadEventType(name);
  return portalView(
    pageHeader(type.name, {
      back: back(),
      actions: [
        h("a", { class: "button", href: href("/deliveries", { event_type: name }) }, "Show deliveries"),
        may("full") && [
          !type.archived && button("Archive", () => archiveEventType(type)),
          button("Edit event type", () => editEventType(type), { class: "primary" }),
        ],
      ],
    }),
    type.archived && notice("warn",
      h("span", {}, "This event type is archived, so it is not in your customers' catalog."),
      may("full") && button("Restore", () => restoreEventType(type))),
    type.featureFlags && notice("info", "Customers see it only with one of these feature flags: ",
      h("code", {}, type.featureFlags.join(", "))),
    eventTypeDetails(type));
}

/** The views of event types, by their routes. */
export const eventTypeRoutes = { "/event-types": eventTypesView, "/event-types/:name": eventTypeView };
