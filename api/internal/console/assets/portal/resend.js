// Sends messages again: a single one, or many at an endpoint.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { select } from "../shared/form.js";
import { rangeField, readRange } from "../shared/range.js";
import { button, toast } from "../shared/widgets.js";
import { app, may } from "./context.js";
import { shownURL } from "./endpoints.js";

/** A button that resends a message, if that is possible. */
export function resendButton(message, endpoint) {
  if (!may("CreateAttempts") || endpoint.disabled) return null;
  return button("Resend", async () => {
    await app.post(path`/msg/${message.id}/endpoint/${endpoint.id}/resend`);
    toast("The message is being sent again.");
  }, { class: "small", "aria-label": `Resend ${message.id} to ${shownURL(endpoint)}` });
}

const periodFields = (label) => rangeField(label, { since: "24h" }, { required: true, maxDays: 14 });

const startTask = (id, route, values) => app.post(path`/endpoint/${id}/${route}`, readRange(values));

/** Asks for a period, and resends the messages that failed in it. */
export async function recoverDialog({ id }) {
  const onSubmit = (values) => startTask(id, "recover", values);
  const done = await formDialog({ title: "Recover failed messages", submit: "Recover", onSubmit },
    h("p", {}, "Each message that failed and has never arrived is sent once more, ",
      "so repair your server first."),
    periodFields("Messages that failed"));
  if (done) toast("Recovery has started. Its progress appears under Overview.");
}

/** Asks for a period, and sends the messages of it that were missed, or else those that were sent. */
export async function replayDialog({ id }) {
  const options = [
    ["replay-missing", "Missed: never sent to this endpoint"],
    ["bulk-replay", "Sent before, even if they arrived"],
  ];
  const onSubmit = (values) => startTask(id, values.route, values);
  const done = await formDialog({ title: "Replay messages", submit: "Replay", onSubmit },
    h("p", {}, "Each message is sent once. An endpoint misses the messages that are created ",
      "before it is added, or while it is disabled."),
    select("Which messages", { name: "route", value: "replay-missing", options }),
    periodFields("Created"));
  if (done) toast("The replay has started. Its progress appears under Overview.");
}
