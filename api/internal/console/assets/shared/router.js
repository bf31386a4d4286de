// Shows the view that belongs to the URL, and follows links without loading the page again.

import { forgetIdempotencyKeys } from "./api.js";
import { plainText } from "./direction.js";
import { fill, h } from "./dom.js";
import { discardEdits, hasUnsavedEdits } from "./edits.js";
import { button, empty, notice, pageHeader } from "./widgets.js";

/**
 * @typedef {object} Visit
 * @property {Record<string, string>} params The path's `:name` segments.
 * @property {Record<string, string>} query
 * @property {AbortSignal} signal Aborted when the user leaves the view.
 *
 * @typedef {(visit: Visit) => Promise<import("./dom.js").Child>} View
 */

let config;
let controller;
let shownPath;
let visited; // the path and query of the current view

/**
 * Whether another page embeds this one. A frame keeps its address, and has the view's URL in its
 * history instead. So the host can change the address behind "#" without loading the page again.
 */
export const isFramed = parent !== window;

const withoutFragment = (url) => url.pathname + url.search;

/** Returns the URL of the current view. */
export function currentURL() {
  return new URL(isFramed && history.state || location.href, location.href);
}

/**
 * Changes the URL of the current view, without loading it again.
 * @param {string} url
 */
export function setURL(url, { replace = false } = {}) {
  history[replace ? "replaceState" : "pushState"](isFramed ? url : null, "", isFramed ? null : url);
  visited = withoutFragment(currentURL());
}

/**
 * Shows the current URL's view, and from then on follows links below base.
 * @param {object} options
 * @param {string} options.base Such as "/console".
 * @param {Record<string, View>} options.routes By path below base: "/", "/deliveries/:id".
 * @param {HTMLElement} options.outlet
 * @param {string} options.title Follows the view's heading in the document's title.
 * @param {() => void | Promise<void>} [options.onNavigate] Runs before each view.
 */
export function startRouter(options) {
  config = options;
  // The icon's link is relative, and the browser would resolve it again for each view.
  const icon = document.querySelector("link[rel=icon]");
  icon.setAttribute("href", icon.href);
  addEventListener("popstate", followHistory);
  addEventListener("click", followLink);
  return reload();
}

/** Ends the current view, and stops following links. */
export function stopRouter() {
  controller?.abort();
  removeEventListener("popstate", followHistory);
  removeEventListener("click", followLink);
}

/** Goes to a URL of this page, unless the user chooses to keep unsaved edits. */
export async function navigate(url, { replace = false } = {}) {
  if (hasUnsavedEdits() && !(await discardEdits())) return;
  const { href } = new URL(url, currentURL());
  setURL(href, { replace: replace || href === currentURL().href });
  return reload();
}

/** Loads the current view again. The old one stays visible until the new one is ready. */
export async function reload() {
  controller?.abort();
  controller = new AbortController();
  const { signal } = controller;
  config.outlet.setAttribute("aria-busy", "true");
  const content = await load(signal).catch(errorView);
  if (!signal.aborted) show(content);
}

async function load(signal) {
  visited = withoutFragment(currentURL());
  forgetIdempotencyKeys(); // here the user sees what has happened, and may want the same again
  await config.onNavigate?.();
  const { pathname, searchParams } = currentURL();
  const path = pathname.slice(config.base.length).replace(/\/$/, "") || "/";
  const query = Object.fromEntries(searchParams);
  for (const [pattern, view] of Object.entries(config.routes)) {
    const match = path.match(`^${pattern.replace(/:(\w+)/g, "(?<$1>[^/]+)")}$`);
    if (!match) continue;
    const params = { ...match.groups };
    for (const name in params) params[name] = decodeURIComponent(params[name]);
    return view({ params, query, signal });
  }
  return [pageHeader("Page not found"), empty("There is no page at this address")];
}

/** Returns what stands in for a view that has thrown an error. */
export function errorView(error) {
  if (error.status === undefined) reportError(error);
  return [
    pageHeader(error.status === 404 ? "Not found" : "This page could not be loaded"),
    notice("bad", h("span", {}, error.message), button("Try again", reload)),
  ];
}

const controlName = (element) => element.name || element.ariaLabel || element.textContent;

// Focus stays on the same control when a view is reloaded, and otherwise moves to the heading,
// which a screen reader then announces.
function show(content) {
  const { outlet, title } = config;
  const samePath = shownPath === currentURL().pathname;
  const focused = document.activeElement;
  fill(outlet, content);
  outlet.removeAttribute("aria-busy");
  const heading = outlet.querySelector("h1");
  document.title = plainText(heading ? `${heading.textContent} · ${title}` : title);
  if (samePath && !focused.isConnected) {
    const candidates = [...outlet.querySelectorAll(focused.localName)];
    (candidates.find((other) => controlName(other) === controlName(focused)) ?? heading)?.focus();
  } else if (!samePath && shownPath) {
    scrollTo(0, 0);
    if (isFramed && document.hasFocus()) heading?.scrollIntoView({ block: "nearest" }); // scrolls the host
    heading?.focus({ preventScroll: true });
  }
  shownPath = currentURL().pathname;
}

async function followHistory() {
  // A change behind "#" also comes here, with an entry that has no state. It keeps the view.
  if (isFramed && !history.state) setURL(visited, { replace: true });
  if (withoutFragment(currentURL()) === visited) return;
  document.querySelector("dialog[open]")?.close();
  if (!hasUnsavedEdits()) return reload();
  setURL(visited); // a step in the history cannot be prevented, only undone
  if (await discardEdits()) history.back();
}

function followLink(event) {
  const link = event.target.closest("a[href]");
  const modified = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
  if (!link || link.target || modified || event.defaultPrevented) return;
  if (!link.href.startsWith(location.origin + config.base)) return;
  event.preventDefault();
  navigate(link.href);
}
