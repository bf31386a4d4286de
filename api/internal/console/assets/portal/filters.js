// The filters of messages and attempts. They stand in the URL, most under the API's names.

import { h } from "../shared/dom.js";
import { form, input, select, submitButton } from "../shared/form.js";
import { rangeField, readRange } from "../shared/range.js";
import { navigate } from "../shared/router.js";
import { empty } from "../shared/widgets.js";
import { api, isInbox, may } from "./context.js";
import { here } from "./links.js";
import { pageSize } from "./paging.js";
import { canceled, failed, messageStatuses, pending, retrying, succeeded } from "./status.js";

const names = ["status", "status_code_class", "event_types", "channel", "tag", "payload"];
const dayMs = 86_400_000;

/** Reports whether a URL's query narrows its list. */
export const isFiltered = (query) => [...names, "id", "since", "until"].some((name) => query[name]);

function choice(label, name, query, pairs) {
  const options = [["", "Any"], ...pairs.map(([value, text]) => [String(value), text])];
  return select(label, { name, value: query[name], options });
}

/** The field for the status of a message at one endpoint. */
export function statusField(query) {
  return choice("Status", "status", query, [
    [succeeded, "Delivered"], [pending, "Pending: queued"], [retrying, "Pending: retrying"], [failed, "Failed"], [canceled, "Canceled"],
  ]);
}

/** The fields that only the list of all messages has. */
export function searchFields(query) {
  const text = (label, name) => input(label, { name, value: query[name], placeholder: "Any", maxlength: 256 });
  return [
    text("Message or event ID", "id"),
    may("ViewPayloads") && text("Payload contains", "payload"),
    choice("Status", "status", query, Object.entries(messageStatuses).map(([status, [, name]]) => [status, name])),
  ];
}

/** The fields for the result of an attempt. */
export function resultFields(query) {
  return [
    choice("Result", "status", query, [[succeeded, "Succeeded"], [failed, "Failed"], [canceled, "Canceled"]]),
    choice("Response", "status_code_class", query,
      [[200, "2xx"], [300, "3xx"], [400, "4xx"], [500, "5xx"], [0, "No response"]]),
  ];
}

/** The fields for event type, tag, channel and time. A message's type need not be in the catalog. */
export async function messageFields(query) {
  // An inbox takes its provider's spelling, and its messages have neither tags nor channels.
  if (isInbox) return [input("Event type", { name: "event_types", value: query.event_types, placeholder: "Any" }), rangeField("Time", query)];
  const { data: types } = await api.get("/event-type", { limit: 250 }); // only suggestions
  const text = (label, name, attributes) => input(label, {
    name, value: query[name], placeholder: "Any", pattern: "[\\w.\\-]{1,256}",
    title: "Letters, digits, periods, hyphens and underscores", ...attributes,
  });
  return [
    text("Event type", "event_types", { list: "event-types" }),
    h("datalist", { id: "event-types" }, types.map(({ name }) => h("option", { value: name }))),
    text("Tag", "tag", {
      pattern: "[\\w.\\/\\\\#\\-]{1,128}", title: "Letters, digits and the characters - _ . / \\ #",
    }),
    text("Channel", "channel"),
    rangeField("Time", query),
  ];
}

/** A form that puts its fields into the URL. On a narrow screen it is folded until it is used. */
export function filterForm(query, ...fields) {
  const onSubmit = (values) => navigate(here({ ...values, id: values.id?.trim(), payload: values.payload?.trim() }));
  const open = isFiltered(query) || matchMedia("(width >= 60rem)").matches;
  return h("details", { class: "filter-box", open },
    h("summary", {}, "Filters"),
    form({ onSubmit, class: "filters", "aria-label": "Filters" }, fields,
      h("div", { class: "row" },
        submitButton("Apply", ""),
        isFiltered(query) && h("a", { href: here() }, "Clear"))));
}

/** Returns the API's parameters for the page of a list that the URL's query describes. */
export function listParams(query) {
  const params = Object.fromEntries(names.map((name) => [name, query[name]]));
  const { since: after, until } = readRange(query);
  // With `after` alone, the API would start with the oldest page.
  const before = until ?? (after && new Date(Date.now() + dayMs).toISOString());
  return { ...params, after, before, limit: pageSize, iterator: query.iterator };
}

/** Stands in for an empty list. The advice is for a list without filters. */
export function nothingFound(query, things, ...advice) {
  return isFiltered(query)
    ? empty(`No ${things} match these filters`, "Change or clear the filters to see more.")
    : empty(`No ${things} yet`, ...advice);
}
