// The list of the application's messages.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { input } from "../shared/form.js";
import { live } from "../shared/live.js";
import { navigate } from "../shared/router.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { button, pageHeader } from "../shared/widgets.js";
import { app } from "./context.js";
import { filterForm, listParams, messageFields, nothingFound } from "./filters.js";
import { href, link } from "./links.js";
import { pager } from "./paging.js";

const messageLink = ({ id, eventType }) => link(path`/messages/${id}`, eventType);
const identifiers = ({ id, eventId }) =>
  [h("code", {}, id), eventId && h("small", {}, `Event ID: ${eventId}`)];

/** The columns that every table of messages has. */
export const messageColumns = [
  { title: "Event type", class: "wide unlabelled", cell: messageLink },
  { title: "ID", class: "wide unlabelled", cell: identifiers },
  { title: "Created", cell: (m) => time(m.timestamp) },
];

async function findDialog() {
  const onSubmit = ({ id }) =>
    app.get(path`/msg/${id.trim()}`, { with_content: false }).catch((error) => {
      throw error.status === 404 ? new Error("There is no message with this ID.") : error;
    });
  const message = await formDialog({ title: "Find a message", submit: "Find", onSubmit },
    input("Message ID or event ID", {
      name: "id", required: true, pattern: ".*\\w.*",
      hint: "Each request has its message ID in the header webhook-id.",
    }));
  if (message) await navigate(href(path`/messages/${message.id}`));
}

/** @type {import("../shared/router.js").View} */
export async function messagesView({ query, signal }) {
  const channels = { title: "Channels", class: "wide", cell: (m) => m.channels?.join(", ") };
  const fields = await messageFields(query);
  const list = await live({
    signal,
    load: () => app.get("/msg", { ...listParams(query), with_content: false }),
    render: (page) => [
      table({
        label: "Messages",
        rows: page.data,
        key: (message) => message.id,
        columns: [...messageColumns, channels],
        empty: nothingFound(query, "messages", "Events appear here as soon as they happen."),
      }),
      pager(page, query),
    ],
  });
  return [
    pageHeader("Messages", {
      description: "Your events, newest first. Open one to see its payload and where it arrived.",
      actions: [list.toggle, button("Find by ID", findDialog)],
    }),
    filterForm(query, fields),
    list.element,
  ];
}
