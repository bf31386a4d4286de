// The list of endpoints.

import { path } from "../shared/api.js";
import { conditionList, destinationOf, failureNotice, isOfCopy, loadConditions, without } from "../shared/conditions.js";
import { h } from "../shared/dom.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { empty, pageHeader } from "../shared/widgets.js";
import { app, isInbox, isSender, may, nextStep } from "./context.js";
import { backlog, dayCell, stateBadges, stateReason } from "./health.js";
import { link } from "./links.js";
import { endpointLink } from "./names.js";
import { pager, pageSize } from "./paging.js";

function subscription({ eventTypes, channels }) {
  const brief = (names) =>
    (names.length > 3 ? `${names[0]} and ${names.length - 1} more` : names.join(", "));
  return [
    eventTypes ? brief(eventTypes) : "All event types",
    channels && h("small", {}, `Channels: ${brief(channels)}`),
  ];
}

function extrasOf(condition) {
  const id = destinationOf(condition)?.replace("flow:", "");
  return { actions: id && link(path`/endpoints/${id}`, "Open endpoint", { class: "button small" }) };
}

/** Returns the conditions that neither the row of an endpoint nor the banner of a restored server shows. */
function otherConditions(list, endpoints) {
  return without(list, (condition) => isOfCopy(condition) || endpoints.some(({ id }) => destinationOf(condition) === `flow:${id}`));
}

const columns = (conditions) => [
  { title: "Endpoint", class: "wide unlabelled", cell: (e) => [endpointLink(e), h("small", {}, e.description)] },
  {
    title: "State",
    class: "wide",
    cell: (e) => [stateBadges(e, e.health.state, conditions), h("small", {}, stateReason(e)), h("small", {}, backlog(e.health))],
  },
  { title: "Last 24 hours", cell: (e) => !e.polling && dayCell(e.health) },
  { title: "Receives", class: "wide", cell: subscription },
];

/** @type {import("../shared/router.js").View} */
export async function endpointsView({ query, signal }) {
  const list = await live({
    signal,
    interval: 5000,
    load: () => Promise.all([
      app.get("/endpoint", { with_health: true, limit: pageSize, iterator: query.iterator }), loadConditions(app),
    ]),
    render: ([page, conditions]) => [
      failureNotice(conditions),
      conditionList(otherConditions(conditions, page.data), extrasOf),
      table({
        label: "Endpoints",
        rows: page.data.filter((/** @type {{health?: object}} */ { health }) => health), // the others were deleted meanwhile
        key: (endpoint) => endpoint.id,
        columns: columns(conditions),
        empty: empty("No endpoints yet", may("ManageEndpoint")
          ? "Add an endpoint, and each new event is sent to it as a signed POST request. Without a public URL, you can poll instead."
          : "Your access does not allow adding one.", nextStep("endpoint")),
      }),
      pager(page, query),
    ],
  });
  return [
    pageHeader("Endpoints", {
      description: `The URLs on ${isSender && !isInbox ? "the customer's" : "your"} servers that receive webhooks.`,
      actions: [
        list.toggle,
        may("ManageEndpoint") && link("/endpoints/new", "Add endpoint", { class: "button primary" }),
      ],
    }),
    list.element,
  ];
}
