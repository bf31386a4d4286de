// An account's API keys, and the operator's tokens.

import { path } from "../../shared/api.js";
import { copyable } from "../../shared/copy.js";
import { formDialog, infoDialog } from "../../shared/dialog.js";
import { fill, h } from "../../shared/dom.js";
import { checkbox, input, select } from "../../shared/form.js";
import { timeField } from "../../shared/range.js";
import { reload } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { badge, button, card, empty, facts, notice, toast } from "../../shared/widgets.js";
import { actorName } from "../audit.js";
import { api, href, serverAPI, session } from "../session.js";
import { scopeNames } from "../words.js";
import { showWorkLeft, workCommands } from "./key-work.js";

const dayMs = 24 * 3600 * 1000;
const lifetimes = [[1, "In 1 day"], [30, "In 30 days"], [90, "In 90 days"], [365, "In 1 year"]];
const onDate = "date";

/** Describes the API keys of session.account to keysCard. */
export const apiKeys = {
  title: "API keys",
  noun: "key",
  fullNoun: "API key",
  description: "Give each person and program its own key, with no more access than it needs.",
  advice: "Create a key to send webhooks.",
  scopes: ["full", "send", "read", "support"],
  scopeHint: "Support can read and replay. Only full access shows secrets.",
  client: api,
  route: "/keys",
  auditType: "key",
  auditQuery: {},
};

/** Describes the operator's tokens to keysCard. */
export const operatorTokens = {
  title: "Operator tokens",
  noun: "token",
  fullNoun: "operator token",
  description: "They take the admin token's place for one job. A new admin token revokes them all.",
  advice: "Create one for each colleague who watches all accounts, and for backups.",
  scopes: ["read", "backup"],
  scopeHint: "Read only opens this console for all accounts. A backup has all data, including payloads.",
  client: serverAPI,
  route: "/operator-tokens",
  auditType: "operator_token",
  auditQuery: { account_id: null },
};

function identity({ id, name, prefix }, kind) {
  return [
    h("strong", {}, actorName({ type: kind.auditType, id, name })),
    id === session.key?.id && [" ", badge("info", "Yours")],
    prefix && h("small", {}, h("code", {}, `${prefix}…`)),
  ];
}

function access({ scope = "full", payloads }) {
  return [scopeNames[scope] ?? scope, payloads === false && h("small", {}, "No payloads")];
}

function expiry({ expired, expires_at: at }) {
  return expired ? [badge("bad", "Expired"), h("small", {}, time(at))] : time(at) ?? "Never";
}

/** Returns the makers of keys by the keys' ids, as far as one page of the audit trail names them. */
async function loadMakers({ client, auditType }) {
  const page = await client.get("/audit", { action: `${auditType}.created`, limit: 100 }).catch(() => ({ data: [] }));
  return new Map(page.data.map(({ object, actor }) => [object.id, actorName(actor)]));
}

/** Loads keys of a kind, and lists them with buttons to create and revoke them. */
export async function keysCard(kind) {
  const [{ data: keys }, makers] = await Promise.all([kind.client.get(kind.route), loadMakers(kind)]);
  const auditLink = (text, query, attributes) =>
    h("a", { href: href("/audit", { ...kind.auditQuery, ...query }), ...attributes }, text);
  function created({ id, created_at: at }) {
    const [since, until] = [-1000, 2000].map((ms) => new Date(Date.parse(at) + ms).toISOString());
    const text = makers.has(id) ? `by ${makers.get(id)}` : "See the audit trail";
    return [time(at), h("small", {}, auditLink(text, { since, until }))];
  }
  const actions = (key) => [
    auditLink("Activity", { actor: key.id }, { class: "button small", "aria-label": `Activity of ${key.prefix}` }),
    kind === apiKeys && h("a", {
      class: "button small", href: href("/deliveries", { key_id: key.id }), "aria-label": `Deliveries of ${key.prefix}`,
    }, "Deliveries"),
    button("Revoke", () => revoke(kind, key, kind === apiKeys && keys.length === 1),
      { class: "small danger", "aria-label": `Revoke ${key.prefix}` }),
  ];
  return card({
    title: kind.title,
    description: kind.description,
    actions: button(`Create ${kind.noun}`, () => create(kind)),
  }, table({
    label: kind.title,
    rows: keys,
    columns: [
      { title: "Name", class: "wide", cell: (key) => identity(key, kind) },
      { title: "Scope", cell: access },
      { title: "Expires", cell: expiry },
      { title: "Created", class: "wide", cell: created },
      { title: "Last used", cell: (key) => time(key.last_used_at) ?? "Never" },
      { title: "Actions", class: "actions", cell: actions },
    ],
    empty: empty(`No ${kind.fullNoun}s`, kind.advice),
  }));
}

/** Shows the session's own key, for a session that may not list keys. */
export function ownKeyCard() {
  const { key } = session;
  const kind = session.role === "operator" ? operatorTokens : apiKeys;
  return card({
    title: `Your ${kind.noun}`,
    description: "Only full access shows the API keys and the signing secret.",
  }, facts([["Name", identity(key, kind)], ["Scope", access(key)], ["Expires", expiry(key)]]));
}

/** Shows a key that was just created. */
export function showNewKey(title, key, noun = "API key") {
  return infoDialog(title,
    notice("warn", `Copy the ${noun} now. It cannot be shown again.`),
    copyable(noun, key));
}

// A new key inherits the expiry of the session's key.
function expiryFields() {
  const ownExpiry = session.key?.expires_at;
  const possible = ([days]) => !ownExpiry || Date.now() + days * dayMs < new Date(ownExpiry);
  const options = [["", ownExpiry ? "With your key" : "Never"], ...lifetimes.filter(possible), [onDate, "On a date"]];
  const date = h("div");
  const onchange = ({ target }) => fill(date,
    target.value === onDate && timeField("Expires on", { name: "date", isEnd: true, required: true }));
  return [select("Expires", { name: "days", options, onchange }), date];
}

async function create(kind) {
  const { noun, fullNoun } = kind;
  const openedAt = Date.now(); // so that a repeat after a lost response is the same request
  const onSubmit = ({ name, scope, days, date, no_payloads: withoutPayloads }) => kind.client.post(kind.route, {
    name: name.trim() || undefined,
    scope,
    payloads: withoutPayloads ? false : undefined,
    expires_at: date ?? (days ? new Date(openedAt + days * dayMs) : undefined),
  });
  const noPayloads = h("fieldset", {}, checkbox("No payloads", {
    name: "no_payloads",
    checked: !session.payloads,
    disabled: !session.payloads, // a new key inherits this restriction
    hint: `The ${noun} cannot read payloads or receivers' responses.`,
  }));
  // A backup always has the payloads.
  const onchange = ({ target }) => (noPayloads.hidden = noPayloads.disabled = target.value === "backup");
  const key = await formDialog({ title: `Create an ${fullNoun}`, submit: "Create", onSubmit },
    input("Name", { name: "name", maxlength: 128, hint: "Who or what uses it. Optional." }),
    select("Scope", {
      name: "scope", options: kind.scopes.map((scope) => [scope, scopeNames[scope]]), hint: kind.scopeHint, onchange,
    }),
    expiryFields(),
    noPayloads);
  if (!key) return;
  await showNewKey(`New ${fullNoun}`, key.api_key ?? key.token, fullNoun);
  await reload();
}

async function revoke(kind, key, isLast) {
  const { client, route, noun } = kind;
  const [isOwn, makesWork] = [key.id === session.key?.id, kind === apiKeys];
  const onSubmit = () => client.delete(route + path`/${key.id}`);
  const revoked = await formDialog(
    { title: `Revoke ${key.prefix}…?`, submit: `Revoke ${noun}`, danger: true, onSubmit },
    h("p", {}, "Programs and console sessions that use ",
      key.name ? h("strong", {}, key.name) : `this ${noun}`, " stop working immediately."),
    isOwn && notice("warn", `You are signed in with this ${noun}, so your session ends too.`),
    isLast && notice("warn", "This is the account's only key. Create another one first."),
    isOwn && makesWork && h("details", {}, h("summary", {}, "What it created continues"), workCommands(key.id)));
  if (!revoked) return;
  toast(`The ${noun} is revoked.`);
  await reload();
  if (makesWork && !isOwn) await showWorkLeft(key.id);
}
