// The event catalog: the event types in groups, and one type with its schemas.

import { path } from "../shared/api.js";
import { fill, h } from "../shared/dom.js";
import { input } from "../shared/form.js";
import { table } from "../shared/table.js";
import { badge, empty, notice, pageHeader } from "../shared/widgets.js";
import { api } from "./context.js";
import { href, link } from "./links.js";
import { loadAll } from "./paging.js";
import { schemaSection } from "./schema.js";

/** Returns the first line of an event type's description. */
export function summaryOf({ description }) {
  return description.trim().split("\n")[0];
}

const groupOf = ({ name, groupName }) => groupName ?? name.match(/^([^.]+)\./)?.[1] ?? "Other events";

function groups(types) {
  if (types.length === 0) return empty("No event type matches", "Try another word.");
  const name = (type) => h("div", { class: "row" },
    link(path`/event-types/${type.name}`, type.name),
    type.deprecated && badge("warn", "Deprecated"));
  const columns = [
    { title: "Event type", class: "wide unlabelled", cell: name },
    { title: "Description", class: "wide unlabelled", cell: summaryOf },
  ];
  return [...Map.groupBy(types, groupOf)].map(([label, rows]) =>
    h("section", { class: "stack tight" }, h("h2", {}, label), table({ label, rows, columns })));
}

/** Lists event types in groups, below a field that searches them. */
export function catalogList(types) {
  const list = h("div", { class: "stack catalog" }, groups(types));
  const oninput = ({ target }) => fill(list, groups(types.filter(({ name, description }) =>
    `${name} ${description}`.toLowerCase().includes(target.value.toLowerCase()))));
  return [h("div", { class: "short" }, input("Search", { type: "search", oninput })), list];
}

/** @type {import("../shared/router.js").View} */
export async function catalogView() {
  const types = await loadAll(api, "/event-type");
  return [
    pageHeader("Event catalog", { description: "The events that your endpoints can receive." }),
    types.length > 0
      ? catalogList(types)
      : empty("No event types are published", "Endpoints still receive all events."),
  ];
}

/** Shows an event type's description and schemas. */
export function eventTypeDetails(type) {
  const versions = Object.entries(type.schemas ?? {}).reverse();
  return [
    h("p", { class: "paragraphs" }, type.description),
    type.deprecated && notice("warn", "This event type is deprecated. Avoid it for new endpoints."),
    versions.map(([version, schema]) =>
      schemaSection(schema, versions.length > 1 ? `, version ${version}` : "")),
    versions.length === 0 &&
      empty("No schema is published", "Messages of this type show what its payload looks like."),
  ];
}

/** @type {import("../shared/router.js").View} */
export async function eventTypeView({ params: { name } }) {
  const type = await api.get(path`/event-type/${name}`);
  return [
    pageHeader(type.name, {
      back: { href: href("/event-types"), label: "All event types" },
      actions: h("a", { class: "button", href: href("/messages", { event_types: name }) },
        "Show messages"),
    }),
    eventTypeDetails(type),
  ];
}
