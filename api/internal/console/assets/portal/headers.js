// An endpoint's custom headers. Each is changed alone, because hidden values cannot be read.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { changeSaver } from "../shared/edits.js";
import { input } from "../shared/form.js";
import { reload } from "../shared/router.js";
import { table } from "../shared/table.js";
import { button, card, toast } from "../shared/widgets.js";
import { app, isSender, may } from "./context.js";
import { restrictionWarning } from "./restriction.js";

const routeOf = ({ id }) => path`/endpoint/${id}/headers`;

/** Returns the headers in the order of their names. A hidden one has no value. */
async function loadHeaders(endpoint) {
  const { headers, sensitive } = await app.get(routeOf(endpoint));
  return [...Object.keys(headers), ...sensitive].sort()
    .map((name) => ({ name, value: sensitive.includes(name) ? undefined : headers[name] }));
}

function visibilityHint() {
  if (!may("ViewEndpointSecret")) return "Your access does not allow you to see the value again.";
  return isSender
    ? "It stays visible here, unless the name is Authorization, WWW-Authenticate, X-Api-Key or X-Auth-Token."
    : "You cannot see it again if the name suggests a credential, as Authorization and Cookie do.";
}

async function edit(endpoint, old) {
  let name;
  async function readTwin() {
    const twin = (await loadHeaders(endpoint)).find((header) => header.name.toLowerCase() === name.toLowerCase());
    return { header: twin ?? old };
  }
  const explain = ({ header }) => `Nothing was saved, because the endpoint already has ${header.name} with ` +
    `${header.value === undefined ? "a hidden value" : `the value ${header.value}`}. Save again to replace that value permanently.`;
  let save;
  async function onSubmit({ name: typed, value }) {
    if (value === old?.value) return;
    if (name?.toLowerCase() !== typed.trim().toLowerCase()) save = changeSaver({ header: old }, readTwin, explain);
    name = typed.trim();
    await save({ header: { name, value } }, () => app.patch(routeOf(endpoint), { headers: { [name]: value } }));
  }
  const title = old ? "Change header" : "Add header";
  const done = await formDialog({ title, submit: "Save", onSubmit },
    restrictionWarning(endpoint, "Changing a header"),
    input("Name", { name: "name", value: old?.name, required: true, readonly: Boolean(old) }),
    input("Value", { name: "value", value: old?.value, required: true, autofocus: Boolean(old), hint: visibilityHint() }));
  if (!done) return;
  await reload();
  toast("The header is saved.");
}

async function remove(endpoint, { name, value }) {
  const done = await formDialog({
    title: "Remove this header?", submit: "Remove", danger: true,
    onSubmit: () => app.patch(routeOf(endpoint), { headers: { [name]: null } }),
  }, restrictionWarning(endpoint, "Removing a header"), h("p", {}, "Requests to this endpoint will not include ", h("code", {}, name), ".",
    value === undefined && " Its hidden value is deleted permanently."));
  if (!done) return;
  await reload();
  toast("The header is removed.");
}

function shownValue({ value }) {
  return value === undefined ? h("span", { class: "muted" }, "Hidden") : h("code", {}, value);
}

/** The card that lists and edits the headers. */
export async function headersCard(endpoint) {
  const rows = await loadHeaders(endpoint);
  const action = (label, run, header) => button(label, () => run(endpoint, header),
    { class: "small", "aria-label": `${label} ${header.name}` });
  const actions = (header) =>
    may("ManageEndpoint") && [action("Change", edit, header), action("Remove", remove, header)];
  return card({
    title: "Custom headers",
    description: "Sent with each request, for example to pass the receiver's authentication." +
      (rows.some(({ value }) => value === undefined) && !isSender && may("ManageEndpoint")
        ? " To change the endpoint's URL, remove the hidden ones first." : ""),
    actions: may("ManageEndpoint") && button("Add header", () => edit(endpoint)),
  }, table({
    label: "Custom headers",
    rows,
    columns: [
      { title: "Name", class: "wide", cell: ({ name }) => h("code", {}, name) },
      { title: "Value", class: "wide", cell: shownValue },
      { title: "Actions", class: "actions", cell: actions },
    ],
    empty: h("p", {}, "This endpoint has no custom headers."),
  }));
}
