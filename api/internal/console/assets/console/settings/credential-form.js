// Creates and replaces a stored credential.

import { oauthFields, readOAuth } from "../../portal/advanced/oauth.js";
import { readTLS, tlsFields } from "../../portal/advanced/tls.js";
import { atField, readNames } from "../../portal/fields.js";
import { path } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { guardEdits, replacementSaver } from "../../shared/edits.js";
import { checkbox, FieldError, form, input, onlyIf, submitButton } from "../../shared/form.js";
import { navigate } from "../../shared/router.js";
import { card, empty, pageHeader, toast } from "../../shared/widgets.js";
import { api, href, may } from "../session.js";
import { credentialsRoute, loadCredential } from "./credentials.js";

/** @typedef {Record<string, string>} Values */

/**
 * A PUT would replace a credential of the same name.
 * @param {string} name
 */
function checkName(name) {
  if (!/^[A-Za-z0-9][\w.-]{0,63}$/.test(name)) {
    throw new FieldError("name", "Use up to 64 letters, digits, hyphens, underscores and periods, and start with a letter or digit.");
  }
}

/** @param {string} route */
async function refuseExisting(route) {
  const existing = await api.get(route).catch((error) => {
    if (error.status !== 404) throw error;
  });
  if (existing) throw new FieldError("name", "A credential with this name exists already.");
}

/** @param {import("./credentials.js").Credential} [old] */
function credentialForm(old) {
  const back = old
    ? { href: href(credentialsRoute + path`/${old.name}`), label: old.name }
    : { href: href(credentialsRoute), label: "All credentials" };
  const header = pageHeader(old ? "Replace the credential" : "Add a credential", {
    back, description: old && "Every change needs its secrets again. Pending deliveries use the new ones from their next attempt.",
  });
  if (!may("full")) return [header, empty("Your key cannot change credentials", "That needs the scope full.")];
  const replace = old && replacementSaver(old, () => loadCredential(old.name));

  /** @param {Values} values */
  async function onSubmit(values) {
    const name = old?.name ?? values.name.trim();
    const route = path`/credentials/${name}`;
    if (!old) checkName(name);
    const [oauth, mtls] = ["with_oauth" in values ? readOAuth(values) : undefined, readTLS(values)];
    const credential = { origins: readNames(values.origins), oauth, mtls };
    if (!old && !api.isRepeat("PUT", route, credential)) await refuseExisting(route);
    if (!oauth && !mtls) throw new FieldError("with_oauth", "Choose OAuth2, a client certificate or a CA.");
    const send = () => api.put(route, credential);
    await (replace ? replace(send) : send())
      .catch(atField((field) => (field === "target" ? "oauth.token_url" : field in values ? field : undefined)));
    await navigate(href(credentialsRoute + path`/${name}`), { replace: true });
    toast("The credential is saved.");
  }

  return [header, guardEdits(form({ onSubmit },
    h("div", { class: "card columns" },
      !old && input("Name", { name: "name", required: true, autocapitalize: "off", hint: "Such as erp. It cannot be changed later." }),
      input("Origins", {
        name: "origins", value: old?.origins.join(" "), required: true, autocapitalize: "off", placeholder: "https://api.example.com",
        hint: "The credential is sent to no other. Separate them with spaces. A host can start with *. for its subdomains.",
      })),
    h("div", { class: "columns" },
      card({ title: "OAuth2" },
        checkbox("Send an access token", { name: "with_oauth", checked: Boolean(old?.oauth) }),
        onlyIf((values) => "with_oauth" in values, oauthFields(old?.oauth))),
      card({ title: "Mutual TLS" }, tlsFields(old?.mtls))),
    h("div", { class: "row" }, submitButton("Save"), h("a", { class: "button", href: back.href }, "Cancel"))))];
}

/** @type {import("../../shared/router.js").View} */
export const newCredentialView = async () => credentialForm();

/** @type {import("../../shared/router.js").View} */
export const editCredentialView = async ({ params }) => credentialForm(await loadCredential(params.name));
