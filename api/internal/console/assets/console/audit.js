// The audit trail: who changed what, and when.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { form, input, select, submitButton } from "../shared/form.js";
import { number } from "../shared/format.js";
import { rangeField, readRange } from "../shared/range.js";
import { navigate } from "../shared/router.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { empty, idText, notice, pageHeader } from "../shared/widgets.js";
import { pager, shorten } from "./listing.js";
import { api, href, may, session } from "./session.js";

/**
 * @typedef {{type: string, id: string | null, name: string | null}} Name
 * @typedef {{field: string, from: string | null, to: string | null}} Change
 *
 * @typedef {object} Entry
 * @property {string} at
 * @property {string | null} account_id
 * @property {string} action Such as "key.created".
 * @property {Name} object
 * @property {string | null} application_id
 * @property {{name: string}} [application] Absent once it is deleted.
 * @property {Change[]} changes
 * @property {Name} actor
 * @property {string | null} address
 * @property {number} count
 * @property {string} first_at
 */

const pageSize = 50;

/** @type {Record<string, string>} The subjects of the actions in an account's trail. */
const accountSubjects = {
  application: "Application",
  inbox: "Inbox",
  endpoint: "Endpoint",
  consumer: "Consumer",
  event_type: "Event type",
  portal_token: "Portal link",
  message: "Message",
  attempt: "Attempt",
  key: "API key",
  org_token: "Organization token",
  signing_secret: "Signing secret",
  signature_format: "Signature format",
  credential: "Credential",
  qstash_keys: "QStash signing keys",
  url_group: "URL group",
  domain: "Domain",
  destination: "Destination",
  queue: "Queue",
  schedule: "Schedule",
  job: "Job",
  delivery: "Delivery",
  account: "Account",
};

/** @type {Record<string, string>} */
const subjects = {
  ...accountSubjects,
  operator_token: "Operator token",
  admin_token: "Admin token",
  backup: "Backup",
  lineage: "Restore",
  scrub: "Scrub",
  source: "Source",
  node: "Node",
  audit: "Audit trail",
};

/** @type {Record<string, string>} */
const actorTypes = { ...subjects, api_key: "API key", anonymous: "Open sign-up", server: "The server" };

/** @type {Record<string, string>} The changed fields whose names are not plain words. */
const fieldNames = { oauth: "OAuth2", mtls: "mutual TLS", skip_failed: "skips failed messages" };

/**
 * Names an actor or a key in a few words. One without a name has the end of its id.
 * @param {Name} actor
 */
export function actorName({ type, id, name }) {
  return name || [actorTypes[type] ?? type, id?.slice(-6)].filter(Boolean).join(" ");
}

/** @type {Record<string, string>} The actions that their subject and verb do not describe. */
const actionNames = {
  "message.skipped": "Message skipped in its order",
  "lineage.restored": "Data restored",
  "lineage.held": "Restored server kept from delivering",
  "lineage.activated": "Restored server activated",
  "lineage.split": "Backups moved to a new timeline",
};

/** @param {string} action */
function actionName(action) {
  const [subject, verb = ""] = action.split(".");
  return actionNames[action] ?? `${subjects[subject] ?? subject} ${verb.replaceAll("_", " ")}`;
}

/**
 * Returns the route and query of the page that shows an entry's object, if it has one.
 * @param {Entry} entry
 * @returns {[string, object?] | undefined}
 */
function pageOf({ action, object: { type, id }, application_id: app, application }) {
  if (!id || (app && !application) || /\.deleted$|^(key|operator_token)\.revoked$/.test(action)) return undefined;
  /** @type {Record<string, [string, object?] | undefined>} */
  const pages = {
    application: [path`/apps/${id}/details`],
    inbox: [path`/inboxes/${id}/details`],
    consumer: app ? [path`/apps/${app}/endpoints/${id}`] : undefined, // it has its endpoint's id
    endpoint: app ? [path`/apps/${app}/endpoints/${id}/settings`] : undefined,
    message: app ? [path`/apps/${app}/messages/${id}`] : undefined,
    event_type: [path`/event-types/${id}`],
    destination: ["/destinations/detail", { name: id }],
    queue: ["/queues", { name: id }],
    schedule: [path`/schedules/${id}`],
    delivery: action === "delivery.purged" || !id ? undefined : [path`/deliveries/${id}`],
    job: ["/jobs", { filter: id }],
    source: [path`/sources/${id}`],
    domain: ["/settings"],
    signature_format: ["/settings"],
    credential: [path`/settings/credentials/${id}`],
    account: ["/"],
    key: may("full") ? ["/settings"] : undefined,
    operator_token: may("full") ? ["/accounts"] : undefined,
  };
  return pages[type];
}

/**
 * Shortens a generated id. Its start is a time, so its end tells it from others.
 * @param {string | null} id
 */
function shortID(id) {
  return id && h("span", { title: id }, id.replace(/^([a-z]+_)[0-9A-Za-z]{8,}([0-9A-Za-z]{6})$/, "$1…$2"));
}

/** @param {Entry} entry */
function objectCell(entry) {
  const { object: { type, id }, application_id: app, application, account_id } = entry;
  const name = type === "key" || type === "operator_token" ? actorName(entry.object) : entry.object.name;
  /** @type {(text: import("../shared/dom.js").Child, page: [string, object?]) => HTMLElement} */
  const link = (text, [route, query]) => h("a", {
    href: href(route, session.role === "operator" ? { ...query, account_id } : query),
  }, text);
  const customer = application && shorten(application.name);
  const [text, page] = [(app === id && customer) || (name ?? shortID(id)), pageOf(entry)];
  return [
    page ? link(text, page) : text,
    app && app !== id && h("small", {}, "of ", customer ? link(customer, [path`/apps/${app}`]) : shortID(app)),
  ];
}

/** @param {Entry} entry */
function actorCell({ actor, address }) {
  return [
    h("a", { href: href("/audit", { actor: actor.id ?? actor.type }), title: actor.id }, shorten(actorName(actor))),
    h("small", {}, address),
  ];
}

/**
 * @param {string} field
 * @param {string} text
 */
function valueOf(field, text) {
  if (/(_at|since|until)$/.test(field) && /^\d{4}-/.test(text)) return time(text);
  return /^(flow:)?(ep|app|msg)_[0-9A-Za-z]{27}$/.test(text) ? idText(text) : shorten(text);
}

/**
 * Lists the changes. A new object has no earlier values, and the trail omits those that may be secret.
 * @param {Entry} entry
 */
function changesCell({ action, changes }) {
  const isNew = /\.(created|issued|started|restored|split)$/.test(action);
  return changes.map(({ field, from, to }) => {
    const values = from === null && to === null
      ? (isNew ? "set" : "changed")
      : [from !== null && !isNew && [valueOf(field, from), " → "], to === null ? "none" : valueOf(field, to)];
    return h("div", {}, h("span", { class: "muted" }, `${fieldNames[field] ?? field.replaceAll("_", " ")}: `), values);
  });
}

/** @param {Entry} entry */
function actionCell({ action, count, first_at: first }) {
  return [actionName(action), count > 1 && h("small", {}, `${number(count)} times since `, time(first))];
}

/** @param {Entry} entry */
function timeCell({ at, account_id: id }) {
  const name = session.accounts.find((account) => account.id === id)?.name;
  return [time(at), !session.account && h("small", {}, id ? `Account ${name ?? id}` : "Server")];
}

/** @param {Record<string, string>} query */
function filterForm(query) {
  const options = [["", "Any"], ...Object.entries(session.account ? accountSubjects : subjects)];
  if (query.action && !options.some(([value]) => value === query.action)) {
    options.push([query.action, actionName(query.action)]);
  }
  /** @param {Record<string, string>} values */
  const onSubmit = (values) => navigate(href("/audit",
    Object.fromEntries(Object.entries(values).map(([name, value]) => [name, value.trim()]))));
  const open = isFiltered(query) || matchMedia("(width >= 60rem)").matches;
  return h("details", { class: "card filter-box", open },
    h("summary", {}, "Filters"),
    form({ class: "filters", "aria-label": "Filters", onSubmit },
      select("Subject", { name: "action", value: query.action, options }),
      input("Object", { name: "object", value: query.object, placeholder: "ID, UID or name" }),
      input("Changed by", { name: "actor", value: query.actor, placeholder: "a key's name or ID" }),
      rangeField("Time", query),
      h("div", { class: "row" },
        submitButton("Apply"),
        isFiltered(query) && h("a", { class: "button", href: href("/audit") }, "Clear"))));
}

/** @param {Record<string, string>} query */
const isFiltered = (query) => ["action", "object", "actor", "since", "until"].some((name) => query[name]);

/** @param {Record<string, string>} query */
async function entries(query) {
  const { action, object, actor, cursor } = query;
  /** @type {{data: Entry[], next_cursor: string | null}} */
  const page = await api.get("/audit", { action, object, actor, ...readRange(query), cursor, limit: pageSize });
  const unfinished = page.next_cursor && page.data.length < pageSize;
  const nothing = isFiltered(query) || cursor
    ? empty("No changes match", "An object or key must be given in full. Text is case-sensitive.")
    : empty("No changes yet", "Changes to keys, applications, endpoints, schedules, queues and settings appear here.");
  return [
    table({
      label: "Audit trail",
      rows: page.data,
      columns: [
        { title: "Time", class: "wide", cell: timeCell },
        { title: "Action", cell: actionCell },
        { title: "Object", class: "wide", cell: objectCell },
        { title: "Changes", class: "wide", cell: changesCell },
        { title: "Changed by", class: "wide", cell: actorCell },
      ],
      empty: unfinished ? empty("No matches so far") : nothing,
    }),
    unfinished && notice("info",
      h("span", {}, "A search reads 2,000 entries at a time. Older ones may match."),
      h("a", { class: "button", href: href("/audit", { ...query, cursor: page.next_cursor }) }, "Continue searching")),
    pager("/audit", query, !unfinished && page.next_cursor, ["Newest", "Older"]),
  ];
}

/** @type {import("../shared/router.js").View} */
export async function auditView({ query }) {
  const list = await entries(query).catch((error) => {
    if (error.status !== 400) throw error;
    return notice("bad", error.message);
  });
  return [
    pageHeader("Audit trail", {
      description: `Who changed what in ${session.account?.name ?? "all accounts and on the server"}, newest first.`,
    }),
    filterForm(query),
    list,
  ];
}
