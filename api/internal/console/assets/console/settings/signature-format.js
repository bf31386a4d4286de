// An account's own signature format, which is sent beside the standard signature.

import { secretField } from "../../portal/advanced/oauth.js";
import { removeButton } from "../../portal/advanced/setting.js";
import { h } from "../../shared/dom.js";
import { guardEdits, replacementSaver } from "../../shared/edits.js";
import { form, input, onlyIf, select, submitButton } from "../../shared/form.js";
import { navigate } from "../../shared/router.js";
import { time } from "../../shared/time.js";
import { card, empty, facts, pageHeader, toast } from "../../shared/widgets.js";
import { headersField, readHeaders } from "../send-fields.js";
import { api, href, may } from "../session.js";
import { overlaps } from "./secret.js";

/**
 * @typedef {object} Format
 * @property {string} header
 * @property {string} signed_text
 * @property {string} hash
 * @property {string} encoding
 * @property {string} layout
 * @property {string} separator
 * @property {Record<string, string> | null} headers
 * @property {boolean} has_secret
 * @property {string} updated_at
 *
 * @typedef {Record<string, string>} Values
 */

const route = "/signature-format";
const presets = [["stripe", "Like Stripe"], ["github", "Like GitHub"], ["shopify", "Like Shopify"], ["", "Own fields"]];

/** @type {Record<string, string>} */
const hashes = { sha256: "HMAC-SHA256", sha384: "HMAC-SHA384", sha512: "HMAC-SHA512", sha1: "HMAC-SHA1" };

/** @type {Record<string, string>} */
const encodings = { hex: "Hex", hex_upper: "Hex in upper case", base64: "Base64", base64url: "Base64 for URLs" };

/**
 * Escapes line breaks, which signed texts often have and an input would drop.
 * @param {string} text
 */
const escapeText = (text) => text.replace(/[\\\p{Cc}]/gu, (character) => JSON.stringify(character).slice(1, -1));

/** @param {string} text */
const unescapeText = (text) => text.replace(/\\([\\bfnrt]|u[\da-f]{4})/g, (sequence) => JSON.parse(`"${sequence}"`));

/** @returns {Promise<Format | undefined>} */
export function loadFormat() {
  return api.get(route).catch((error) => {
    if (error.status !== 404) throw error;
  });
}

/** @param {Format} [format] */
export function formatCard(format) {
  /** @param {string} text */
  const code = (text) => text && h("code", {}, text);
  const others = Object.entries(format?.headers ?? {}).map((pair) => h("div", {}, code(pair.join(": "))));
  return card({
    title: "Signature format",
    description: "A second signature on each signed request, for receivers that verify another format.",
    actions: may("full") && [
      h("a", { class: "button", href: href("/settings/signature-format/edit") }, format ? "Change format" : "Set up a format"),
      format && removeButton("signature format", "Receivers that verify it will refuse all requests. The secret for sends is deleted.",
        () => api.delete(route)),
    ],
  }, format && facts([
    ["Header", code(`${format.header}: ${format.layout}`)],
    ["Signed text", code(escapeText(format.signed_text))],
    ["Signature", `${hashes[format.hash] ?? format.hash}, ${encodings[format.encoding] ?? format.encoding}`],
    ["Separator", format.separator && code(JSON.stringify(format.separator))],
    ["Other headers", others.length > 0 && others],
    ["Secret for sends", format.has_secret ? "Its own" : "The signing secret"],
    ["Last changed", time(format.updated_at)],
  ]));
}

/** @param {Format} [old] */
function ownFields(old) {
  /** @type {(label: string, name: string, value: string, hint: string) => HTMLElement} */
  const text = (label, name, value, hint) => input(label, { name, value, required: true, autocapitalize: "off", hint });
  return [
    text("Header", "header", old?.header ?? "", "Such as X-Acme-Signature."),
    text("Signed text", "signed_text", escapeText(old?.signed_text ?? "{body}"),
      "It has {body}, and may have {id}, {event_type}, {method}, {url}, {timestamp}, {timestamp_ms} and {timestamp_iso}. " +
      "Write a line break as \\n, and a backslash as \\\\."),
    h("div", { class: "fields-row" },
      select("Hash", { name: "hash", value: old?.hash, options: Object.entries(hashes) }),
      select("Encoding", { name: "encoding", value: old?.encoding, options: Object.entries(encodings) })),
    text("Value of the header", "layout", old?.layout ?? "{signature}", "It has {signature}, as in t={timestamp},v1={signature}."),
    input("Separator", {
      name: "separator", value: old?.separator, maxlength: 2,
      hint: "Optional: a comma, semicolon or space. With it, the part with the signature is repeated while an old secret is valid.",
    }),
    headersField("Other headers", old?.headers ?? {}, "Optional. One on each line, such as X-Acme-Event: {event_type}."),
  ];
}

/** @param {Format} [old] */
function secretFields(old) {
  const options = [["keep", old?.has_secret ? "The stored secret" : "The signing secret"], ["new", "A new secret"]];
  if (old?.has_secret) options.push(["none", "The signing secret"]);
  return [
    select("Sends are signed with", {
      name: "use", options, hint: "An application's endpoint uses its own secret, under its advanced settings, or else its signing secret.",
    }),
    onlyIf(({ use }) => use === "new",
      secretField("Secret", { name: "secret", required: true, hint: "Any text, exactly as the receivers have it. It is never shown again." }),
      old?.has_secret && select("The stored secret expires", {
        name: "overlap_seconds", value: 86400, options: overlaps, hint: "Without a separator, only the new secret signs.",
      })),
  ];
}

/** @param {Values} values */
function readFormat(values) {
  const { preset, header, hash, encoding, layout, separator, use, overlap_seconds: overlap } = values;
  return {
    ...(preset ? { preset } : {
      header: header.trim(), signed_text: unescapeText(values.signed_text), hash, encoding, layout: layout.trim(), separator,
      headers: readHeaders(values.headers),
    }),
    ...(use !== "keep" && { secret: values.secret ?? "", overlap_seconds: Number(overlap ?? 0) }),
  };
}

/** @type {import("../../shared/router.js").View} */
export async function formatView() {
  const back = { href: href("/settings"), label: "Settings" };
  const header = pageHeader("Signature format", { back, description: "It applies to all endpoints and signed sends, from their next attempt." });
  if (!may("full")) return [header, empty("Your key cannot change the signature format", "That needs the scope full.")];
  const old = await loadFormat();
  const replace = replacementSaver(old, loadFormat);

  /** @param {Values} values */
  async function onSubmit(values) {
    await replace(() => api.put(route, readFormat(values)));
    await navigate(back.href, { replace: true });
    toast("The signature format is saved.");
  }

  return [header, guardEdits(form({ onSubmit, class: "stack endpoint-form" },
    h("div", { class: "card stack" },
      select("Format", { name: "preset", value: old && "", options: presets }),
      onlyIf(({ preset }) => !preset, ownFields(old))),
    h("div", { class: "card stack" }, secretFields(old)),
    h("div", { class: "row" }, submitButton("Save"), h("a", { class: "button", href: back.href }, "Cancel"))))];
}
