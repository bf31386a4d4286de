// The operator's list of accounts, and its own tokens.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { changes, patcher } from "../shared/edits.js";
import { checkbox, input } from "../shared/form.js";
import { number } from "../shared/format.js";
import { navigate, reload } from "../shared/router.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { badge, button, empty, notice, pageHeader, toast } from "../shared/widgets.js";
import { pager } from "./listing.js";
import { nextStep } from "./next-step.js";
import { toastSaved } from "./send-fields.js";
import { href, loadAccounts, may, operatorAccountID, serverAPI } from "./session.js";
import { keysCard, operatorTokens, showNewKey } from "./settings/keys.js";

const accountPath = (account) => path`/accounts/${account.account_id}`;

/** @type {import("../shared/router.js").View} */
export async function accountsView({ query }) {
  const [page, tokens] = await Promise.all([
    serverAPI.get("/accounts", { cursor: query.cursor, limit: 100 }),
    may("full") && keysCard(operatorTokens),
  ]);
  return [
    pageHeader("Accounts", {
      description: "Each account has its own deliveries, keys, domains and signing secret.",
      actions: may("full") && button("Create account", create, { class: "primary" }),
    }),
    table({
      label: "Accounts",
      rows: page.data.toSorted((a, b) => a.name.localeCompare(b.name)),
      columns: [
        { title: "Account", class: "wide", cell: identity },
        { title: "Status", cell: status },
        { title: "Rate limit", cell: rateLimit },
        { title: "Created", cell: (account) => time(account.created_at) },
        { title: "Actions", class: "actions", cell: actions },
      ],
      empty: empty("No accounts yet", "Create an account to get an API key.", nextStep("account")),
    }),
    pager("/accounts", query, page.next_cursor),
    tokens,
  ];
}

function identity({ account_id, name }) {
  return [h("a", { href: href("/", { account_id }) }, name), h("small", {}, account_id)];
}

function status({ suspended, trusted }) {
  return [
    suspended ? badge("info", "Suspended") : badge("good", "Active"),
    trusted && [" ", badge("info", "Trusted")],
  ];
}

function rateLimit({ rate_limit_per_minute: limit }) {
  if (limit === null) return "Server's default";
  return limit === 0 ? "None" : `${number(limit)} per minute`;
}

function actions(account) {
  if (!may("full")) return null;
  const { account_id, name } = account;
  const keys = href("/settings", { account_id });
  return [
    h("a", { class: "button small", href: keys, "aria-label": `Keys of ${name}` }, "Keys"),
    button("Edit", () => edit(account), { class: "small", "aria-label": `Edit ${name}` }),
    button("Delete", () => remove(account),
      { class: "small danger", "aria-label": `Delete ${name}` }),
  ];
}

const nameField = (value) => input("Name", { name: "name", value, required: true, maxlength: 128 });

async function create() {
  const onSubmit = ({ name }) => serverAPI.post("/accounts", { name: name.trim() });
  const account =
    await formDialog({ title: "Create an account", submit: "Create", onSubmit }, nameField());
  if (!account) return;
  await showNewKey(`API key of ${account.name}`, account.api_key);
  toastSaved("The account is created.", account);
  await loadAccounts();
  await reload();
}

async function edit(account) {
  // Only changed fields are sent, so that a rename cannot undo another operator's suspension.
  const patch = patcher(serverAPI, accountPath(account), account);
  function onSubmit(values) {
    const changed = changes(account, {
      name: values.name.trim(),
      rate_limit_per_minute: values.limit === "" ? null : Number(values.limit),
      trusted: "trusted" in values,
      suspended: "suspended" in values,
    });
    return Object.keys(changed).length > 0 && patch(changed);
  }
  const saved = await formDialog({ title: `Edit ${account.name}`, submit: "Save", onSubmit },
    nameField(account.name),
    input("Sends per minute", {
      name: "limit", type: "number", min: 0, value: account.rate_limit_per_minute,
      hint: "Leave it empty for the server's default, or enter 0 for no limit.",
    }),
    checkbox("Trusted", {
      name: "trusted",
      checked: account.trusted,
      hint: "May send credentials, and needs no verified domains. " +
        "Turning this off cancels the pending deliveries that depend on it.",
    }),
    checkbox("Suspended", {
      name: "suspended",
      checked: account.suspended,
      hint: "Sends and replays are refused, and pending deliveries wait.",
    }));
  if (!saved) return;
  toastSaved("The account is saved.", saved);
  await loadAccounts();
  await reload();
}

async function remove(account) {
  function onSubmit({ name }) {
    if (name.trim() !== account.name) throw new Error("The name does not match.");
    return serverAPI.delete(accountPath(account));
  }
  const deleted = await formDialog(
    { title: `Delete ${account.name}?`, submit: "Delete account", danger: true, onSubmit },
    h("p", {}, "This deletes all its data: keys, domains, credentials, schedules, queues, deliveries, event types, ",
      "and applications and inboxes with their endpoints and messages. Pending deliveries are never sent. It cannot be undone."),
    account.account_id === operatorAccountID &&
      notice("warn", "All operator tokens belong to this account. Colleagues and backups that use one lose their access."),
    input("Type the account's name to confirm", { name: "name", required: true }));
  if (!deleted) return;
  toast("The account is deleted.");
  await loadAccounts();
  await navigate(href("/accounts", { account_id: null }), { replace: true });
}
