// Lets the portal's views work in the console, with the session in place of a customer's token.

import { setContext } from "../../portal/context.js";
import { path } from "../../shared/api.js";
import { nextStep } from "../next-step.js";
import { accountQuery, base, fanOut, fanOutClient, may, session } from "../session.js";

/** @param {import("../../portal/context.js").Permission} permission */
function isPermitted(permission) {
  if (permission === "ViewPayloads") return session.payloads;
  return may(permission === "CreateAttempts" || permission === "SkipMessages" ? "support" : "full");
}

/**
 * Points the views at an application. The catalog belongs to the account, and needs none.
 * @param {string} [app] An id or a uid.
 */
export function mount(app = "") {
  setContext({
    api: fanOut,
    app: fanOutClient(path`/app/${app}`),
    may: isPermitted,
    isSender: true,
    nextStep: (step) => nextStep(step, app),
    pathOf: (route) => base + (route.startsWith("/event-types") ? "" : path`/apps/${app}`) + route,
    keptQuery: accountQuery,
  });
}
