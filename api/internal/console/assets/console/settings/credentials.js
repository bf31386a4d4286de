// An account's stored credentials, which sends and schedules name.

import { oauthFacts } from "../../portal/advanced/oauth.js";
import { tlsSummary } from "../../portal/advanced/tls.js";
import { path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { navigate } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { fromNow, time } from "../../shared/time.js";
import { badge, button, card, empty, facts, pageHeader, toast } from "../../shared/widgets.js";
import { pager } from "../listing.js";
import { credentialLink } from "../names.js";
import { api, href, may } from "../session.js";

/**
 * @typedef {object} Credential With the names that the portal's parts use.
 * @property {string} name
 * @property {string[]} origins
 * @property {import("../../portal/advanced/oauth.js").OAuth | null} oauth
 * @property {import("../../portal/advanced/tls.js").TLS | null} mtls
 * @property {string} createdAt
 * @property {string} updatedAt
 */

export const credentialsRoute = "/settings/credentials";

const purpose = "OAuth2 clients and certificates that a send or a schedule names in its field “credential”.";

/** @param {string} name */
const camelCase = (name) => name.replace(/_(\w)/g, (_, letter) => letter.toUpperCase());

/**
 * Renames the members of one object.
 * @param {object} object
 * @returns {any}
 */
const renamed = (object) => Object.fromEntries(Object.entries(object).map(([name, value]) => [camelCase(name), value]));

/**
 * @param {Record<string, any>} stored As /v1 has it.
 * @returns {Credential}
 */
function toCredential({ oauth, mtls, ...rest }) {
  return {
    ...renamed(rest),
    oauth: oauth && {
      ...renamed(oauth), grantType: camelCase(oauth.grant_type), authMethod: camelCase(oauth.auth_method),
      jwtParams: oauth.jwt_params && renamed(oauth.jwt_params),
    },
    mtls: mtls && { ...renamed(mtls), certificates: mtls.certificates?.map(renamed), ca: mtls.ca?.map(renamed) },
  };
}

/** @param {string} name */
export function loadCredential(name) {
  return api.get(path`/credentials/${name}`).then(toCredential, (error) => {
    if (error.status === 404) error.message = `This account has no credential ${name}. The attempts of sends that name it fail.`;
    throw error;
  });
}

/** The card in the settings with a link to the list. */
export function credentialsCard() {
  const actions = h("a", { class: "button", href: href(credentialsRoute) }, "Show credentials");
  return card({ title: "Credentials", description: purpose, actions });
}

/** @param {Credential} credential */
function parts({ oauth, mtls }) {
  return [oauth && "OAuth2", mtls?.certificates?.length && "Client certificate", mtls?.ca?.length && "CA"].filter(Boolean).join(", ");
}

/** @param {Credential} credential */
function expiry({ mtls }) {
  return mtls && [time(mtls.expiresAt, fromNow), mtls.warnings?.length ? [" ", badge("warn", "Needs attention")] : null];
}

/** @type {import("../../shared/router.js").View} */
export async function credentialsView({ query }) {
  /** @type {{data: Record<string, any>[], next_cursor: string | null}} */
  const page = await api.get("/credentials", { cursor: query.cursor, limit: 50 });
  return [
    pageHeader("Credentials", {
      back: { href: href("/settings"), label: "Settings" },
      description: purpose,
      actions: may("full") && h("a", { class: "button primary", href: href(`${credentialsRoute}/-/new`) }, "Add credential"),
    }),
    table({
      label: "Credentials",
      rows: page.data.map(toCredential),
      columns: [
        { title: "Name", class: "wide", cell: (row) => credentialLink({}, row.name) },
        { title: "Has", class: "wide", cell: parts },
        { title: "Sent only to", class: "wide", cell: (row) => row.origins.join(", ") },
        { title: "Expires", cell: expiry },
        { title: "Changed", cell: (row) => time(row.updatedAt) },
      ],
      empty: empty("No credentials yet", "An application's endpoint has its own, under its advanced settings."),
    }),
    pager(credentialsRoute, query, page.next_cursor),
  ];
}

/** @param {string} name */
async function remove(name) {
  const onSubmit = () => api.delete(path`/credentials/${name}`);
  const deleted = await formDialog({ title: `Delete ${name}?`, submit: "Delete credential", dismiss: "Keep it", danger: true, onSubmit },
    h("p", {}, "The attempts of pending deliveries and schedules that name it fail until it is created again."));
  if (!deleted) return;
  await navigate(href(credentialsRoute), { replace: true });
  toast("The credential is deleted.");
}

/** @type {import("../../shared/router.js").View} */
export async function credentialView({ params }) {
  const { name, origins, oauth, mtls, createdAt, updatedAt } = await loadCredential(params.name);
  return [
    pageHeader(name, {
      back: { href: href(credentialsRoute), label: "All credentials" },
      actions: may("full") && [
        h("a", { class: "button", href: href(credentialsRoute + path`/${name}/edit`) }, "Replace"),
        button("Delete", () => remove(name), { class: "danger" }),
      ],
    }),
    h("div", { class: "card" }, facts([
      ["Sent only to", origins.join(", ")],
      ["In a send", h("code", {}, `"credential": "${name}"`)],
      ["Created", time(createdAt)],
      ["Last changed", time(updatedAt)],
    ])),
    oauth && card({ title: "OAuth2" }, facts(oauthFacts(oauth))),
    mtls && card({ title: "Mutual TLS" }, tlsSummary(mtls)),
  ];
}
