// Copies text to the clipboard.

import { h } from "./dom.js";
import { button, toast } from "./widgets.js";

// The Clipboard API is missing over plain HTTP, and refused in most iframes.
function copyWithCommand(text) {
  const supply = (event) => {
    event.clipboardData.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", supply);
  const copied = document.execCommand("copy");
  document.removeEventListener("copy", supply);
  if (!copied) throw new Error("The browser does not allow copying here.");
}

/**
 * A button that copies text.
 * @param {string} label
 * @param {string | (() => string)} text
 * @param {Record<string, unknown>} [attributes]
 */
export function copyButton(label, text, attributes = { class: "small" }) {
  return button(label, async () => {
    const value = typeof text === "function" ? text() : text;
    try {
      await navigator.clipboard.writeText(value);
    } catch {
      copyWithCommand(value);
    }
    // The page behind a dialog is dimmed, and hidden from screen readers.
    const status = document.querySelector("dialog[open] > [role=status]");
    if (status) status.textContent = "Copied to the clipboard.";
    else toast("Copied to the clipboard.");
  }, attributes);
}

/** A value with a button to copy it. The name tells a screen reader what the button copies. */
export function copyable(name, value) {
  return h("div", { class: "copyable" },
    h("code", {}, value),
    copyButton("Copy", value, { class: "small", "aria-label": `Copy ${name}` }));
}
