// The account's event types.

import { catalogView, eventTypeView } from "../../portal/catalog.js";
import { h } from "../../shared/dom.js";
import { mount } from "../customers/mount.js";

/**
 * @param {import("../../shared/router.js").View} view
 * @returns {import("../../shared/router.js").View}
 */
function mounted(view) {
  return async (visit) => {
    mount();
    return h("div", { class: "stack portal-view" }, await view(visit));
  };
}

/** The views of event types, by their routes. */
export const eventTypeRoutes = {
  "/event-types": mounted(catalogView),
  "/event-types/:name": mounted(eventTypeView),
};
