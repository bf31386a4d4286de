// Asks the operator for an account, on a page that can show only one.

import { h } from "../shared/dom.js";
import { empty, pageHeader } from "../shared/widgets.js";
import { nextStep } from "./next-step.js";
import { href, session } from "./session.js";

/**
 * Returns a view that first asks for an account, if the URL names none.
 * @param {import("../shared/router.js").View} view
 * @returns {import("../shared/router.js").View}
 */
export function needsAccount(view) {
  return async (visit) => (session.account ? view(visit) : choice());
}

function choice() {
  const accounts = href("/accounts");
  if (session.accounts.length === 0) {
    return [
      pageHeader("No accounts yet"),
      empty("This page shows the data of an account", "Create an account to start sending.", nextStep("account"),
        h("a", { class: "button primary", href: accounts }, "Go to accounts")),
    ];
  }
  return [
    pageHeader("Choose an account", { description: "This page shows one account at a time." }),
    h("ul", { class: "card account-choice" }, session.accounts.map(({ id, name }) => {
      const url = new URL(location.href);
      url.searchParams.set("account_id", id);
      return h("li", {}, h("a", { href: url }, name), h("small", {}, id));
    })),
    session.hasMoreAccounts && h("p", {},
      "There are more. Search for one by its name, or open it under ", h("a", { href: accounts }, "Accounts"), "."),
  ];
}
