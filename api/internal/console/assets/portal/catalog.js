// The event catalog: the event types in groups, and one type with its schemas.

import { path } from "../shared/api.js";
import { fill, h } from "../shared/dom.js";
import { input } from "../shared/form.js";
import { inline, markdown } from "../shared/markdown.js";
import { currentURL, setURL } from "../shared/router.js";
import { table } from "../shared/table.js";
import { badge, card, empty, notice, pageHeader } from "../shared/widgets.js";
import { inBatches } from "./batches.js";
import { api } from "./context.js";
import { jsonBlock, jsonCard } from "./json.js";
import { href, link } from "./links.js";
import { loadAll } from "./paging.js";
import { fieldTree } from "./schema.js";
import { exampleNotes } from "./test-event.js";

const batchTypes = 100;
const batchVersions = 3;
const maxSummaryChars = 300;
const otherEvents = "Other events";

/** Returns the first line of an event type's description, without its Markdown. */
export function summaryOf({ description }) {
  const line = description.trim().split("\n", 1)[0].replace(/^#+ /, "");
  const summary = line.length > maxSummaryChars ? `${line.slice(0, maxSummaryChars)}…` : line;
  return h("span", {}, inline(summary)).textContent;
}

/** Returns the types that have each word of a text in their name, group or description. */
export function matchingTypes(types, text) {
  const words = text.toLowerCase().split(/\s+/);
  return types.filter(({ name, groupName, description }) => {
    const searched = `${name} ${groupName ?? ""} ${description}`.toLowerCase();
    return words.every((word) => searched.includes(word));
  });
}

/** Adds its group to each type, and sorts by that. A prefix before "_" or "-" must be shared. */
function grouped(types) {
  const firstWord = ({ name }) => name.match(/^[^_-]+/)?.[0];
  const byFirstWord = Map.groupBy(types, firstWord);
  const groupOf = (type) => type.groupName ?? type.name.match(/^([^.:]+)[.:]/)?.[1] ??
    (byFirstWord.get(firstWord(type)).length > 1 && firstWord(type) || otherEvents);
  return types
    .map((type) => ({ ...type, group: groupOf(type) }))
    .sort((a, b) => (a.group === otherEvents) - (b.group === otherEvents) || a.group.localeCompare(b.group));
}

function groupTables(types) {
  const name = (type) => h("div", { class: "row" },
    link(path`/event-types/${type.name}`, type.name),
    type.deprecated && badge("warn", "Deprecated"));
  const columns = [
    { title: "Event type", class: "wide unlabelled", cell: name },
    { title: "Description", class: "wide unlabelled", cell: summaryOf },
  ];
  return [...Map.groupBy(types, ({ group }) => group)].map(([label, rows]) =>
    h("section", { class: "stack tight" }, h("h2", {}, label), table({ label, rows, columns })));
}

/** Lists event types in groups, below a field that searches them. */
export function catalogList(types) {
  const all = grouped(types);
  const list = h("div", { class: "stack catalog" });
  function show(text) {
    const found = matchingTypes(all, text);
    fill(list, found.length > 0
      ? inBatches(found, batchTypes, groupTables)
      : empty("No event type matches", "Try another word."));
  }
  function oninput({ target: { value } }) {
    const url = currentURL();
    if (value) url.searchParams.set("filter", value);
    else url.searchParams.delete("filter");
    show(value);
    setURL(url.href, { replace: true });
  }
  const value = currentURL().searchParams.get("filter") ?? "";
  show(value);
  return [h("div", { class: "short" }, input("Search", { type: "search", value, oninput })), list];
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

/** Shows a schema's source, which may be large, once the user asks for it. */
function source(label, schema) {
  const ontoggle = ({ target }) => target.childElementCount === 1 && target.append(jsonBlock(label, schema));
  return h("details", { ontoggle }, h("summary", {}, label));
}

/** Shows one version of a schema. The suffix follows each heading. */
function versionSection(schema, description, example, suffix) {
  const note = exampleNotes[example.source];
  return h("div", { class: "columns event-type" },
    card({ title: `Fields${suffix}` },
      fieldTree(schema, description) ?? h("p", { class: "muted" }, "The schema does not describe any."),
      source(`JSON Schema${suffix}`, schema)),
    example.payload !== undefined && jsonCard(`Example${suffix}`, example.payload, note));
}

/** Loads an event type for eventTypeDetails. */
export function loadEventType(name) {
  return api.get(path`/event-type/${name}`, { with_example: true });
}

/** Shows an event type's description and schemas. */
export function eventTypeDetails(type) {
  const { description, deprecated, schemas, example } = type;
  const versions = Object.entries(schemas ?? {}).reverse();
  const exampleOf = (version, schema) => version === example?.version && example.source !== "placeholder"
    ? example
    : { payload: schema.examples?.[0] };
  return [
    deprecated && notice("warn", "This event type is deprecated. Avoid it for new endpoints."),
    description && [h("h2", { class: "visually-hidden" }, "Description"), markdown(description)],
    inBatches(versions, batchVersions, (batch) => batch.map(([version, schema]) =>
      versionSection(schema, description, exampleOf(version, schema), versions.length > 1 ? `, version ${version}` : ""))),
    versions.length === 0 &&
      empty("No schema is published", "Messages of this type show what its payload looks like."),
  ];
}

/** @type {import("../shared/router.js").View} */
export async function eventTypeView({ params: { name } }) {
  const type = await loadEventType(name);
  return [
    pageHeader(type.name, {
      back: { href: href("/event-types"), label: "All event types" },
      actions: h("a", { class: "button", href: href("/messages", { event_types: name }) },
        "Show messages"),
    }),
    eventTypeDetails(type),
  ];
}
