// The fields and the summary of an OAuth2 client, for an endpoint or a stored credential.
//
// The controls have the names of /v1, and the API reads a request in either case style.

import { h } from "../../shared/dom.js";
import { input, onlyIf, select } from "../../shared/form.js";
import { breakableURL } from "../../shared/widgets.js";
import { jsonField, readStrings } from "../fields.js";
import { pemField } from "./pem.js";

/**
 * @typedef {object} OAuth With the names of /api/v1.
 * @property {string} tokenUrl
 * @property {string} clientId
 * @property {string} grantType
 * @property {string} authMethod
 * @property {string[] | null} scopes
 * @property {Record<string, string> | null} extraParams
 * @property {Record<string, string> | null} extraHeaders
 * @property {{signingAlgorithm: string, tokenExpirySecs: number, secretId?: string, audience?: string, x5t?: string, x5tS256?: string}} [jwtParams]
 */

/** @type {Record<string, string>} */
const grants = { clientCredentials: "Client credentials", refreshToken: "Refresh token" };

/** @type {Record<string, string>} */
const methods = {
  clientSecretBasic: "Secret in a Basic header",
  clientSecretPost: "Secret in the request body",
  clientSecretJwt: "JWT signed with a private key",
  tlsClientAuth: "Only the client certificate of mutual TLS",
};

const algorithms = [["", "RS256 or ES256, as the key needs"], ["PS256", "PS256"]];

/** @param {Record<string, string>} values */
const usesJWT = (values) => values["oauth.auth_method"] === "clientSecretJwt";

/**
 * A field for a secret, which the browser neither shows nor fills in.
 * @param {string} label
 * @param {Record<string, unknown>} options
 */
export const secretField = (label, options) => input(label, { type: "password", autocomplete: "new-password", ...options });

/**
 * @param {OAuth["jwtParams"]} old
 * @param {string} hint For a secret.
 */
function jwtFields(old, hint) {
  /** @param {string} field */
  const named = (field) => ({ name: `oauth.jwt_params.${field}`, autocapitalize: "off" });
  return [
    pemField("Signing key", {
      ...named("secret_base64"), hint: `An RSA or P-256 private key as PEM. For Entra and AD FS, add its certificate or a thumbprint. ${hint}`,
    }),
    h("div", { class: "fields-row" },
      input("Key ID", { ...named("secret_id"), value: old?.secretId, hint: "Optional." }),
      input("Seconds for which a JWT is valid", {
        ...named("token_expiry_secs"), value: old?.tokenExpirySecs, type: "number", min: 1, max: 3600, placeholder: "300",
      })),
    select("Algorithm", { name: "oauth.jwt_params.signing_algorithm", value: old?.signingAlgorithm, options: algorithms }),
    input("Audience of the JWT", { ...named("audience"), value: old?.audience, hint: "Optional. The default is the token URL." }),
    h("div", { class: "fields-row" },
      input("SHA-1 thumbprint", { ...named("x5t"), value: old?.x5t, hint: "Optional. It is sent as x5t." }),
      input("SHA-256 thumbprint", { ...named("x5t_s256"), value: old?.x5tS256, hint: "Optional. It is sent as x5t#S256." })),
  ];
}

/** @param {OAuth | null} [old] */
export function oauthFields(old) {
  const hint = old ? "Enter it again: the stored one is never shown, nor used with new settings." : "It is never shown again.";
  const hasExtras = Object.keys({ ...old?.extraParams, ...old?.extraHeaders }).length > 0;
  return [
    input("Token URL", {
      name: "oauth.token_url", value: old?.tokenUrl, required: true, inputmode: "url", autocapitalize: "off",
      placeholder: "https://auth.example.com/oauth/token",
    }),
    input("Client ID", { name: "oauth.client_id", value: old?.clientId, required: true, autocapitalize: "off" }),
    select("Client authentication", { name: "oauth.auth_method", value: old?.authMethod, options: Object.entries(methods) }),
    onlyIf((values) => !usesJWT(values) && values["oauth.auth_method"] !== "tlsClientAuth",
      secretField("Client secret", { name: "oauth.client_secret", hint })),
    onlyIf(usesJWT, jwtFields(old?.jwtParams, hint)),
    select("Grant", { name: "oauth.grant_type", value: old?.grantType, options: Object.entries(grants) }),
    onlyIf((values) => values["oauth.grant_type"] === "refreshToken",
      secretField("Refresh token", { name: "oauth.refresh_token", required: true, hint })),
    input("Scopes", { name: "oauth.scopes", value: old?.scopes?.join(" "), autocapitalize: "off", hint: "Optional. Separate them with spaces." }),
    h("details", { open: hasExtras },
      h("summary", {}, "More for the token request"),
      h("div", { class: "stack" },
        jsonField("Extra parameters", {
          name: "oauth.extra_params", value: old?.extraParams, rows: 3, placeholder: '{"audience": "orders"}',
          hint: hasExtras ? "JSON objects of strings. Replace each *** with its value." : "A JSON object of strings.",
        }),
        jsonField("Extra headers", { name: "oauth.extra_headers", value: old?.extraHeaders, rows: 3, placeholder: '{"X-Tenant": "7"}' }))),
  ];
}

/**
 * Returns the client of a form, or throws a FieldError.
 * @param {Record<string, string>} values
 */
export function readOAuth(values) {
  /** @param {string} name */
  const text = (name) => values[`oauth.${name}`]?.trim() || undefined;
  /** @param {string} name */
  const strings = (name) => readStrings(`oauth.${name}`, text(name) ?? "");
  return {
    tokenUrl: text("token_url"), clientId: text("client_id"), clientSecret: text("client_secret"),
    authMethod: text("auth_method"), grantType: text("grant_type"), refreshToken: text("refresh_token"),
    scopes: text("scopes")?.split(/\s+/), extraParams: strings("extra_params"), extraHeaders: strings("extra_headers"),
    jwtParams: usesJWT(values) ? {
      secretBase64: text("jwt_params.secret_base64"), signingAlgorithm: text("jwt_params.signing_algorithm"),
      audience: text("jwt_params.audience"), x5t: text("jwt_params.x5t"), x5tS256: text("jwt_params.x5t_s256"), secretId: text("jwt_params.secret_id"),
      tokenExpirySecs: Number(text("jwt_params.token_expiry_secs")) || undefined,
    } : undefined,
  };
}

/**
 * Returns the pairs for a list of facts.
 * @param {OAuth} client
 */
export function oauthFacts({ tokenUrl, clientId, grantType, authMethod, scopes, extraParams, extraHeaders, jwtParams: jwt }) {
  /** @param {Record<string, string> | null} extras */
  const list = (extras) => Object.entries(extras ?? {}).map((pair) => pair.join(": ")).join(", ");
  return [
    ["Token URL", breakableURL(tokenUrl)],
    ["Client ID", clientId],
    ["Client authentication", methods[authMethod] ?? authMethod],
    ["JWT", jwt && `${jwt.signingAlgorithm}, valid for ${jwt.tokenExpirySecs} seconds`],
    ["Key ID", jwt?.secretId],
    ["Audience of the JWT", jwt?.audience],
    ["SHA-1 thumbprint", jwt?.x5t],
    ["SHA-256 thumbprint", jwt?.x5tS256],
    ["Grant", grants[grantType] ?? grantType],
    ["Scopes", scopes?.join(" ")],
    ["Extra parameters", list(extraParams)],
    ["Extra headers", list(extraHeaders)],
  ];
}
