// An account's API keys.

import { path } from "../../shared/api.js";
import { copyable } from "../../shared/copy.js";
import { formDialog, infoDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { reload } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { button, card, empty, notice, toast } from "../../shared/widgets.js";
import { api } from "../session.js";

/** Lists keys, with buttons to create and revoke them. */
export function keysCard(keys) {
  const revokeButton = (key) => button("Revoke", () => revoke(key, keys.length === 1),
    { class: "small danger", "aria-label": `Revoke ${key.prefix}` });
  return card({
    title: "API keys",
    description: "A key can send webhooks, manage this account and sign in here.",
    actions: button("Create key", create),
  }, table({
    label: "API keys",
    rows: keys,
    columns: [
      { title: "Key", class: "wide", cell: (key) => h("code", {}, `${key.prefix}…`) },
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

async function create() {
  await showNewKey("New API key", (await api.post("/keys")).api_key);
  await reload();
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
