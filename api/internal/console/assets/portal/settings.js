// Shows an endpoint's settings, and disables or deletes it.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { navigate, reload } from "../shared/router.js";
import { time } from "../shared/time.js";
import { button, card, facts, idText, toast } from "../shared/widgets.js";
import { featuresLink } from "./advanced/cards.js";
import { app, isInbox, isSender, may } from "./context.js";
import { href, link } from "./links.js";
import { endpointName } from "./names.js";
import { waitingWarning } from "./waiting.js";

/** An endpoint without a rate limit of its own has its application's. */
async function rateLimit({ throttleRate }) {
  const rate = throttleRate ?? (await app.get("")).throttleRate;
  if (!rate) return "None";
  return [`${count(rate, "message")} per second`, !throttleRate && `, set ${isSender ? "for the application" : "by the sender"}`];
}

/** The card with the endpoint's filters and rate. */
export async function settingsCard(endpoint) {
  const { id, uid, metadata, eventTypes, channels, createdAt, polling } = endpoint;
  const edit = link(path`/endpoints/${id}/edit`, "Edit endpoint", { class: "button" });
  return card({ title: "Details", actions: may("ManageEndpoint") && edit }, facts([
    ["Event types", eventTypes?.join(", ") ?? "All"],
    ["Channels", channels?.join(", ") ?? (!isInbox && "All")],
    ["Rate limit", !polling && await rateLimit(endpoint)],
    ["Also uses", featuresLink(endpoint)],
    ["Created", time(createdAt)],
    ["Endpoint ID", idText(id)],
    ["UID", isSender && uid && h("code", {}, uid)],
    ["Metadata", isSender && Object.keys(metadata).length > 0 && h("code", {}, JSON.stringify(metadata))],
  ]));
}

async function disable({ id, polling }) {
  const done = await formDialog({
    title: "Disable this endpoint?", submit: "Disable", danger: true,
    onSubmit: () => app.patch(path`/endpoint/${id}`, { disabled: true }),
  }, h("p", {}, "It receives nothing until you enable it again. ",
    polling ? "Its consumers never get the messages of that time." : "You can then replay the messages that it has missed."),
  !polling && await waitingWarning({ id }, "will fail without being sent, unless you enable it before the next try"));
  if (!done) return;
  await reload();
  toast("The endpoint is disabled.");
}

async function remove(endpoint) {
  const done = await formDialog({
    title: "Delete this endpoint?", submit: "Delete", danger: true,
    onSubmit: () => app.delete(path`/endpoint/${endpoint.id}`),
  }, h("p", {}, h("strong", {}, endpointName(endpoint)),
    " receives nothing more, and its secrets and settings are deleted. This cannot be undone."),
  endpoint.polling
    ? h("p", {}, "Its consumers lose the messages that they have not read.")
    : await waitingWarning(endpoint, "will never be sent"));
  if (!done) return;
  await navigate(href("/"), { replace: true });
  toast("The endpoint is deleted.");
}

/** The card that disables or deletes the endpoint. */
export function stopCard(endpoint) {
  return card({
    title: "Stop receiving",
    description: "A disabled endpoint keeps its settings. Deleting is permanent.",
    actions: [
      !endpoint.disabled && button("Disable endpoint", () => disable(endpoint)),
      button("Delete endpoint", () => remove(endpoint), { class: "danger" }),
    ],
  });
}
