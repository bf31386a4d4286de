// The list of the application's messages.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { button, empty, idText, notice, pageHeader } from "../shared/widgets.js";
import { app, isInbox, isSender, nextStep } from "./context.js";
import { filterForm, listParams, messageFields, nothingFound, searchFields } from "./filters.js";
import { messageLink } from "./names.js";
import { pager, pageSize } from "./paging.js";
import { messageStatus } from "./status.js";

// The server examines a bounded number of messages for each request.
const maxRequestsPerClick = 20;

const withStatus = { with_status: true, with_content: false };

const identifiers = ({ id, eventId }) =>
  [idText(id), eventId && h("small", {}, `Event ID: ${eventId}`)];

const labels = ({ channels, tags }) => [
  channels && h("small", {}, `Channels: ${channels.join(", ")}`),
  tags && h("small", {}, `Tags: ${tags.join(", ")}`),
];

/** The columns that every table of messages has. */
export const messageColumns = [
  { title: "Event type", class: "wide unlabelled", cell: (m) => [messageLink(m), labels(m)] },
  { title: "ID", class: "wide unlabelled", cell: identifiers },
  { title: "Created", cell: (m) => time(m.timestamp) },
];

/** Lists messages that were read with their status. */
export function messageTable(rows, nothing) {
  const columns = [...messageColumns, { title: "Status", cell: messageStatus }];
  return table({ label: "Messages", rows, key: (message) => message.id, columns, empty: nothing });
}

const loadPage = (query, iterator = query.iterator) =>
  app.get("/msg", { ...listParams(query), ...withStatus, iterator });

/** Lists a page of messages. */
function pagedList(query, signal) {
  const nothing = () =>
    nothingFound(query, "messages", "Events appear here as soon as they happen.", !isInbox && nextStep("message"));
  return live({
    signal,
    load: () => loadPage(query),
    render: (page) => [messageTable(page.data, nothing()), pager(page, query)],
  });
}

/** Lists the message with an id or event id. */
function singleMessage({ id }, signal) {
  return live({
    signal,
    load: () => app.get(path`/msg/${id}`, withStatus).then((message) => [message], (error) => {
      if (error.status === 404) return [];
      throw error;
    }),
    render: (rows) => [
      messageTable(rows, empty("No message has this ID", "It must be complete, and the message not yet deleted.")),
      h("small", {}, "An ID names one message, so the other filters do not apply."),
    ],
  });
}

/** Lists what a scan finds. It says how far it has looked, and continues on request. */
function scannedList(query, signal) {
  // Pages only add up if each continues the one before, so a continued scan is not updated.
  let pages = [];
  async function load() {
    const first = pages.length < 2 && await loadPage(query);
    if (first && pages.length < 2) pages = [first];
    return pages;
  }
  async function searchOn(refresh) {
    for (let requests = 0, found = 0; requests < maxRequestsPerClick && found < pageSize; requests++) {
      const before = pages;
      if (signal.aborted || before.at(-1).done) return;
      pages = [...before, await loadPage(query, before.at(-1).iterator)];
      found += pages.at(-1).data.length;
      await refresh();
    }
  }
  function render(loaded, refresh) {
    const { done, scanned } = loaded.at(-1);
    const total = count(loaded.reduce((sum, page) => sum + page.scanned.messages, 0), "message");
    return [
      messageTable(loaded.flatMap((page) => page.data),
        done ? nothingFound(query, "messages") : empty("No matches so far")),
      notice(done ? "neutral" : "info",
        h("span", { role: "status" },
          done ? `Searched ${total}. There are no more to search.`
            : [`Searched ${total}, back to `, time(scanned.until), ". Older messages may match."],
          loaded.length > 1 && " These results do not update by themselves."),
        !done && button("Continue searching", () => searchOn(refresh))),
    ];
  }
  return live({ signal, load, render, interval: 5000, paused: Boolean(query.payload) });
}

function messageList(query, signal) {
  if (query.id) return singleMessage(query, signal);
  return (query.status || query.payload ? scannedList : pagedList)(query, signal);
}

/** A refused filter only replaces the list, so that the user can correct it. */
function showRefusal(error) {
  if (![400, 403, 422].includes(error.status)) throw error;
  return { element: notice("bad", error.message) };
}

/** @type {import("../shared/router.js").View} */
export async function messagesView({ query, signal }) {
  const [fields, list] =
    await Promise.all([messageFields(query), messageList(query, signal).catch(showRefusal)]);
  return [
    pageHeader("Messages", {
      description: `${isInbox ? "The provider's" : isSender ? "The customer's" : "Your"} events, newest first. ` +
        "Open one to see its payload and where it arrived.",
      actions: list.toggle,
    }),
    filterForm(query, searchFields(query), fields),
    list.element,
  ];
}
