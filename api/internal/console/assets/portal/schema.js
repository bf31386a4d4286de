// Presents a JSON Schema as a table of fields, an example, and its source.

import { h } from "../shared/dom.js";
import { table } from "../shared/table.js";
import { jsonCard } from "./json.js";

/** Lists nested properties under paths such as "lines[].sku". It does not follow references. */
function fieldsOf(schema, prefix = "") {
  if (schema.items) return fieldsOf(schema.items, `${prefix}[]`);
  return Object.entries(schema.properties ?? {}).flatMap(([key, property]) => {
    const name = prefix ? `${prefix}.${key}` : key;
    const required = schema.required?.includes(key);
    return [{ name, required, property }, ...fieldsOf(property, name)];
  });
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
