// Resolves one level of a JSON Schema: $ref, allOf, anyOf and oneOf. Inner values are resolved when
// they are shown, so recursion and size cost nothing. No reference is fetched.

/**
 * @typedef {any} Schema Any JSON: a schema is valid by some draft, but its references may name anything.
 *
 * @typedef {object} Shape All the schemas that apply to one value.
 * @property {Schema[]} parts An outer schema comes before its inner ones.
 * @property {{keyword: string, options: Schema[]}[]} choices Each anyOf and oneOf that leaves a choice.
 * @property {boolean} nullable Whether one of those has null as an alternative.
 * @property {string} name Of the first definition that a reference names, or "".
 * @property {string[]} unresolved What is left out, in words.
 *
 * @typedef {{label: string, schemas: Schema[], isField?: boolean, required?: boolean}} Inner
 */

const maxParts = 100;

/** @param {unknown} value */
const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** @type {(value: unknown) => any[]} */
const listOf = (value) => (Array.isArray(value) ? value : []);

/** @type {WeakMap<object, [string, Schema][]>} Many fields may refer to one large definition. */
const entries = new WeakMap();

/** @param {any} object */
function entriesOf(object) {
  if (!isObject(object)) return [];
  if (!entries.has(object)) entries.set(object, Object.entries(object));
  return entries.get(object) ?? [];
}

/**
 * Returns the schema that a reference names, or undefined.
 * @param {string} ref
 * @param {Schema} root
 */
function lookUp(ref, root) {
  /** @param {(schema: Schema) => boolean} isNamed */
  const definition = (isNamed) =>
    [["", root], ...entriesOf(root.$defs), ...entriesOf(root.definitions)].find(([, schema]) => schema && isNamed(schema))?.[1];
  const [resource, encoded = ""] = ref.split("#");
  let fragment = encoded;
  try {
    fragment = decodeURIComponent(encoded);
  } catch {
    // The percent sign is a part of a name.
  }
  if (/^[^/]/.test(fragment)) return definition(({ $anchor, $id }) => $anchor === fragment || $id === `#${fragment}`);
  return fragment.split("/").slice(1)
    .map((token) => token.replaceAll("~1", "/").replaceAll("~0", "~"))
    .reduce((at, name) => (Object.hasOwn(at ?? {}, name) ? at[name] : undefined),
      resource ? definition(({ $id }) => $id === resource || $id === `${resource}#`) : root);
}

/**
 * Returns the shape of a value that matches all of schemas.
 * @param {Schema[]} schemas
 * @param {Schema} root
 */
export function resolve(schemas, root) {
  /** @type {Shape} */
  const shape = { parts: [], choices: [], nullable: false, name: "", unresolved: [] };
  /** @param {Schema} schema */
  function add(schema) {
    if (!isObject(schema) || shape.parts.includes(schema)) return;
    if (shape.parts.push(schema) > maxParts) throw new RangeError();
    if (typeof schema.$ref === "string") {
      const target = lookUp(schema.$ref, root);
      if (target === undefined) shape.unresolved.push(`${schema.$ref} is not a part of this schema.`);
      shape.name ||= schema.$ref.match(/^#\/(?:definitions|\$defs)\/([\w.-]+)$/)?.[1] ?? "";
      add(target);
    }
    listOf(schema.allOf).forEach(add);
    for (const keyword of ["oneOf", "anyOf"]) {
      const options = listOf(schema[keyword]).filter((option) => option?.type !== "null");
      shape.nullable ||= options.length < listOf(schema[keyword]).length;
      if (options.length > 1) shape.choices.push({ keyword, options });
      else add(options[0]);
    }
  }
  try {
    schemas.forEach(add);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    shape.unresolved.push(`It combines more than ${maxParts} schemas.`);
  }
  return shape;
}

/**
 * Returns the first value that a part has for a keyword.
 * @param {Shape} shape
 * @param {string} name
 */
export function keyword({ parts }, name) {
  return parts.find((part) => part[name] !== undefined)?.[name];
}

/**
 * Returns the values that a shape allows, or undefined if it does not list them.
 * @param {Shape} shape
 * @returns {unknown[] | undefined}
 */
export function valuesOf({ parts }) {
  return parts
    .map((part) => ("const" in part ? [part.const] : listOf(part.enum)))
    .filter((values) => values.length > 0)
    .sort((a, b) => a.length - b.length)[0]; // a part may narrow another's
}

/**
 * Returns the types that a shape declares or implies, with "null" last.
 * @param {Shape} shape
 * @returns {string[]}
 */
export function typesOf(shape) {
  const declared = shape.parts.filter(({ type }) => type).map(({ type }) => [type].flat().slice(0, 7).map(String));
  let types = declared.sort((a, b) => a.length - b.length)[0];
  if (keyword(shape, "properties") || keyword(shape, "additionalProperties")) types ??= ["object"];
  if (keyword(shape, "items") || keyword(shape, "prefixItems")) types ??= ["array"];
  const value = valuesOf(shape)?.[0];
  types ??= ["string", "number", "boolean"].filter((type) => typeof value === type);
  const nullable = shape.nullable || types.includes("null") || keyword(shape, "nullable") === true;
  return [...types.filter((type) => type !== "null"), ...(nullable ? ["null"] : [])];
}

/**
 * Returns the schemas for every item of an array.
 * @param {Shape} shape
 */
export function itemsOf({ parts }) {
  return parts.filter((part) => isObject(part.items) && !part.prefixItems).map((part) => part.items);
}

/**
 * Returns the parts that declare an object's fields, a map's values or a tuple's items.
 * @param {Shape} shape
 */
export function ownersOf({ parts }) {
  return parts.filter((part) =>
    [part.properties, part.patternProperties, part.additionalProperties].some((inner) => entriesOf(inner).length > 0) ||
    listOf(part.prefixItems ?? part.items).length > 0);
}

/**
 * Returns what those parts declare.
 * @param {Shape} shape
 * @returns {Inner[]}
 */
export function innerOf(shape) {
  const required = new Set(shape.parts.flatMap((part) => listOf(part.required)));
  /** @type {Map<string, Inner>} */
  const fields = new Map();
  /** @type {Inner[]} */
  const others = [];
  for (const part of ownersOf(shape)) {
    for (const [label, schema] of entriesOf(part.properties)) {
      const schemas = [...fields.get(label)?.schemas ?? [], schema];
      fields.set(label, { label, schemas, isField: true, required: required.has(label) });
    }
    for (const [pattern, schema] of entriesOf(part.patternProperties)) {
      others.push({ label: `Keys that match ${pattern}`, schemas: [schema] });
    }
    if (entriesOf(part.additionalProperties).length > 0) {
      others.push({ label: part.properties ? "Any other key" : "Any key", schemas: [part.additionalProperties] });
    }
    listOf(part.prefixItems ?? part.items).forEach((schema, i) => others.push({ label: `Item ${i + 1}`, schemas: [schema] }));
    if (part.prefixItems && isObject(part.items)) others.push({ label: "Further items", schemas: [part.items] });
  }
  return [...fields.values(), ...others].filter(({ schemas }) => !schemas.includes(false));
}
