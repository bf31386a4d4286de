// The portal, in which a customer manages the webhooks of one application.

import { hideBanner, watchCopy } from "../shared/banner.js";
import { isOfCopy } from "../shared/conditions.js";
import { fill, h, patch } from "../shared/dom.js";
import { currentURL, isFramed, reload, setURL, startRouter, stopRouter } from "../shared/router.js";
import { badge, empty, pageHeader, skipLink } from "../shared/widgets.js";
import { catalogView, eventTypeView } from "./catalog.js";
import { app, isInbox, setInbox } from "./context.js";
import { findVisiblePart, fitIntoFrame } from "./frame.js";
import { href, tabs } from "./links.js";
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
const expired = h("div", { class: "expired", role: "alert" });
let application;
let isEdited = false; // the user has typed or chosen something in this view
let focused;

const advice = "Open the webhook settings again from the site that brought you here, or reload that site.";

async function copyNotice() {
  const { kinds } = await app.get("/conditions", { limit: 1 });
  return kinds.some(isOfCopy) &&
    h("p", {}, h("strong", {}, "This restored server does not deliver."), " What it shows may be out of date.");
}

async function showHeader() {
  if (!application) {
    application = await app.get("");
    setInbox(Boolean(application.provider));
    watchCopy(copyNotice);
  }
  const [current] = sections.findLast(([route]) => `${currentURL().pathname}/`.startsWith(base + route));
  const hasLogo = "logo" in document.documentElement.dataset;
  patch(header,
    skipLink(),
    h("div", { class: "brand" },
      hasLogo && h("img", { src: `${base}/logo`, alt: "" }),
      application.name,
      isReadOnly() && badge("neutral", "Read-only"),
      application.movedTo && badge("warn", "Moved: ask for a new link to change your webhooks")),
    tabs("Portal", sections.filter(([route]) => !isInbox || route !== "/event-types"), current));
  header.hidden = theme.hideNavigation === "true";
}

/** Replaces everything on the page, so that no data outlasts the token. */
function showNoAccess(title, reason) {
  stopRouter();
  document.querySelector("dialog[open]")?.close();
  header.remove();
  hideBanner();
  document.title = title;
  outlet.removeAttribute("aria-busy");
  fill(outlet, pageHeader(title), empty(reason, advice));
  if (application) outlet.querySelector("h1").focus();
}

/** A frame only hides its content, because its host may still send a new token. */
function onExpired() {
  if (!isFramed) return showNoAccess("This link has expired", "You need a new link to continue");
  focused = document.activeElement;
  findVisiblePart();
  document.body.append(expired);
  fill(expired, empty("This link has expired", advice));
}

function onRenewed(accessChanged) {
  expired.remove();
  if (document.hasFocus()) focused?.focus({ preventScroll: true });
  focused = null;
  if (!accessChanged) return;
  if (isEdited || document.querySelector("dialog[open]")) showHeader();
  else reload();
}

/** Returns the URL of the first view: the parameter `next` if it is a path in the portal. */
function firstURL() {
  const next = currentURL().searchParams.get("next");
  const url = new URL(next?.startsWith("/") ? base + next : currentURL(), location.origin);
  if (!`${url.pathname}/`.startsWith(`${base}/`) || url.pathname.includes("//")) return href("/");
  url.searchParams.delete("next");
  const route = url.pathname.slice(base.length).replace(/^\/endpoints\/?$/, "/");
  return href(route, { ...Object.fromEntries(url.searchParams), ...theme });
}

function onNavigate() {
  isEdited = false;
  return showHeader();
}

applyTheme();
if (isFramed) fitIntoFrame();
outlet.addEventListener("input", () => (isEdited = true));
if (startSession({ onExpired, onRenewed })) {
  setURL(firstURL(), { replace: true });
  startRouter({ base, routes, outlet, title: "Webhooks", onNavigate });
} else {
  showNoAccess("This page needs a link", "The address does not contain a valid access key");
}
