// Creates, changes and archives an event type.

import { atField, jsonField, readJSON, readNames } from "../../portal/fields.js";
import { path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { changes, patcher } from "../../shared/edits.js";
import { checkbox, FieldError, input, textarea } from "../../shared/form.js";
import { count } from "../../shared/format.js";
import { refusalOf } from "../../shared/refusal.js";
import { navigate, reload } from "../../shared/router.js";
import { notice, toast } from "../../shared/widgets.js";
import { fanOut, href } from "../session.js";

/**
 * @typedef {object} EventType
 * @property {string} name
 * @property {string} description
 * @property {string | null} groupName
 * @property {string[] | null} featureFlags
 * @property {Record<string, object> | null} schemas By version.
 * @property {boolean} deprecated
 * @property {boolean} archived
 */

/** @param {string} version */
const schemaLabel = (version) => `Schema, version ${version}`;

/**
 * A field for each version, and one for the next.
 * @param {Record<string, object>} schemas
 */
function schemaFields(schemas) {
  const versions = Object.keys(schemas);
  /** @type {(version: string, hint: string) => HTMLElement} */
  const field = (version, hint) =>
    jsonField(schemaLabel(version), { name: `schema:${version}`, value: schemas[version], hint });
  const next = field(String(Math.max(0, ...versions.map(Number).filter(Number.isSafeInteger)) + 1),
    "Optional. A JSON Schema of the payload, with examples. Payloads are not checked against it.");
  return versions.length === 0 ? next : [
    versions.map((version) => field(version, "Empty it to remove this version.")),
    h("details", {}, h("summary", {}, "Add a version"), next),
  ];
}

/**
 * @param {Record<string, string>} values
 * @param {Record<string, object>} old
 */
function readSchemas(values, old) {
  const schemas = Object.entries(values).flatMap(([name, text]) => {
    const version = name.match(/^schema:(.*)/s)?.[1];
    if (version === undefined) return [];
    // The schema {} is shown as an empty field, and stays.
    const isRemoved = text.trim() === "" && JSON.stringify(old[version]) !== "{}";
    return isRemoved ? [] : [[version, readJSON(schemaLabel(version), text)]];
  });
  return schemas.length > 0 ? Object.fromEntries(schemas) : null;
}

/**
 * @param {{title: string, submit: string, save: (fields: Record<string, unknown>) => Promise<EventType>}} options
 * @param {Partial<EventType>} type
 * @returns {Promise<EventType | undefined>}
 */
function typeDialog({ title, submit, save }, type) {
  /** @param {Record<string, string>} values */
  const onSubmit = (values) => save({
    name: type.name ?? values.name.trim(),
    description: values.description,
    groupName: values.groupName.trim() || null,
    featureFlags: readNames(values.featureFlags),
    deprecated: "deprecated" in values,
    schemas: readSchemas(values, type.schemas ?? {}),
  }).catch(atField((name) => (name.startsWith("schemas.") ? `schema:${name.split(".")[1]}` : undefined)));
  return formDialog({ title, submit, onSubmit },
    !type.name && input("Name", {
      name: "name", required: true, placeholder: "order.paid", hint: "It cannot be changed later.",
    }),
    textarea("Description", {
      name: "description", value: type.description, rows: 3, hint: "It may use Markdown. The catalog lists its first line.",
    }),
    input("Group", {
      name: "groupName", value: type.groupName, maxlength: 256,
      hint: "Optional. Its heading in the catalog, in place of the name's first part.",
    }),
    input("Feature flags", {
      name: "featureFlags", value: type.featureFlags?.join(", "),
      hint: "Optional. Customers then see it only if their portal link has one of these.",
    }),
    schemaFields(type.schemas ?? {}),
    checkbox("Deprecated", {
      name: "deprecated", checked: type.deprecated, hint: "The catalog advises against it. It is still delivered.",
    }));
}

/**
 * Asks whether to restore an archived type with the fields that the user has filled in. The API keeps the others.
 * @param {EventType} old
 * @param {Record<string, unknown>} fields
 */
async function restoreWith(old, fields) {
  const filled = Object.fromEntries(Object.entries(fields).filter(([, value]) => value));
  const schemas = Object.keys(filled.schemas ?? {});
  const entered = [
    filled.description && "the description", filled.groupName && "the group", filled.featureFlags && "the feature flags",
    ...schemas.map((version) => `version ${version} of the schema`),
  ].filter(Boolean);
  if (filled.schemas) filled.schemas = { ...old.schemas, ...filled.schemas }; // the API replaces all versions together
  // A refused value closes this dialog, because its field is in the form behind it.
  const onSubmit = () => fanOut.post("/event-type", filled).catch((error) => (refusalOf(error) ? error : Promise.reject(error)));
  const restored = await formDialog({ title: `Restore ${old.name}?`, submit: "Restore", dismiss: "Choose another name", onSubmit },
    h("p", {}, "An archived event type has this name. It returns to the catalog with its description, group, feature flags and schemas."),
    entered.length > 0 && notice("warn", `What you have entered replaces ${new Intl.ListFormat("en").format(/** @type {string[]} */ (entered))}.`));
  if (restored instanceof Error) throw restored;
  if (!restored) throw new FieldError("name", "An archived event type has this name.");
  return restored;
}

/** @param {Record<string, unknown>} fields */
async function create(fields) {
  const old = await fanOut.get(path`/event-type/${fields.name}`).catch((error) => {
    if (error.status !== 404 && error.status !== 422) throw error;
  });
  return old?.archived ? restoreWith(old, fields) : fanOut.post("/event-type", fields);
}

/** Asks for a new event type, and opens it. */
export async function createEventType() {
  const created = await typeDialog({ title: "Create an event type", submit: "Create", save: create }, {});
  if (created) await navigate(href(path`/event-types/${created.name}`));
}

/** @param {EventType} type */
export async function editEventType(type) {
  const patch = patcher(fanOut, path`/event-type/${type.name}`, type);
  /** @param {Record<string, unknown>} fields */
  const save = (fields) => patch(changes(type, fields));
  const saved = await typeDialog({ title: `Edit ${type.name}`, submit: "Save", save }, type);
  if (!saved) return;
  await reload();
  toast("The event type is saved.");
}

/** @param {EventType} type */
export async function archiveEventType({ name }) {
  const { subscribers } = await fanOut.get(path`/event-type/${name}`, { with_subscribers: true });
  const onSubmit = () => fanOut.delete(path`/event-type/${name}`);
  const archived = await formDialog({ title: `Archive ${name}?`, submit: "Archive", danger: true, onSubmit },
    h("p", {}, "It leaves the catalog, so endpoints can no longer choose it. Messages of this type are ",
      "still accepted and delivered, and you can restore it."),
    subscribers > 0 && h("p", {}, `It is chosen by ${count(subscribers, "endpoint")}.`));
  if (!archived) return;
  await reload();
  toast("The event type is archived.");
}

/** @param {EventType} type */
export async function restoreEventType({ name }) {
  await fanOut.patch(path`/event-type/${name}`, { archived: false });
  await reload();
  toast("The event type is restored.");
}
