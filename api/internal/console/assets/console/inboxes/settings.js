// Changes an inbox: its secret, its rules and its URL.

import { secretField } from "../../portal/advanced/oauth.js";
import { afterDialog } from "../../portal/advanced/setting.js";
import { gracePeriods } from "../../portal/secret.js";
import { path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { patcher } from "../../shared/edits.js";
import { select } from "../../shared/form.js";
import { navigate } from "../../shared/router.js";
import { time } from "../../shared/time.js";
import { badge, button, card, facts, idText, notice, pageHeader, toast } from "../../shared/widgets.js";
import { deleteCustomer } from "../customers/form.js";
import { fanOut, href, may } from "../session.js";
import { loadProviders, providerOf, readRules, ruleFacts, ruleFields } from "./providers.js";

/**
 * @typedef {import("./inbox.js").Inbox} Inbox
 * @typedef {import("./providers.js").Provider} Provider
 */

/** @type {(inbox: Inbox, fields: object) => Promise<Inbox>} */
const change = ({ id }, fields) => fanOut.patch(path`/inbox/${id}`, fields);

/**
 * @param {Inbox} inbox
 * @param {Provider} provider
 */
function secretDialog(inbox, { secretName }) {
  /** @param {Record<string, string>} values */
  const onSubmit = ({ secret, grace }) => change(inbox, { secret, ...(grace && { gracePeriodSeconds: Number(grace) }) });
  return formDialog({ title: inbox.ready ? "Rotate the secret" : "Set the secret", submit: "Save", onSubmit },
    secretField("Secret", { name: "secret", required: true, hint: `The provider's ${secretName}. It is never shown again.` }),
    inbox.ready && select("The old secret expires", {
      name: "grace", value: "86400", options: gracePeriods, hint: "Until then, the inbox accepts both. Your handler needs the new secret by then for Stripe and Standard Webhooks, and immediately for other providers.",
    }));
}

/** @param {Inbox} inbox */
function verifyTokenDialog(inbox) {
  return formDialog({ title: "Set the verify token", submit: "Save", onSubmit: (values) => change(inbox, values) },
    secretField("Verify token", { name: "verifyToken", required: true, hint: "A text of your choice, which you also enter at the provider." }));
}

/**
 * The card that sets or rotates the provider's secret, if it has one.
 * @param {Inbox} inbox
 * @param {Provider} provider
 */
export function secretCard(inbox, provider) {
  const { ready, secretIsPlaceholder, oldSecretExpiresAt } = inbox;
  const state = ready && !secretIsPlaceholder ? badge("good", "Set") : badge("warn", secretIsPlaceholder ? "Placeholder" : "Not set");
  return provider.secretName && card({
    title: "Secret",
    description: [state, ` The inbox verifies each request with the provider's ${provider.secretName}.`],
    actions: may("full") && [
      provider.needsVerifyToken && button("Set verify token", () => afterDialog(verifyTokenDialog(inbox), "The verify token is saved.")),
      button(ready ? "Rotate secret" : "Set secret", () => afterDialog(secretDialog(inbox, provider), "The secret is saved."), { class: !ready && "primary" }),
    ],
  },
  oldSecretExpiresAt && notice("info", "The old secret is also valid until ", time(oldSecretExpiresAt), "."),
  provider.caveat && h("p", {}, provider.caveat));
}

/** @param {Inbox} inbox */
function rulesDialog(inbox) {
  const save = patcher(fanOut, path`/inbox/${inbox.id}`, inbox);
  /** @param {Record<string, string>} values */
  const onSubmit = (values) => save({ rules: readRules(values) });
  return formDialog({ title: "Edit the rules", submit: "Save", onSubmit },
    h("p", {}, "Choosing another check deletes the inbox's secret."), ruleFields(inbox.rules));
}

/** @param {Inbox} inbox */
async function rotateURL({ id }) {
  /** @param {Record<string, string>} values */
  const onSubmit = ({ grace }) => fanOut.post(path`/inbox/${id}/url/rotate`, { gracePeriodSeconds: Number(grace) });
  const done = await formDialog({ title: "Rotate the URL", submit: "Rotate", onSubmit },
    h("p", {}, "The inbox gets a new URL. The provider needs it before the old one expires."),
    select("The old URL expires", { name: "grace", value: "86400", options: gracePeriods }));
  if (!done) return;
  await navigate(href(path`/inboxes/${id}`));
  toast("The URL is rotated. Give the new one to the provider.");
}

/** @type {import("../customers/frame.js").InnerView} */
export async function inboxSettingsView({ params }) {
  /** @type {[Inbox, Provider[]]} */
  const [inbox, providers] = await Promise.all([fanOut.get(path`/inbox/${params.app}`), loadProviders()]);
  const { id, rules } = inbox;
  return [
    pageHeader("Settings", {
      actions: [
        h("a", { class: "button", href: href("/deliveries", { app: id }) }, "Show deliveries"),
        h("a", { class: "button", href: href("/audit", { object: id }) }, "Show changes"),
      ],
    }),
    h("div", { class: "card" }, facts([
      ["Name", inbox.name],
      ["UID", inbox.uid !== inbox.name && inbox.uid && h("code", {}, inbox.uid)],
      ["Provider", providerOf(providers, inbox).title],
      ["Created", time(inbox.createdAt)],
      ["Inbox ID", idText(id)],
    ])),
    rules && card({
      title: "Rules",
      actions: may("full") && button("Edit rules", () => afterDialog(rulesDialog(inbox), "The rules are saved.")),
    }, ruleFacts(rules)),
    may("full") && card({
      title: "End access",
      description: "After a rotation, the provider needs the new URL. Deleting is permanent.",
      actions: [button("Rotate URL", () => rotateURL(inbox)), button("Delete inbox", () => deleteCustomer(inbox), { class: "danger" })],
    }),
  ];
}
