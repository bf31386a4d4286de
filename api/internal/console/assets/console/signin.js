// The sign-in form.

import { h } from "../shared/dom.js";
import { form, input, submitButton } from "../shared/form.js";
import { notice, pageHeader } from "../shared/widgets.js";
import { signIn } from "./session.js";

const explain401 = (message) => (error) => {
  throw error.status === 401 ? new Error(message) : error;
};

/** Returns the form below an optional message. onSignedIn runs once the cookie is set. */
export function signInView(message, onSignedIn) {
  async function onSubmit({ key }) {
    await signIn(key.trim())
      .catch(explain401("This is not an API key or token of this server, or it has expired."));
    await onSignedIn()
      .catch(explain401("The browser did not keep the session. Allow cookies for this site."));
  }
  return h("div", { class: "card stack sign-in" },
    pageHeader("Sign in", { description: "See what was sent, and how each receiver responded." }),
    message && notice("warn", message),
    form({ onSubmit },
      input("API key or admin token", {
        name: "key",
        type: "password",
        required: true,
        autocomplete: "current-password",
        hint: "An API key (hp_live_…) opens its account. " +
          "The admin token and the operator's read tokens open all accounts.",
      }),
      submitButton("Sign in")));
}
