// The page of the manual that belongs to each view. A Go test checks that each exists.

import { h } from "../shared/dom.js";

const manual = "https://github.com/harepost/harepost/blob/main/docs/";

/**
 * Routes, each with its page. The first that matches the start of a path counts; * is any segment.
 * @type {[string, string][]}
 */
const pages = [
  ["/deliveries/change", "dead-letters.md#follow-a-receiver-that-has-moved"],
  ["/deliveries", "quickstart.md#inspect-a-delivery"],
  ["/schedules", "schedules.md"],
  ["/queues", "sending.md#named-queues"],
  ["/apps/*/endpoints/*/advanced", "portal.md#advanced-settings"],
  ["/apps", "fan-out.md"],
  ["/event-types", "fan-out.md#import-event-types-from-openapi"],
  ["/inboxes", "receiving.md"],
  ["/failures", "dead-letters.md"],
  ["/jobs", "dead-letters.md#watch-or-stop-a-job"],
  ["/destinations", "destinations.md"],
  ["/sources", "sources.md"],
  ["/audit", "security.md#audit-trail"],
  ["/settings/credentials", "verifying-signatures.md#credentials"],
  ["/settings/signature-format", "verifying-signatures.md#your-own-signature-format"],
  ["/settings", "security.md#keys-tokens-secrets"],
  ["/accounts", "quickstart.md#sign-in"],
  ["/search", "quickstart.md#search"],
  ["", "quickstart.md#use-the-console"],
];

/**
 * Returns the link to the manual for a view.
 * @param {string} route The view's path below the console's.
 */
export function helpLink(route) {
  const page = pages.find(([start]) => route.match(`^${start.replaceAll("*", "[^/]+")}(/|$)`))?.[1];
  return h("a", { class: "help", href: manual + page, target: "_blank", rel: "noreferrer" },
    "Help", h("span", { class: "visually-hidden" }, " for this page, in a new tab"));
}
