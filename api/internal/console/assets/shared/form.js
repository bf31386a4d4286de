// Forms and their labelled fields.

import { APIError } from "./api.js";
import { fill, h, uniqueID } from "./dom.js";
import { reasonAt, refusalOf } from "./refusal.js";
import { localTime } from "./time.js";
import { notice } from "./widgets.js";

function labelled(label, control, hint, className = "field") {
  control.id = uniqueID();
  if (hint) control.setAttribute("aria-describedby", `${control.id}-hint`);
  return h("div", { class: className },
    h("label", { for: control.id }, label),
    control,
    hint && h("small", { id: `${control.id}-hint` }, hint));
}

/**
 * A text field. All options but hint are attributes of the <input>.
 * @param {string} label
 * @param {Record<string, any>} options
 */
export function input(label, { hint, ...attributes }) {
  const defaults = { type: "text", autocomplete: "off", spellcheck: "false" };
  return labelled(label, h("input", { ...defaults, ...attributes }), hint);
}

/**
 * A field for several lines.
 * @param {string} label
 * @param {Record<string, any>} options
 */
export function textarea(label, { hint, value, ...attributes }) {
  const control = h("textarea", { rows: 6, spellcheck: "false", ...attributes });
  control.append(value ?? ""); // unlike a child of h, it keeps every character
  return labelled(label, control, hint);
}

/**
 * A choice among options, which are [value, text] pairs.
 * @param {string} label
 * @param {Record<string, any>} options Those other than hint, value and options are attributes.
 */
export function select(label, { hint, value, options, ...attributes }) {
  const items = options.map(([option, text]) =>
    h("option", { value: option, selected: option === value }, text));
  return labelled(label, h("select", attributes, items), hint);
}

/**
 * A checkbox. Its name is among a form's values only if it is checked.
 * @param {string} label
 * @param {Record<string, any>} options
 */
export function checkbox(label, { hint, ...attributes }) {
  return labelled(label, h("input", { type: "checkbox", ...attributes }), hint, "check");
}

/** @type {WeakMap<Element, (values: Record<string, string>) => boolean>} */
const conditions = new WeakMap();

/**
 * Fields that a form shows, validates and submits only while a condition holds.
 * @param {(values: Record<string, string>) => boolean} condition Gets the form's values.
 * @param {...import("./dom.js").Child} fields
 */
export function onlyIf(condition, ...fields) {
  const group = h("fieldset", { class: "stack" }, fields);
  conditions.set(group, condition);
  return group;
}

// The values are read again for each group, because one can hold the field that a later one tests.
function applyConditions(element) {
  for (const group of element.querySelectorAll("fieldset")) {
    const condition = conditions.get(group);
    if (condition) group.hidden = group.disabled = !condition(Object.fromEntries(new FormData(element)));
  }
}

/** An error that a form shows at the field with a name. */
export class FieldError extends Error {
  /**
   * @param {string} field
   * @param {string} message
   */
  constructor(field, message) {
    super(message);
    this.field = field;
  }
}

/** Returns the control that a user operates for a form's field. A time's name belongs to a hidden input. */
function controlOf(element, name) {
  const named = element.elements.namedItem(name);
  const control = named?.type === "hidden" ? named.closest(".time-field")?.querySelector("input") : named;
  return control?.id ? control : null;
}

/** Turns the server's refusal of a value into a FieldError, if the form has that field or the one that holds it. */
function placeRefusal(element, error) {
  const refusal = refusalOf(error);
  if (!refusal) return error instanceof APIError ? new Error(inFormsWords(element, error.message)) : error;
  const { name } = refusal;
  const field = [name, name.replace(/^delivery\./, ""), name.split(".")[0]].find((candidate) => controlOf(element, candidate));
  return field ? new FieldError(field, inFormsWords(element, reasonAt(field, refusal))) : new Error(inFormsWords(element, error.message));
}

/** Matches a text in quotes, a time in UTC, or a name of several words from either API. */
const serverWords = /"[^"]*"|\d{4}-\d\d-\d\dT[\d:.]+Z|\b[a-z]+(?:_[a-z]+|[A-Z][a-z]+)+\b/g;

/** Rewords a refusal with the form's labels and the viewer's time zone. What the user has typed stays. */
function inFormsWords(element, text) {
  return text.replace(serverWords, (word) => {
    if (/^\d/.test(word)) return localTime(word);
    const label = controlOf(element, word)?.labels[0]?.textContent;
    return label ? `“${label}”` : word;
  });
}

/** Shows an error below the control of a field. An empty message removes it. */
export function markField(control, message) {
  const shown = control.parentNode.querySelector(".field-error");
  if ((shown?.textContent ?? "") === message) return;
  shown?.remove();
  if (message) control.after(h("small", { id: `${control.id}-error`, class: "field-error" }, message));
  control.ariaInvalid = message ? "true" : null;
  control.setAttribute("aria-describedby", [...control.parentNode.querySelectorAll("small")].map(({ id }) => id).join(" "));
}

/** The button that submits a form. */
export function submitButton(label, className = "primary") {
  return h("button", { type: "submit", class: className }, label);
}

/**
 * A form that runs one submission at a time, and shows the error that onSubmit throws.
 * The server's refusal of a value stands at the field with the API's name.
 * @param {{onSubmit: (values: Record<string, string>, data: FormData) => unknown} &
 *   Record<string, unknown>} options Other options are attributes of the <form>.
 */
export function form({ onSubmit, ...attributes }, ...children) {
  const problem = h("div", { class: "form-error" });
  const element = h("form", { class: "stack", onsubmit, ...attributes }, problem, children);
  element.addEventListener("change", () => applyConditions(element));
  // Typing counts too, or a group would appear as the user leaves a field, and move the button that is being clicked.
  // A choice does not, because its own handler of "change" may still read the group that it hides.
  element.addEventListener("input", (event) => event instanceof InputEvent && applyConditions(element));
  applyConditions(element);
  async function onsubmit(event) {
    event.preventDefault();
    if (element.ariaBusy) return;
    element.ariaBusy = "true";
    fill(problem);
    for (const control of element.querySelectorAll("[aria-invalid]")) markField(control, "");
    try {
      const data = new FormData(element, event.submitter);
      await onSubmit(Object.fromEntries(data), data);
    } catch (error) {
      if (error instanceof TypeError) reportError(error);
      showError(placeRefusal(element, error));
    } finally {
      element.ariaBusy = null;
    }
  }
  function showError(error) {
    const control = error instanceof FieldError && controlOf(element, error.field);
    if (!control) {
      fill(problem, notice("bad", error.message));
      problem.scrollIntoView({ block: "nearest" });
      return;
    }
    markField(control, error.message);
    control.closest("details")?.setAttribute("open", "");
    control.blur(); // so that a screen reader reads the description, also after Enter in this field
    control.focus();
  }
  return element;
}
