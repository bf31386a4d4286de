// The bar at the top, with search, help and the account, and the menu of sections.

import { h, patch } from "../shared/dom.js";
import { navigate } from "../shared/router.js";
import { badge, button, skipLink } from "../shared/widgets.js";
import { onlyAccount } from "./choose-account.js";
import { helpLink } from "./help.js";
import { searchField } from "./search/field.js";
import { base, href, may, session, signOut } from "./session.js";
import { scopeNames } from "./words.js";

/** The groups of the menu, in order. One without sections is left out. */
const groups = ["", "Send", "Customers", "Receive", "Operate"];

/** The sections. Those with oneAccount cannot show all accounts together. */
const sections = [
  { group: "", route: "/", name: "Overview" },
  { group: "Send", route: "/deliveries", name: "Deliveries" },
  { group: "Send", route: "/schedules", name: "Schedules", oneAccount: true },
  { group: "Send", route: "/queues", name: "Queues", oneAccount: true },
  { group: "Customers", route: "/apps", name: "Applications", oneAccount: true },
  { group: "Customers", route: "/event-types", name: "Event types", oneAccount: true },
  { group: "Receive", route: "/inboxes", name: "Inboxes", oneAccount: true },
  { group: "Operate", route: "/failures", name: "Failures" },
  { group: "Operate", route: "/jobs", name: "Jobs", oneAccount: true },
  { group: "Operate", route: "/destinations", name: "Destinations" },
  { group: "Operate", route: "/audit", name: "Audit" },
  { group: "Operate", route: "/settings", name: "Settings", oneAccount: true },
  { group: "Operate", route: "/accounts", name: "Accounts", operatorOnly: true },
];

const currentRoute = () => location.pathname.slice(base.length);
const firstSegment = () => `/${currentRoute().split("/")[1] ?? ""}`;
const currentSection = () => sections.find(({ route }) => route === firstSegment());

/** Brings the bar and the menu up to date with the session and the URL, and folds the menu. */
export function renderNavigation() {
  const bar = document.querySelector(".topbar");
  const icon = new URL("../shared/icon.svg", import.meta.url);
  patch(bar,
    skipLink(),
    h("span", { class: "brand" }, h("img", { src: icon, alt: "" }), h("span", {}, "Harepost")),
    session.role && searchField(),
    h("div", { class: "identity" },
      session.role && [
        session.role === "operator" ? accountMenu() : h("span", { class: "account-name" }, session.account.name),
        !may("full") && badge("neutral", scopeNames[session.scope]),
        session.key?.name && h("span", { class: "key-name muted" }, "as ", session.key.name),
      ],
      helpLink(session.role ? currentRoute() : ""),
      session.role && button("Sign out", signOut, { class: "small" })));
  showAccount();
  renderSections(false);
}

function showAccount() {
  const menu = document.querySelector(".topbar select");
  if (menu) menu.value = session.account?.id ?? "";
}

/** Shows the menu. Only a narrow screen has the button that unfolds it. */
function renderSections(unfolded) {
  const sidebar = document.querySelector(".sidebar");
  function onkeydown({ key }) {
    if (key !== "Escape" || !unfolded) return;
    sidebar.querySelector("button").focus();
    renderSections(false);
  }
  sidebar.hidden = !session.role;
  patch(sidebar, h("div", { onkeydown },
    h("button", { type: "button", "aria-expanded": String(unfolded), onclick: () => renderSections(!unfolded) },
      "Menu", " ", h("span", { class: "muted" }, currentSection()?.name)),
    h("div", { class: "groups" }, groups.map(groupLinks))));
}

function groupLinks(group) {
  const links = sections
    .filter((section) => section.group === group && (!section.operatorOnly || session.role === "operator"))
    .map((section) => h("li", {},
      h("a", { href: href(section.route), "aria-current": section === currentSection() && "page" }, section.name)));
  return links.length > 0 && h("div", {},
    group && h("small", { "aria-hidden": "true" }, group),
    h("ul", { "aria-label": group || null }, links));
}

function accountMenu() {
  async function onchange({ target: { value } }) {
    const wouldReturn = !value && onlyAccount() && currentSection()?.oneAccount; // to the only account
    await navigate(href(wouldReturn ? "/" : firstSegment(), { account_id: value }));
    showAccount(); // the user may have stayed, to keep unsaved edits
  }
  return h("select", { class: "small", "aria-label": "Account", onchange },
    h("option", { value: "" }, "All accounts"),
    session.accounts.map(({ id, name }) => h("option", { value: id }, name)));
}
