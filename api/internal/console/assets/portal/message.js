// One message: its payload, its status at each endpoint, and its attempts.

import { path } from "../shared/api.js";
import { h, patch } from "../shared/dom.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { badge, card, facts, pageHeader } from "../shared/widgets.js";
import { attemptTable } from "./attempts.js";
import { app } from "./context.js";
import { endpointLink, shownURL } from "./endpoints.js";
import { filterForm, listParams, resultFields } from "./filters.js";
import { jsonCard } from "./json.js";
import { href } from "./links.js";
import { loadAll } from "./paging.js";
import { resendButton } from "./resend.js";
import { deliveryStatus } from "./status.js";

const isExpired = ({ payload }) => payload.expired === true && Object.keys(payload).length === 1;

function summary(message) {
  return h("div", { class: "columns" },
    card({ title: "Details" }, facts([
      ["Message ID", h("code", {}, message.id)],
      ["Created", time(message.timestamp)],
      ["Event ID", message.eventId],
      ["Content type", message.contentType],
      ["Channels", message.channels?.join(", ")],
      ["Tags", message.tags?.join(", ")],
    ])),
    isExpired(message)
      ? card({ title: "Payload" },
        h("p", {}, "The payload has expired or was deleted, so the message cannot be resent."))
      : jsonCard("Payload", message.payload));
}

// The API also lists deleted endpoints as destinations, and does not mark them.
function destinationTable(message, destinations, endpoints) {
  const exists = ({ id }) => endpoints.some((endpoint) => endpoint.id === id);
  const name = (d) => (exists(d) ? endpointLink(d) : shownURL(d));
  const status = (d) => deliveryStatus(exists(d) ? d : { status: d.status }, d);
  function action(d) {
    if (!exists(d)) return badge("neutral", "Endpoint deleted");
    if (d.disabled) return badge("neutral", "Endpoint disabled");
    return !isExpired(message) && resendButton(message, d);
  }
  return [h("h2", {}, "Sent to"), table({
    label: "Sent to",
    rows: destinations,
    key: (d) => d.id,
    columns: [
      { title: "Endpoint", class: "wide unlabelled", cell: name },
      { title: "Status", cell: status },
      { title: "Actions", class: "actions", cell: action },
    ],
  })];
}

/** @type {import("../shared/router.js").View} */
export async function messageView({ params: { id }, query, signal }) {
  const [message, endpoints] =
    await Promise.all([app.get(path`/msg/${id}`), loadAll(app, "/endpoint")]);
  const sentTo = h("div", { class: "stack" });
  const attempts = await live({
    signal,
    load: () => Promise.all([
      app.get(path`/attempt/msg/${id}`, listParams(query)),
      loadAll(app, path`/msg/${id}/endpoint`),
    ]),
    render([page, destinations]) {
      patch(sentTo, destinations.length > 0 && destinationTable(message, destinations, endpoints));
      return attemptTable(page, query, { title: "URL", class: "wide", cell: shownURL },
        "The first attempt has not finished, or no enabled endpoint subscribed to this message.");
    },
  });
  return [
    pageHeader(message.eventType, {
      back: { href: href("/messages"), label: "All messages" },
      actions: attempts.toggle,
    }),
    summary(message),
    sentTo,
    h("h2", {}, "Attempts"),
    filterForm(query, resultFields(query)),
    attempts.element,
  ];
}
