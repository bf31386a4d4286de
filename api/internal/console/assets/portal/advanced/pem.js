// A field for keys and certificates, which the user pastes or takes from files.

import { h } from "../../shared/dom.js";
import { markField, textarea } from "../../shared/form.js";
import { bytes } from "../../shared/format.js";
import { button } from "../../shared/widgets.js";

const maxFileBytes = 32 << 10;

/**
 * Returns the text of a PEM file, or throws an error for the user.
 * @param {File} file
 */
async function readPEM(file) {
  if (file.size > maxFileBytes) throw new Error(`${file.name} has ${bytes(file.size)}; the limit is ${bytes(maxFileBytes)}.`);
  const content = new Uint8Array(await file.arrayBuffer());
  const text = new TextDecoder(content[0] === 0xff ? "utf-16le" : "utf-8").decode(content).trim();
  if (text.includes("-----BEGIN")) return text;
  throw new Error(`${file.name} is not PEM text. Decode a file that is in base64. Convert a .p12 or .pfx file with openssl pkcs12 -nodes -in FILE, ` +
    "a binary .p7b file with openssl pkcs7 -inform der -print_certs -in FILE, and a .der or .cer file with openssl x509 -inform der -in FILE.");
}

/**
 * The chosen files are added to the text, since a key and its certificate often come apart.
 * @param {string} label
 * @param {{name: string, hint: string}} options
 */
export function pemField(label, options) {
  const field = textarea(label, { rows: 4, required: true, wrap: "off", autocomplete: "off", placeholder: "-----BEGIN …", ...options });
  const control = /** @type {HTMLTextAreaElement} */ (field.querySelector("textarea"));
  const picker = /** @type {HTMLInputElement} */ (h("input", { type: "file", multiple: true, hidden: true, onchange }));

  async function onchange() {
    try {
      const texts = await Promise.all([...picker.files ?? []].map(readPEM));
      control.value = [control.value.trim(), ...texts.filter((text) => !control.value.includes(text))].filter(Boolean).join("\n");
      markField(control, "");
    } catch (error) {
      markField(control, /** @type {Error} */ (error).message);
      control.focus();
    }
    picker.value = ""; // so that the same file can be chosen again
  }

  const choose = button("Add from files", () => picker.click(), { class: "small", "aria-label": `Add from files: ${label}` });
  return h("div", { class: "stack tight" }, field, h("div", {}, choose, picker));
}
