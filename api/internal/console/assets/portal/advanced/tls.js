// The fields and the summary of certificates, for an endpoint or a stored credential.

import { h } from "../../shared/dom.js";
import { checkbox, onlyIf } from "../../shared/form.js";
import { sentence } from "../../shared/format.js";
import { table } from "../../shared/table.js";
import { fromNow, time } from "../../shared/time.js";
import { notice } from "../../shared/widgets.js";
import { pemField } from "./pem.js";

/**
 * @typedef {{subject: string, issuer: string, fingerprint: string, expiresAt: string}} Certificate
 * @typedef {{certificates: Certificate[] | null, ca: Certificate[] | null, expiresAt: string, warnings: string[] | null}} TLS
 */

/** @param {string} value */
const day = (value) => new Date(value).toLocaleDateString(undefined, { dateStyle: "medium" });

/**
 * The API replaces both parts together. So each has a checkbox, and an empty field cannot remove one.
 * @param {TLS | null | undefined} old
 * @param {boolean} [startsChecked] Whether a new setting starts with a client certificate.
 */
export function tlsFields(old, startsChecked = false) {
  const [hasIdentity, hasCA] = [Boolean(old?.certificates?.length), Boolean(old?.ca?.length)];
  const again = " Enter it again to keep it.";
  return [
    checkbox("Present a client certificate", { name: "with_identity", checked: old ? hasIdentity : startsChecked }),
    onlyIf((values) => "with_identity" in values, pemField("Certificate and private key", {
      name: "mtls.identity",
      hint: `As PEM, with any intermediate certificates. The key is never shown again.${hasIdentity ? again : ""}`,
    })),
    hasIdentity && onlyIf((values) => !("with_identity" in values), notice("warn", "Saving deletes the client certificate and its private key.")),
    checkbox("Trust the receiver's own CA", { name: "with_ca", checked: hasCA }),
    onlyIf((values) => "with_ca" in values, pemField("CA certificate", {
      name: "mtls.ca", hint: `As PEM. It is trusted in place of the public authorities.${hasCA ? again : ""}`,
    })),
  ];
}

/**
 * Returns the certificates of a form, or undefined if it has none.
 * @param {Record<string, string>} values
 */
export function readTLS({ "mtls.identity": identity, "mtls.ca": ca }) {
  return identity === undefined && ca === undefined ? undefined : { identity, ca };
}

/**
 * Lists the certificates, below the server's warnings about them.
 * @param {TLS} tls
 */
export function tlsSummary(tls) {
  const rows = [
    ...(tls.certificates ?? []).map((certificate, i) => ({ ...certificate, use: i === 0 ? "Client" : "Intermediate" })),
    ...(tls.ca ?? []).map((certificate) => ({ ...certificate, use: "CA" })),
  ];
  return [tls.warnings?.map((text) => notice("warn", sentence(text))), table({
    label: "Certificates",
    rows,
    columns: [
      { title: "Use", cell: (row) => row.use },
      { title: "Subject", class: "wide", cell: (row) => [row.subject, h("small", {}, "Issued by ", row.issuer)] },
      { title: "Expires", cell: (row) => [time(row.expiresAt, day), h("small", {}, fromNow(row.expiresAt))] },
      { title: "SHA-256", class: "wide", cell: (row) => h("code", {}, row.fingerprint) },
    ],
  })];
}
