// Presents a JSON Schema as a tree of fields. A level is built when it is opened.

import { h } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { markdown } from "../shared/markdown.js";
import { badge } from "../shared/widgets.js";
import { inBatches } from "./batches.js";
import { innerOf, itemsOf, keyword, ownersOf, resolve, typesOf, valuesOf } from "./shape.js";

/**
 * @typedef {import("../shared/dom.js").Child} Child
 * @typedef {import("./shape.js").Schema} Schema
 * @typedef {import("./shape.js").Shape} Shape
 *
 * @typedef {object} Place Where a value is in the tree.
 * @property {Schema} root
 * @property {Schema[][]} around The identity of each value around it.
 * @property {((rowsLeft: number) => number)[]} levels Closed levels, the outer ones first. Each
 *   opens if it has few enough rows, and returns how many it has added.
 */

const openRows = 60; // levels are open from the start until there are so many rows
const batchRows = 100;
const maxValues = 30;
const maxTextChars = 5000;
const maxArrayDepth = 3;
const maxNamedOptions = 8;

const rules = Object.entries({
  minimum: "at least", exclusiveMinimum: "above", maximum: "at most", exclusiveMaximum: "below",
  multipleOf: "multiple of", minLength: "min. length", maxLength: "max. length",
  minItems: "min. items", maxItems: "max. items", pattern: "pattern", default: "default",
});

/** @type {(text: string, max: number) => string} */
const clip = (text, max) => (text.length > max ? `${text.slice(0, max)}…` : text);

/** @param {unknown} value */
const code = (value) => h("code", {}, clip(JSON.stringify(value), 200));

/**
 * Returns a shape, and the shapes of its items if it is an array, or an array of arrays.
 * @param {Schema[]} schemas
 * @param {Schema} root
 */
function withItems(schemas, root) {
  const shapes = [resolve(schemas, root)];
  for (let items; shapes.length <= maxArrayDepth && (items = itemsOf(shapes[shapes.length - 1])).length > 0;) {
    shapes.push(resolve(items, root));
  }
  return shapes;
}

/**
 * Returns words such as "array of string (uuid)".
 * @param {Shape[]} shapes See withItems.
 * @param {Schema} root
 * @returns {string}
 */
function typeText([shape, ...items], root) {
  let types = typesOf(shape);
  const options = shape.choices[0]?.options ?? [];
  if (types.every((type) => type === "null") && options.length > 0) {
    const named = options.slice(0, maxNamedOptions).flatMap((option) => typesOf(resolve([option], root)));
    types = [...new Set([...(named.length > 0 ? named : ["any"]), ...types])];
  }
  const format = keyword(shape, "format");
  const words = types.filter((type) => type !== "null").map((type, i) => {
    if (type === "array" && items.length > 0) return `array of ${typeText(items, root)}`;
    if (type === "object" && !keyword(shape, "properties") && ownersOf(shape).length > 0) return "map";
    return i === 0 && format ? `${type} (${clip(String(format), 40)})` : type;
  }).join(" or ");
  if (!types.includes("null")) return words || "any";
  return words ? `${words}, nullable` : "null";
}

/**
 * Returns the allowed values and the other rules of a shape.
 * @param {Shape} shape
 * @returns {Child}
 */
function rulesOf(shape) {
  const values = valuesOf(shape);
  const others = rules
    .map(([name, words]) => [words, keyword(shape, name), name])
    .filter(([, value, name]) => value != null && (name === "default" || typeof value !== "boolean"));
  return [
    values && h("small", {}, values.length === 1 ? "Always " : "One of ",
      values.slice(0, maxValues).map((value, i) => [i > 0 && ", ", code(value)]),
      values.length > maxValues && `, and ${values.length - maxValues} more in the JSON Schema`),
    others.length > 0 && h("small", {}, others.map(([words, value], i) =>
      [i > 0 ? `, ${words}` : words[0].toUpperCase() + words.slice(1), " ", code(value)])),
    shape.unresolved.slice(0, 3).map((text) => h("small", { class: "unresolved" }, `Not shown: ${clip(text, 200)}`)),
  ];
}

/**
 * Returns the fields and the alternatives of a shape, and how many rows those are.
 * @param {Shape} shape
 * @param {Place} outer
 */
function level(shape, outer) {
  const place = { ...outer, around: [...outer.around, identity(shape)] };
  const lists = [
    { title: "", inner: innerOf(shape) },
    ...shape.choices.map(({ keyword, options }) => ({
      title: keyword === "oneOf" ? "Exactly one of:" : "At least one of:",
      inner: options.map((option, i) => ({ label: `Option ${i + 1}`, schemas: [option], isOption: true })),
    })),
  ].filter(({ inner }) => inner.length > 0);
  return {
    rows: lists.reduce((sum, { inner }) => sum + inner.length, 0),
    render: () => lists.map(({ title, inner }) => [
      title && h("small", {}, title),
      inBatches(inner, batchRows, (batch) => h("ul", { class: "fields" }, batch.map((one) => row(one, place)))),
    ]),
  };
}

/**
 * Returns the schemas that declare the inner values of a shape. Recursion repeats them.
 * @param {Shape} shape
 */
function identity(shape) {
  const owners = ownersOf(shape);
  return owners.length > 0 ? owners : shape.choices.slice(0, 1).flatMap(({ options }) => options.slice(0, maxNamedOptions));
}

/**
 * Returns a closed level.
 * @param {Shape} shape
 * @param {Place} place
 * @param {boolean} isItem Whether shape is for the items of an array.
 */
function closedLevel(shape, place, isItem) {
  const own = identity(shape);
  if (own.length === 0) return null;
  const repeats = place.around.some((other) => other.length === own.length && own.every((part, i) => part === other[i]));
  const what = ownersOf(shape).length > 0 ? "Fields" : count(shape.choices[0].options.length, "option");
  const build = () => details.childElementCount === 1 && details.append(h("div", {}, level(shape, place).render()));
  const details = h("details", { ontoggle: build },
    h("summary", {}, what, isItem && " of each item", repeats && ", as above (recursive)"));
  if (repeats) return details;
  place.levels.push((rowsLeft) => {
    const { rows } = level(shape, place);
    if (rows > rowsLeft) return 0;
    build();
    details.toggleAttribute("open");
    return rows;
  });
  return details;
}

/**
 * @param {import("./shape.js").Inner & {isOption?: boolean}} inner
 * @param {Place} place
 * @returns {HTMLElement}
 */
function row({ label, schemas, isField, isOption, required }, place) {
  const shapes = withItems(schemas, place.root);
  const description = shapes.map((shape) => keyword(shape, "description")).find((text) => typeof text === "string");
  const title = isOption && (keyword(shapes[0], "title") || shapes[0].name);
  return h("li", {},
    h("div", { class: "row" },
      h(isField ? "code" : "span", { class: "name" }, clip(String(title || label), 200)),
      h("span", { class: "muted" }, typeText(shapes, place.root)),
      required && badge("info", "Required"),
      keyword(shapes[0], "deprecated") === true && badge("warn", "Deprecated")),
    description && markdown(clip(description, maxTextChars)),
    shapes.map(rulesOf),
    shapes.map((shape, i) => closedLevel(shape, place, i > 0)));
}

/**
 * Shows the fields of a payload, or returns null if the schema says nothing about them.
 * @param {Schema} root
 * @param {string} shown The event type's description. Generators often repeat it in the schema.
 */
export function fieldTree(root, shown) {
  /** @type {Place} */
  const place = { root, around: [], levels: [] };
  const shape = resolve([root], root);
  const top = level(shape, place);
  if (top.rows === 0 && typesOf(shape).length === 0 && shape.unresolved.length === 0) return null;
  const description = keyword(shape, "description");
  const isNew = typeof description === "string" && !shown.includes(description.trim());
  const tree = h("div", { class: "schema stack tight" }, top.rows === 0
    ? h("ul", { class: "fields" }, row({ label: "The payload", schemas: [root] }, place))
    : [isNew && markdown(clip(description, maxTextChars)), rulesOf(shape), top.render()]);
  // Opening a level adds its own closed levels to the list.
  for (let i = 0, rows = top.rows; i < place.levels.length && rows < openRows; i++) {
    rows += place.levels[i](openRows - rows);
  }
  return tree;
}
