// The small parts that pages are made of.

import { fill, h } from "./dom.js";

/**
 * @typedef {import("./dom.js").Child} Child
 * @typedef {"good" | "warn" | "bad" | "info" | "neutral"} Tone
 */

/**
 * A view's heading.
 * @param {Child} title
 * @param {{description?: Child, actions?: Child, back?: {href: string, label: string}}} [options]
 */
export function pageHeader(title, { description, actions, back } = {}) {
  return h("div", { class: "page-header" },
    h("div", {},
      back && h("a", { class: "back", href: back.href }, back.label),
      h("h1", { tabindex: -1 }, title),
      description && h("p", { class: "muted" }, description)),
    actions && h("div", { class: "row" }, actions));
}

/**
 * A titled section of a view.
 * @param {{title: string, description?: Child, actions?: Child}} options
 * @param {...Child} children
 */
export function card({ title, description, actions }, ...children) {
  return h("section", { class: "card stack", "data-key": title },
    h("div", { class: "card-header" },
      h("div", {}, h("h2", {}, title), description && h("p", { class: "muted" }, description)),
      actions && h("div", { class: "row" }, actions)),
    children);
}

/** @param {Tone} tone */
export function badge(tone, text) {
  return h("span", { class: `badge ${tone}` }, text);
}

/** A message in a box. Screen readers announce one with the tone "bad". */
export function notice(tone, ...children) {
  return h("div", { class: `notice ${tone}`, role: tone === "bad" && "alert" }, children);
}

/** Stands in for a list without items. The text says what to do next. */
export function empty(title, text, ...actions) {
  return h("div", { class: "empty" },
    h("strong", {}, title), text && h("p", { class: "muted" }, text), actions);
}

/** A list of [name, value] pairs. Pairs without a value are left out. */
export function facts(pairs) {
  return h("dl", { class: "facts" }, pairs
    .filter(([, value]) => value || value === 0)
    .map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));
}

/** A row of large figures, each {label, value, note, href}. With href, a figure is a link. */
export function figures(items) {
  return h("dl", { class: "figures" }, items.map(({ label, value, note, href }) =>
    h("div", {}, h("dt", {}, href ? h("a", { href }, label) : label), h("dd", {}, value, note && h("small", {}, note)))));
}

/**
 * A generated id. It stays on one line, and is cut off where that is too short.
 * @param {string} id
 */
export function idText(id) {
  return h("code", { class: "id", title: id }, id);
}

/**
 * A URL that wraps before a part of its path or query, rather than within a word.
 * @param {string} url
 */
export function breakableURL(url) {
  return url.split(/(?<![:/])(?=[/?&])/).map((part, i) => [i > 0 && h("wbr"), part]);
}

/** Preformatted text that scrolls, also with the keyboard. */
export function codeBlock(label, text) {
  return h("pre", { tabindex: 0, role: "group", "aria-label": label }, text);
}

/** The first stop of the Tab key, which leads past the navigation. */
export function skipLink() {
  const onclick = (event) => {
    event.preventDefault();
    document.querySelector("main h1")?.focus();
  };
  return h("a", { class: "skip", href: "#main", onclick }, "Skip to content");
}

/**
 * A button that ignores clicks while its action runs, and shows the action's error. It is never
 * disabled, because that would drop the focus. Classes: primary, danger, small.
 */
export function button(label, action, attributes = {}) {
  async function onclick({ currentTarget }) {
    if (currentTarget.ariaBusy) return;
    currentTarget.ariaBusy = "true";
    try {
      await action(currentTarget);
    } catch (error) {
      if (error instanceof TypeError) reportError(error);
      toast(error.message, "bad");
    } finally {
      currentTarget.ariaBusy = null;
    }
  }
  return h("button", { type: "button", onclick, ...attributes }, label);
}

// One gesture is one action. By the second click of a double click, or the repeat of a held Enter,
// the action may be over, and its opposite or a dialog's button may be in the same place.
function ignoreRepeat(event) {
  const repeats = event.type === "click" ? event.detail > 1 : event.repeat && event.key === "Enter";
  if (!repeats || !event.target.closest(event.type === "click" ? "button" : "button, input")) return;
  event.preventDefault();
  event.stopImmediatePropagation();
}
for (const type of ["click", "keydown"]) addEventListener(type, ignoreRepeat, { capture: true });

const toasts = document.body.appendChild(h("div", { class: "toasts", role: "status" }));

/** Reports the result of an action. An error or a warning stays until it is dismissed or replaced. */
export function toast(text, tone = "good") {
  const message = h("div", { class: `notice ${tone}` }, h("span", {}, text));
  if (tone !== "good") message.append(button("Dismiss", () => message.remove(), { class: "small" }));
  else setTimeout(() => message.remove(), 5000);
  fill(toasts, message);
}
