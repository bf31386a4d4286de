// An account's API keys.

import { path } from "../../shared/api.js";
import { copyable } from "../../shared/copy.js";
import { formDialog, infoDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { checkbox, input, select } from "../../shared/form.js";
import { reload } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { badge, button, card, empty, notice, toast } from "../../shared/widgets.js";
import { api, session } from "../session.js";
import { scopeNames } from "../words.js";

const dayMs = 24 * 3600 * 1000;
const lifetimes = [[1, "In 1 day"], [30, "In 30 days"], [90, "In 90 days"], [365, "In 1 year"]];

function identity({ name, prefix }) {
  const start = h("code", {}, `${prefix}…`);
  return name ? [h("strong", {}, name), h("small", {}, start)] : start;
}

function access({ scope = "full", payloads }) {
  return [scopeNames[scope] ?? scope, payloads === false && h("small", {}, "No payloads")];
}

function expiry({ expired, expires_at: at }) {
  return expired ? [badge("bad", "Expired"), h("small", {}, time(at))] : time(at) ?? "Never";
}

/** Lists keys, with buttons to create and revoke them. */
export function keysCard(keys) {
  const revokeButton = (key) => button("Revoke", () => revoke(key, keys.length === 1),
    { class: "small danger", "aria-label": `Revoke ${key.prefix}` });
  return card({
    title: "API keys",
    description: "Give each person and program its own key, with no more access than it needs.",
    actions: button("Create key", create),
  }, table({
    label: "API keys",
    rows: keys,
    columns: [
      { title: "Key", class: "wide", cell: identity },
      { title: "Scope", cell: access },
      { title: "Expires", cell: expiry },
      { title: "Created", cell: (key) => time(key.created_at) },
      { title: "Last used", cell: (key) => time(key.last_used_at) ?? "Never" },
      { title: "Actions", class: "actions", cell: revokeButton },
    ],
    empty: empty("No API keys", "Create a key to send webhooks."),
  }));
}

/** Shows a key that was just created. */
export function showNewKey(title, key) {
  return infoDialog(title,
    notice("warn", "Copy the key now. It cannot be shown again."),
    copyable("API key", key));
}

// A new key inherits the expiry and the payload bar of the session's key.
async function create() {
  const onSubmit = ({ name, scope, days, barred }) => api.post("/keys", {
    name: name.trim() || undefined,
    scope,
    payloads: barred ? false : undefined,
    expires_at: days ? new Date(Date.now() + days * dayMs) : undefined,
  }).then((key) => checkRestricted(key, scope !== "full" || barred || days));
  const ownExpiry = session.key?.expires_at;
  const possible = ([days]) => !ownExpiry || Date.now() + days * dayMs < new Date(ownExpiry);
  const key = await formDialog({ title: "Create an API key", submit: "Create", onSubmit },
    input("Name", { name: "name", maxlength: 128, hint: "Who or what uses it. Optional." }),
    select("Scope", {
      name: "scope",
      options: Object.entries(scopeNames),
      hint: "Support can read, replay and resend. Only full access shows secrets.",
    }),
    select("Expires", {
      name: "days",
      options: [["", ownExpiry ? "With your key" : "Never"], ...lifetimes.filter(possible)],
    }),
    checkbox("No payloads", {
      name: "barred",
      checked: !session.payloads,
      disabled: !session.payloads,
      hint: "The key cannot read payloads or receivers' responses.",
    }));
  if (!key) return;
  await showNewKey("New API key", key.api_key);
  await reload();
}

// During an upgrade, a leader of an older release ignores the restrictions.
async function checkRestricted(key, wanted) {
  if (key.scope || !wanted) return key;
  await api.delete(path`/keys/${key.id}`);
  throw new Error("Keys can be restricted once every node is upgraded.");
}

async function revoke(key, isLast) {
  const onSubmit = () => api.delete(path`/keys/${key.id}`);
  const revoked = await formDialog(
    { title: `Revoke ${key.prefix}…?`, submit: "Revoke key", danger: true, onSubmit },
    h("p", {}, "Programs and console sessions that use this key stop working immediately."),
    isLast && notice("warn", "This is the account's only key. Create another one first."));
  if (!revoked) return;
  toast("The key is revoked.");
  await reload();
}
