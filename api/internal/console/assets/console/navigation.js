// The bar at the top: the sections, the account, and signing out.

import { h, patch } from "../shared/dom.js";
import { navigate } from "../shared/router.js";
import { badge, button, skipLink } from "../shared/widgets.js";
import { onlyAccount } from "./choose-account.js";
import { searchField } from "./search/field.js";
import { base, href, may, session, signOut } from "./session.js";
import { scopeNames } from "./words.js";

const accountSections = {
  "/apps": "Customers",
  "/event-types": "Event types",
  "/deliveries": "Deliveries",
  "/failures": "Failures",
  "/destinations": "Destinations",
  "/schedules": "Schedules",
  "/queues": "Queues",
  "/settings": "Settings",
};

const currentSection = () => `/${location.pathname.slice(base.length).split("/")[1] ?? ""}`;

/** Brings the bar up to date with the session and the URL. */
export function renderNavigation() {
  const bar = document.querySelector(".topbar");
  const icon = new URL("../shared/icon.svg", import.meta.url);
  patch(bar,
    skipLink(),
    h("span", { class: "brand" }, h("img", { src: icon, alt: "" }), h("span", {}, "Harepost")),
    session.role && [
      searchField(),
      h("div", { class: "identity" },
        session.role === "operator" ? accountMenu() : h("span", {}, session.account.name),
        !may("full") && badge("neutral", scopeNames[session.scope]),
        session.key?.name && h("span", { class: "key-name muted" }, "as ", session.key.name),
        button("Sign out", signOut, { class: "small" })),
      sectionLinks(),
    ]);
  const menu = bar.querySelector("select");
  if (menu) menu.value = session.account?.id ?? "";
}

function sectionLinks() {
  const sections = { "/": "Overview", ...accountSections, "/audit": "Audit" };
  if (session.role === "operator") sections["/accounts"] = "Accounts";
  return h("nav", { class: "tabs", "aria-label": "Sections" },
    Object.entries(sections).map(([route, name]) =>
      h("a", { href: href(route), "aria-current": route === currentSection() && "page" }, name)));
}

function accountMenu() {
  function onchange({ target: { value } }) {
    // These sections would return to the only account.
    const ofOneAccount = ["/apps", "/event-types", "/schedules", "/queues", "/settings"];
    const mustLeave = !value && onlyAccount() && ofOneAccount.includes(currentSection());
    navigate(href(mustLeave ? "/" : currentSection(), { account_id: value }));
  }
  return h("select", { class: "small", "aria-label": "Account", onchange },
    h("option", { value: "" }, "All accounts"),
    session.accounts.map(({ id, name }) => h("option", { value: id }, name)));
}
