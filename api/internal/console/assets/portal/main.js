// The portal, in which a customer manages the webhooks of one application.

import { fill, h, patch } from "../shared/dom.js";
import { startRouter, stopRouter } from "../shared/router.js";
import { badge, empty, pageHeader, skipLink } from "../shared/widgets.js";
import { catalogView, eventTypeView } from "./catalog.js";
import { app } from "./context.js";
import { tabs } from "./links.js";
import { applicationRoutes } from "./routes.js";
import { base, isReadOnly, startSession } from "./session.js";
import { applyTheme, theme } from "./theme.js";

const routes = {
  ...applicationRoutes,
  "/event-types": catalogView,
  "/event-types/:name": eventTypeView,
};
const sections = [["/", "Endpoints"], ["/messages", "Messages"], ["/event-types", "Event catalog"]];

const header = document.querySelector("header");
const outlet = document.querySelector("main");
let application;

async function showHeader() {
  application ??= await app.get("");
  const [current] = sections.findLast(([route]) => `${location.pathname}/`.startsWith(base + route));
  const hasLogo = "logo" in document.documentElement.dataset;
  patch(header,
    skipLink(),
    h("div", { class: "brand" },
      hasLogo && h("img", { src: `${base}/logo`, alt: "" }),
      application.name,
      isReadOnly() && badge("neutral", "Read-only")),
    tabs("Portal", sections, current));
  header.hidden = theme.hideNavigation === "true";
}

/** Replaces everything on the page, so that no data outlasts the token. */
function showNoAccess(title, reason) {
  stopRouter();
  document.querySelector("dialog[open]")?.close();
  header.remove();
  document.title = title;
  outlet.removeAttribute("aria-busy");
  fill(outlet, pageHeader(title), empty(reason,
    "Open the webhook settings again from the site that brought you here, or reload that site."));
  if (application) outlet.querySelector("h1").focus();
}

applyTheme();
const onExpired = () => showNoAccess("This link has expired", "You need a new link to continue");
if (startSession(onExpired)) {
  startRouter({ base, routes, outlet, title: "Webhooks", onNavigate: showHeader });
} else {
  showNoAccess("This page needs a link", "The address does not contain a valid access key");
}
