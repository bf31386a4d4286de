// Converts between a payload filter and the simple conditions of its form.
//
// Values stay JSON text throughout, because JavaScript rounds large numbers.

/**
 * @typedef {{field: string, operator: string, value: string}} Condition As the user has typed it.
 * @typedef {{any: boolean, conditions: Condition[]}} Conditions With any, one of them is enough.
 * @typedef {"value" | "ordered" | "text" | "list" | "true" | "false"} Operand The last two are fixed.
 * @typedef {string | Members} Tree JSON text, or an object.
 */

/** @extends {Map<string, Tree>} The members of an object, in their order. */
class Members extends Map {}

/** @type {Record<string, [label: string, key: string, operand: Operand]>} */
export const operators = {
  is: ["is", "", "value"],
  isNot: ["is not", "$neq", "value"],
  above: ["is greater than", "$gt", "ordered"],
  atLeast: ["is at least", "$gte", "ordered"],
  below: ["is less than", "$lt", "ordered"],
  atMost: ["is at most", "$lte", "ordered"],
  oneOf: ["is one of", "$in", "list"],
  noneOf: ["is none of", "$nin", "list"],
  contains: ["contains", "$in", "value"],
  lacks: ["does not contain", "$nin", "value"],
  startsWith: ["starts with", "$startsWith", "text"],
  endsWith: ["ends with", "$endsWith", "text"],
  exists: ["exists", "$exist", "true"],
  isMissing: ["does not exist", "$exist", "false"],
};

/** @param {string} operator */
export const takesValue = (operator) => operators[operator][1] !== "$exist";

/** A fault in the field or the value of a condition. */
export class ConditionError extends Error {
  /**
   * @param {Condition} condition
   * @param {"field" | "value"} part
   * @param {string} message
   */
  constructor(condition, part, message) {
    super(message);
    this.condition = condition;
    this.part = part;
  }
}

const numberPattern = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

/**
 * Returns the JSON of a typed value, or null if it is not valid for its operand.
 * @param {string} text
 * @param {Operand} operand
 */
function encodeValue(text, operand) {
  if (text.startsWith('"')) {
    try {
      return JSON.stringify(JSON.parse(text));
    } catch {
      return null;
    }
  }
  if (operand !== "text" && numberPattern.test(text)) return text;
  // As text, "1,000" would be compared with no number.
  if (text === "" || (operand === "ordered" && !/^\d{4}-\d\d/.test(text))) return null;
  return operand !== "text" && /^(true|false|null)$/.test(text) ? text : JSON.stringify(text);
}

/** @param {Condition} condition */
function encodeOperand(condition) {
  const [, , operand] = operators[condition.operator];
  if (!takesValue(condition.operator)) return operand;
  const items = operand === "list" ? condition.value.match(/\s*"(?:[^"\\]|\\.)*"\s*(?=,|$)|[^,]+/g) ?? [""] : [condition.value];
  const encoded = items.map((item) => {
    const json = encodeValue(item.trim(), operand);
    if (json !== null) return json;
    if (item.trim().startsWith('"')) throw new ConditionError(condition, "value", 'Close the quotes, and write \\" and \\\\ within them.');
    throw new ConditionError(condition, "value", operand === "ordered"
      ? "Enter a number such as 1000.5, a date such as 2030-01-31, or text in quotes."
      : 'Enter a value, or "" for empty text.');
  });
  return operand === "list" ? `[${encoded}]` : encoded[0];
}

/**
 * @param {Condition} condition
 * @returns {Tree}
 */
function treeOf(condition) {
  const names = condition.field.trim().split(".");
  if (names.some((name) => name === "" || name.startsWith("$"))) {
    throw new ConditionError(condition, "field", "Enter a field such as total or customer.country. No name can start with $.");
  }
  const [, key] = operators[condition.operator];
  return ["data", ...names, key].filter(Boolean)
    .reduceRight((inner, name) => new Members([[name, inner]]), /** @type {Tree} */ (encodeOperand(condition)));
}

/**
 * Joins two trees into one object, or returns null if they need the same place in it.
 * @param {Tree | null} a
 * @param {Tree} b
 * @returns {Tree | null}
 */
function merge(a, b) {
  if (!(a instanceof Members && b instanceof Members)) return null;
  const joined = new Members(a);
  for (const [name, inner] of b) {
    const value = a.has(name) ? merge(a.get(name) ?? null, inner) : inner;
    if (value === null) return null;
    joined.set(name, value);
  }
  // Beside an operator, a field no longer looks into the elements of an array.
  return new Set([...joined.keys()].map((name) => name.startsWith("$"))).size > 1 ? null : joined;
}

/**
 * @param {Tree} tree
 * @returns {string}
 */
function textOf(tree) {
  return typeof tree === "string" ? tree : `{${[...tree].map(([name, inner]) => `${JSON.stringify(name)}:${textOf(inner)}`)}}`;
}

/**
 * Returns the filter as compact JSON, which is "null" without conditions. It can throw a ConditionError.
 * @param {Conditions} form
 */
export function toFilter({ any, conditions }) {
  const trees = conditions.map(treeOf);
  if (trees.length === 0) return "null";
  const joined = any ? null : trees.reduce(merge, new Members());
  return joined ? textOf(joined) : `{"${any ? "$or" : "$and"}":[${trees.map(textOf)}]}`;
}

/**
 * Returns what a user would type for a value. Text has quotes only if it needs them.
 * @param {unknown} value
 * @param {Operand} operand
 */
function decodeValue(value, operand) {
  const json = JSON.stringify(value);
  const bare = json.slice(1, -1).trim();
  return encodeValue(bare, operand) === json && !(operand === "list" && bare.includes(",")) ? bare : json;
}

/**
 * Lists the conditions below the names of a field. toConditions checks whether they mean the same.
 * @param {any} value
 * @param {string[]} names
 * @returns {Condition[]}
 */
function flatten(value, names) {
  const json = JSON.stringify(value); // a large number is an object, which only its JSON reveals
  if (json.startsWith("{")) return Object.entries(value).flatMap(([name, inner]) => flatten(inner, [...names, name]));
  const key = names.at(-1)?.startsWith("$") ? names.at(-1) : "";
  const found = Object.entries(operators).find(([, [, own, operand]]) =>
    own === key && (key === "$exist" ? operand === json : (operand === "list") === Array.isArray(value)));
  if (!found) return [];
  const [operator, [, , operand]] = found;
  const typed = takesValue(operator) ? [value].flat().map((item) => decodeValue(item, operand)).join(", ") : "";
  return [{ field: names.slice(1, key ? -1 : undefined).join("."), operator, value: typed }];
}

/**
 * Returns the conditions of a filter, or null unless they give exactly that filter again.
 * @param {any} filter Parsed with keepDigits.
 * @returns {Conditions | null}
 */
export function toConditions(filter) {
  const parts = filter === null ? [] : [filter.$or ?? filter.$and ?? filter].flat();
  const form = { any: Boolean(filter?.$or), conditions: parts.flatMap((part) => flatten(part, [])) };
  try {
    return toFilter(form) === JSON.stringify(filter) ? form : null;
  } catch (error) {
    if (error instanceof ConditionError) return null;
    throw error;
  }
}
