// Presents a JSON Schema as a table of fields, an example, and its source.

import { h } from "../shared/dom.js";
import { table } from "../shared/table.js";
import { jsonCard } from "./json.js";

/** References can multiply the fields of a small schema. Its source shows them all. */
const maxFields = 500;

/** Merges into a schema the definition that it refers to, as an import from OpenAPI writes them. */
function resolved(schema, root) {
  const name = schema.$ref?.match(/^#\/definitions\/(.+)/)?.[1];
  return { ...(schema.$ref === "#" ? root : name && root.definitions?.[name]), ...schema };
}

/** Lists nested properties under paths such as "lines[].sku". A recursive schema is listed once. */
function fieldsOf(root) {
  const rows = [];
  const visit = (given, prefix, refs) => {
    if (refs.includes(given.$ref) || prefix.length > 200) return;
    const schema = resolved(given, root);
    const inner = given.$ref ? [...refs, given.$ref] : refs;
    if (schema.items) return visit(schema.items, `${prefix}[]`, inner);
    for (const [key, property] of Object.entries(schema.properties ?? {})) {
      if (rows.length === maxFields) return;
      const name = prefix ? `${prefix}.${key}` : key;
      const required = schema.required?.includes(key);
      rows.push({ name, required, property: resolved(property, root) });
      visit(property, name, inner);
    }
  };
  visit(root, "", ["#"]);
  return rows;
}

function typeOf({ property: { type = "see the schema", format }, required }) {
  return [[type].flat().join(" or "), format && ` (${format})`, required && ", required"];
}

function meaning({ property }) {
  const values = property.enum?.map((value) => JSON.stringify(value));
  return [property.description, values && h("small", {}, `One of ${values.join(", ")}`)];
}

/** Shows one version of a schema. The suffix follows each heading. */
export function schemaSection(schema, suffix) {
  const rows = fieldsOf(schema);
  const label = `Fields${suffix}`;
  const columns = [
    { title: "Field", class: "wide", cell: ({ name }) => h("code", {}, name) },
    { title: "Type", cell: typeOf },
    { title: "Description", class: "wide", cell: meaning },
  ];
  return [
    rows.length > 0 && [h("h2", {}, label), table({ label, rows, columns })],
    h("div", { class: "columns" },
      schema.examples?.length > 0 && jsonCard(`Example${suffix}`, schema.examples[0]),
      jsonCard(`JSON Schema${suffix}`, schema)),
  ];
}
