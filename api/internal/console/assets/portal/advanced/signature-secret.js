// The secret with which an endpoint's requests are signed in the sender's own format.

import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { select } from "../../shared/form.js";
import { fromNow, time } from "../../shared/time.js";
import { button, card, notice } from "../../shared/widgets.js";
import { app, may } from "../context.js";
import { gracePeriods } from "../secret.js";
import { secretField } from "./oauth.js";
import { afterDialog, removeButton, routeOf } from "./setting.js";

/**
 * @param {string} route
 * @param {boolean} replaces
 */
function edit(route, replaces) {
  /** @param {Record<string, string>} values */
  const onSubmit = ({ secret, grace = "0" }) => app.put(route, { secret, gracePeriodSeconds: Number(grace) });
  return afterDialog(formDialog({ title: "Secret of the additional signature", submit: "Save", onSubmit },
    secretField("Secret", { name: "secret", required: true, hint: "Any text, exactly as the receiving server has it. It is never shown again." }),
    replaces && select("The old secret expires", {
      name: "grace", value: "86400", options: gracePeriods,
      hint: "If the header has space for only one signature, the new secret replaces it immediately.",
    })), "The secret is saved.");
}

/**
 * It is null unless the account has a format.
 * @param {import("./setting.js").Endpoint} endpoint
 */
export async function signatureSecretCard(endpoint) {
  const route = routeOf(endpoint, "signature-secret");
  const { enabled, header, oldKeyExpiresAt: until } = await app.get(route);
  return header && card({
    title: "Additional signature",
    description: ["Each request is also signed in the header ", h("code", {}, header), ", with ",
      enabled ? "a secret of its own." : "the whole text of the signing secret."],
    actions: may("ManageEndpointSecret") && [
      button(enabled ? "Replace secret" : "Set a secret", () => edit(route, enabled)),
      enabled && removeButton("secret", "The header is then signed with the signing secret.", () => app.delete(route)),
    ],
  }, until && notice("info", "The old secret expires on ", time(until), ` (${fromNow(until)}).`));
}
