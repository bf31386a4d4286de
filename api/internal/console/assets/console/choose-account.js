// Asks the operator for an account, on a page that can show only one.

import { h } from "../shared/dom.js";
import { navigate } from "../shared/router.js";
import { empty, pageHeader } from "../shared/widgets.js";
import { nextStep } from "./next-step.js";
import { href, operatorAccountID, session } from "./session.js";

/**
 * Returns a view that first asks for an account, if the URL names none and there is a choice.
 * @param {import("../shared/router.js").View} view
 * @returns {import("../shared/router.js").View}
 */
export function needsAccount(view) {
  return async (visit) => {
    if (session.account) return view(visit);
    const only = onlyAccount();
    if (!only || visit.signal.aborted) return choice();
    await navigate(inAccount(only.id), { replace: true });
    return null;
  };
}

/** Returns the server's account if it has exactly one, besides the operator's own. */
export function onlyAccount() {
  const accounts = session.accounts.filter(({ id }) => id !== operatorAccountID);
  return accounts.length === 1 && !session.hasMoreAccounts ? accounts[0] : null;
}

/**
 * Returns the current URL for an account.
 * @param {string} id
 */
function inAccount(id) {
  const url = new URL(location.href);
  url.searchParams.set("account_id", id);
  return url.href;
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
    h("ul", { class: "card account-choice" }, session.accounts.map(({ id, name }) =>
      h("li", {}, h("a", { href: inAccount(id) }, name), h("small", {}, id)))),
    session.hasMoreAccounts && h("p", {},
      "There are more. Search for one by its name, or open it under ", h("a", { href: accounts }, "Accounts"), "."),
  ];
}
