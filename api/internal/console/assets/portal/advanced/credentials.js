// The cards for the OAuth2 client and the certificates of an endpoint.

import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { replacementSaver } from "../../shared/edits.js";
import { FieldError, input } from "../../shared/form.js";
import { button, card, facts } from "../../shared/widgets.js";
import { app, isSender, may } from "../context.js";
import { atField, readNames } from "../fields.js";
import { restrictionWarning } from "../restriction.js";
import { oauthFacts, oauthFields, readOAuth } from "./oauth.js";
import { afterDialog, removeButton, routeOf } from "./setting.js";
import { readTLS, tlsFields, tlsSummary } from "./tls.js";

/** @typedef {import("./setting.js").Endpoint} Endpoint */

/**
 * Returns a function that throws an error again, at the control that has the field's name of /v1.
 * @param {"oauth" | "mtls"} part
 * @param {Record<string, string>} values
 */
function withFields(part, values) {
  return atField((name) => {
    const own = `${part}.${name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`;
    return [own, name].find((candidate) => candidate in values);
  });
}

/**
 * The origins, folded unless they are more than that of the endpoint's URL.
 * @param {Endpoint} endpoint
 * @param {string[]} [origins]
 */
function originsField({ url }, origins = []) {
  const own = URL.canParse(url) ? new URL(url).origin : undefined;
  const value = origins.join(" ") === own ? "" : origins.join(" ");
  return h("details", { open: value !== "" },
    h("summary", {}, "Where it may be sent"),
    input("Origins", {
      name: "origins", value, placeholder: own, autocapitalize: "off",
      hint: "It is sent to no other. Before you move the endpoint to another host, list both here, separated by spaces.",
    }));
}

/**
 * Says who has set a credential, and what follows from that.
 * @param {{byCustomer?: boolean}} config
 * @param {boolean} [fixesURL] A CA alone is no credential.
 */
function setBy({ byCustomer }, fixesURL = true) {
  const sender = isSender ? "You, so the customer cannot" : "The sender, so you cannot";
  return ["Set by", byCustomer ? (isSender ? "The customer" : "You")
    : fixesURL && `${sender} change the endpoint's URL, or send it to another one with a script`];
}

/** @param {string} route */
const loadConfig = async (route) => (await app.get(`${route}-config`)).config;

/**
 * A dialog that replaces a credential as a whole, unless that has changed since the card showed it as config.
 * @param {{title: string, route: string, config: unknown, onSubmit: (values: Record<string, string>) => unknown}} options
 * @param {...import("../../shared/dom.js").Child} fields
 */
function replaceDialog({ title, route, config, onSubmit }, ...fields) {
  const replace = replacementSaver(config, () => loadConfig(route));
  return formDialog({ title, submit: "Save", onSubmit: (values) => replace(async () => onSubmit(values)) }, fields);
}

/** @param {Endpoint} endpoint */
export async function oauthCard(endpoint) {
  const route = routeOf(endpoint, "oauth");
  const config = await loadConfig(route);
  /** @param {Record<string, string>} values */
  const onSubmit = (values) =>
    app.put(route, { ...readOAuth(values), origins: readNames(values.origins) }).catch(withFields("oauth", values));
  const edit = () => afterDialog(
    replaceDialog({ title: "OAuth2", route, config, onSubmit },
      restrictionWarning(endpoint, "Saving OAuth2 settings"), oauthFields(config), originsField(endpoint, config?.origins)),
    "The OAuth2 client is saved.");
  return card({
    title: "OAuth2",
    description: "Send each request with an access token from the receiver's token server.",
    actions: may("ManageEndpoint") && [
      button(config ? "Change OAuth2" : "Set up OAuth2", edit),
      config && removeButton("OAuth2 client", "Requests will have no token, and the client's secrets are deleted.", () => app.delete(route)),
    ],
  }, config && facts([...oauthFacts(config), ["Sent only to", config.origins.join(", ")], setBy(config)]));
}

/** @param {Endpoint} endpoint */
export async function mtlsCard(endpoint) {
  const route = routeOf(endpoint, "mtls");
  const config = await loadConfig(route);
  const isSecure = /^https:/i.test(endpoint.url);
  /** @param {Record<string, string>} values */
  function onSubmit(values) {
    const tls = readTLS(values);
    if (!tls) throw new FieldError("with_identity", "Choose a client certificate, a CA, or both.");
    return app.put(route, { ...tls, ca: tls.ca ?? "", origins: readNames(values.origins) }).catch(withFields("mtls", values));
  }
  const edit = () => afterDialog(
    replaceDialog({ title: "Mutual TLS", route, config, onSubmit },
      restrictionWarning(endpoint, "Saving a certificate or a CA"), tlsFields(config, true), originsField(endpoint, config?.origins)),
    "The certificates are saved.");
  return card({
    title: "Mutual TLS",
    description: ["Present a client certificate, or trust the receiver's own CA.",
      !isSecure && " Both need a URL with https."],
    actions: may("ManageEndpoint") && [
      isSecure && button(config ? "Replace certificates" : "Add certificates", edit),
      config && removeButton("TLS setting", "Requests will have no client certificate, and trust the public CAs. " +
        "The private key is deleted.", () => app.delete(route)),
    ],
  }, config && [tlsSummary(config), facts([["Used only for", config.origins.join(", ")], setBy(config, config.certificates?.length > 0)])]);
}
