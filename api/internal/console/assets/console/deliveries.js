// The list of deliveries.

import { path } from "../shared/api.js";
import { resultName } from "../shared/causes.js";
import { h } from "../shared/dom.js";
import { table } from "../shared/table.js";
import { fromNow, time } from "../shared/time.js";
import { breakableURL, empty, idText, notice, pageHeader } from "../shared/widgets.js";
import { canCancelInBulk, canChangeInBulk } from "./bulk-change.js";
import { deliveryView } from "./delivery.js";
import { filterForm, readFilter } from "./filters.js";
import { liveList, pager, shorten } from "./listing.js";
import { accountColumn, customerLink, endpointLink, hrefIn, messageLink } from "./names.js";
import { nextStep } from "./next-step.js";
import { openItem, sidePanel } from "./panel.js";
import { href, listAPI } from "./session.js";
import { statusBadge } from "./words.js";

const pageSize = 50;

// The server examines a bounded number of deliveries for each request.
const maxRequestsPerPage = 5;

const moreFilters = ["payload", "app", "event_type", "destination", "label", "response_status", "cause", "queue", "schedule_id", "since"];

const whenDue = (at) => (new Date(at) > Date.now() ? fromNow(at) : "due");

const target = (row) => [
  h("a", { href: hrefIn(row, path`/deliveries/${row.queue_id}`), "data-item": row.queue_id }, breakableURL(shorten(row.target))),
  row.customer && h("small", {},
    customerLink(row), " · ", messageLink(row, row.event_type), " · ", endpointLink(row, "endpoint")),
  row.callback_of && h("small", {},
    "Callback of ", h("a", { href: hrefIn(row, path`/deliveries/${row.callback_of}`) }, idText(row.callback_of))),
];

// Beside the panel, only the target and the "brief" columns stay visible.
const columns = () => [
  { title: "Status", class: "brief", cell: (row) => statusBadge(row.status) },
  { title: "Target", class: "wide", cell: target },
  ...accountColumn("/deliveries"),
  { title: "Last result", class: "brief", cell: (row) => resultName(row.cause, row.last_status) },
  { title: "Attempts", class: "number", cell: (row) => row.attempts },
  { title: "Next attempt", cell: (row) => time(row.next_attempt_at, whenDue) },
  { title: "Created", class: "brief", cell: (row) => time(row.created_at) },
];

/** @type {import("../shared/router.js").View} */
export async function deliveriesView({ query, signal }) {
  const list = await liveList({
    signal,
    holdOn: `tbody a:is(:focus-visible, :hover), ${openItem}`,
    load: () => search(readFilter(query), query.cursor),
    render: (page) => results(page, query),
  });
  sidePanel({ label: "Delivery", list, view: deliveryView, signal });
  return [
    pageHeader("Deliveries", {
      description: query.cursor ? "Older deliveries, newest first." : "Newest first.",
      actions: [
        list.toggle,
        canChangeInBulk(query) && h("a", { class: "button", href: href("/deliveries/change", { ...query, cursor: null }) },
          canCancelInBulk(query) ? "Change or cancel in bulk" : "Change in bulk"),
      ],
    }),
    filterForm("/deliveries", query, ["target_contains", "status"], moreFilters),
    list.element,
  ];
}

async function search(filter, cursor) {
  const rows = [];
  for (let requests = 1; ; requests++) {
    const page = await listAPI.get("/deliveries", { ...filter, cursor, limit: pageSize - rows.length });
    rows.push(...page.data);
    cursor = page.next_cursor;
    if (!cursor || rows.length === pageSize || requests === maxRequestsPerPage) {
      return { rows, cursor, searchedUntil: page.searched_until };
    }
  }
}

function results({ rows, cursor, searchedUntil }, query) {
  const unfinished = cursor && rows.length < pageSize;
  return [
    table({
      label: "Deliveries",
      columns: columns(),
      rows,
      key: (row) => row.queue_id,
      empty: unfinished ? empty("No matches so far") : nothingFound(query),
    }),
    unfinished && notice("info",
      h("span", {}, "Searched back to ", time(searchedUntil), ". Older deliveries may match."),
      h("a", { class: "button", href: href("/deliveries", { ...query, cursor }) },
        "Continue searching")),
    pager("/deliveries", query, !unfinished && cursor, ["Newest", "Older"]),
  ];
}

function nothingFound(query) {
  if (query.cursor) return empty("No older deliveries match");
  if (Object.keys(readFilter(query)).length > 0) {
    return empty("No deliveries match", "Change or clear the filters. Text is case-sensitive, except in payloads.");
  }
  return empty("No deliveries yet", "Send a webhook, and it appears here.", nextStep("delivery"));
}
