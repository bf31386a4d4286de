// The page that edits and tries a payload filter: as a list of conditions, or as JSON.

import { path } from "../../shared/api.js";
import { warningNotices } from "../../shared/attempts.js";
import { indentJSON } from "../../shared/body.js";
import { fill, h } from "../../shared/dom.js";
import { guardEdits, replacementSaver } from "../../shared/edits.js";
import { checkbox, FieldError, form, input, markField, onlyIf, select, submitButton, textarea } from "../../shared/form.js";
import { button, card, notice } from "../../shared/widgets.js";
import { app, may } from "../context.js";
import { readObject } from "../fields.js";
import { ConditionError, operators, takesValue, toConditions, toFilter } from "./conditions.js";
import { failedCondition, roundingNotice } from "./filter.js";
import { sampleFields, sampleNames, tryButton, withSample } from "./sample.js";
import { advancedLink, editorHeader, leaveEditor, routeOf } from "./setting.js";

/**
 * @typedef {import("./conditions.js").Condition} Condition
 * @typedef {Record<string, string>} Values
 */

const blank = { field: "", operator: "is", value: "" };
const operatorOptions = Object.entries(operators).map(([name, [label]]) => [name, label]);

/** The rows of conditions. The names of a row's controls end in a number that is not used again. */
function conditionList() {
  const rows = h("div", { class: "stack" });
  const addButton = button("Add condition", () => add(blank).querySelector("input")?.focus());
  let lastRow = 0;

  function renumber() {
    [...rows.children].forEach((row, i) => (row.ariaLabel = `Condition ${i + 1}`));
    rows.dispatchEvent(new Event("change", { bubbles: true }));
  }

  /** @param {Condition} condition */
  function add({ field, operator, value }) {
    const n = ++lastRow;
    function remove() {
      row.remove();
      renumber();
      addButton.focus();
    }
    const row = h("div", { class: "filter-row", role: "group" },
      input("Field", { name: `field-${n}`, value: field, placeholder: "customer.country", autocapitalize: "off" }),
      select("Comparison", { name: `operator-${n}`, value: operator, options: operatorOptions }),
      h("div", {}, onlyIf((values) => takesValue(values[`operator-${n}`] ?? "is"),
        input("Value", { name: `value-${n}`, value, autocapitalize: "off" }))),
      button("Remove", remove));
    rows.append(row);
    renumber();
    return row;
  }

  return {
    element: [rows, h("div", {}, addButton)],
    /** @param {Condition[]} conditions */
    set(conditions) {
      fill(rows);
      (conditions.length > 0 ? conditions : [blank]).forEach(add);
    },
  };
}

/**
 * Returns the JSON of the rows, or throws a FieldError. An empty row is ignored.
 * @param {Values} values
 */
function readConditions(values) {
  const rows = new Map(Object.keys(values).filter((name) => name.startsWith("field-")).map((name) => {
    const n = name.slice("field-".length);
    return [{ field: values[name], operator: values[`operator-${n}`], value: values[`value-${n}`] ?? "" }, n];
  }));
  try {
    return toFilter({ any: values.match === "any", conditions: [...rows.keys()].filter(({ field, value }) => (field + value).trim()) });
  } catch (error) {
    throw error instanceof ConditionError ? new FieldError(`${error.part}-${rows.get(error.condition)}`, error.message) : error;
  }
}

/**
 * Returns the filter of the text area as an object, or null if it is empty.
 * @param {string} text
 */
function parseFilter(text) {
  const filter = readObject("filter", text);
  return Object.keys(filter).length > 0 ? filter : null;
}

/**
 * Returns the filter as the user has written it, so that the server sees every digit and repeated name.
 * @param {Values} values
 */
function readFilter(values) {
  if (values.mode === "form") return readConditions(values);
  return parseFilter(values.filter) ? values.filter.trim() : "null";
}

/**
 * The fields of a filter, in both of its forms.
 * @param {unknown} filter
 */
function filterFields(filter) {
  const [list, simple] = [conditionList(), toConditions(filter)];
  list.set(simple?.conditions ?? []);

  /** @param {{target: HTMLSelectElement & {form: HTMLFormElement}}} event */
  function onchange({ target: mode }) {
    const control = (/** @type {string} */ name) => /** @type {HTMLInputElement} */ (mode.form.elements.namedItem(name));
    for (const marked of mode.form.querySelectorAll("[aria-invalid]")) markField(marked, "");
    try {
      if (mode.value === "json") {
        const text = readConditions(/** @type {Values} */ (Object.fromEntries(new FormData(mode.form))));
        control("filter").value = text === "null" ? "" : indentJSON(text);
        return;
      }
      const converted = toConditions(parseFilter(control("filter").value));
      if (!converted) throw new FieldError("mode", "The form cannot show this filter. Continue in JSON.");
      control("match").value = converted.any ? "any" : "all";
      list.set(converted.conditions);
    } catch (error) {
      if (!(error instanceof FieldError)) throw error;
      mode.value = mode.value === "json" ? "form" : "json";
      markField(control(error.field), error.message);
    }
  }

  return [
    roundingNotice(filter),
    h("div", { class: "short" },
      select("Edit as", { name: "mode", value: simple ? "form" : "json", options: [["form", "Form"], ["json", "JSON"]], onchange })),
    onlyIf(({ mode }) => mode === "form",
      h("div", { class: "short" }, select("A message must meet", {
        name: "match", value: simple?.any ? "any" : "all", options: [["all", "All conditions"], ["any", "At least one condition"]],
      })),
      list.element,
      h("small", {}, 'Separate the values of a list with commas. The number 42 differs from the text "42", which needs its quotes.')),
    onlyIf(({ mode }) => mode === "json", textarea("Filter", {
      name: "filter", rows: 12, value: filter ? JSON.stringify(filter, null, 2) : "",
      placeholder: '{"data": {"total": {"$gte": 100}}}',
      hint: "It mirrors the event: data is the payload, beside id, topic, time and metadata. Operators: " +
        "$eq, $neq, $gt, $gte, $lt, $lte, $in, $nin, $startsWith, $endsWith, $exist, $and, $or, $not.",
    }), checkbox("Take it literally", {
      name: "literal", hint: "Accepts what looks like a mistake, such as a field that is really named gte.",
    })),
  ];
}

/** @type {import("../../shared/router.js").View} */
export async function filterView({ params, query }) {
  const endpoint = await app.get(path`/endpoint/${params.id}`);
  const route = routeOf(endpoint, "filter");
  const [{ filter }, sample] = await Promise.all([app.get(route), sampleFields(endpoint, query.msg)]);
  const result = h("div", { role: "status" });
  const clear = () => fill(result);
  const replace = replacementSaver(filter, async () => (await app.get(route)).filter);

  /** @param {Values} values */
  async function onSubmit(values) {
    clear();
    const text = readFilter(values);
    const literal = String("literal" in values);
    if (!values.try) {
      await replace(() => app.put(route, `{"filter":${text},"literal":${literal}}`));
      return leaveEditor(endpoint, text === "null" ? "The endpoint has no filter." : "The filter is saved.");
    }
    const verdict = await withSample(`${route}/simulate`, values, { filter: text, literal });
    fill(result, warningNotices(verdict.warnings), verdict.matches
      ? notice("good", h("strong", {}, "The message matches."), " The filter lets it through.")
      : notice("warn", h("strong", {}, "The message does not match."), " ", failedCondition(verdict)));
  }

  const element = form({ onSubmit, class: "stack filter-form", oninput: clear, onchange: clear },
    card({ title: "Conditions", description: "They apply to new messages, besides the endpoint's event types and channels." },
      filterFields(filter)),
    card({ title: "Try it", description: "Nothing is sent or saved." }, sample, tryButton("Try filter"), result),
    may("ManageEndpoint") && h("div", { class: "row" },
      submitButton("Save filter"), advancedLink(endpoint, "Cancel", { class: "button" })));
  return [editorHeader(endpoint, "Payload filter"), may("ManageEndpoint") ? guardEdits(element, sampleNames) : element];
}
