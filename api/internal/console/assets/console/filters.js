// The filters of deliveries and failures. They live in the URL under the API's own names.

import { causes } from "../shared/causes.js";
import { h } from "../shared/dom.js";
import { form, input, select, submitButton } from "../shared/form.js";
import { rangeField, readRange, timeField } from "../shared/range.js";
import { navigate } from "../shared/router.js";
import { time } from "../shared/time.js";
import { api, href, session } from "./session.js";
import { statuses } from "./words.js";

const labels = {
  status: "Status",
  app: "Application",
  endpoint: "Endpoint",
  event_type: "Event type",
  destination: "Destination",
  target_contains: "Target contains",
  payload: "Payload contains",
  label: "Label",
  response_status: "Response status",
  cause: "Cause",
  since: "Created from",
  until: "Created before",
  updated_since: "Changed since",
  failed_since: "Failed since",
  target: "Target starts with",
  ordering_key: "Ordering key",
  queue: "Queue",
  schedule_id: "Schedule",
  callback_of: "Callback of",
  key_id: "API key",
  idempotency_key: "Idempotency key",
};

const choices = {
  status: [
    ["pending", "Pending"],
    ...Object.entries(statuses).map(([status, [, name]]) => [status, name]),
    ["dead", "Rejected or dead letter"],
  ],
  cause: Object.entries(causes),
};

const placeholders = {
  app: "name, UID or ID",
  endpoint: "UID or ID",
  destination: "host, host:port or flow:key",
  queue: "name",
  schedule_id: "ID",
  key_id: "ID",
  response_status: "503, 5xx or none",
};

const isTime = (name) => name === "since" || name === "until";
const isMoment = (name) => name.endsWith("_since");

/** Returns the API filter for a view's query. */
export function readFilter(query) {
  const names = Object.keys(labels).filter((name) => query[name]);
  const plain = names.filter((name) => !isTime(name)).map((name) => [name, query[name]]);
  const filter = { ...Object.fromEntries(plain), ...readRange(query) };
  const { destination, ...rest } = filter;
  return destination && !destination.includes(":") ? { ...rest, host: destination } : filter;
}

/** Returns an API filter as pairs of a label and a readable value. */
export function describeFilter(filter) {
  return Object.entries(filter).map(([name, value]) => [
    name === "host" ? "Host" : labels[name] ?? name,
    isTime(name) || isMoment(name) ? time(value) : new Map(choices[name]).get(value) ?? value,
  ]);
}

function field(name, query) {
  if (isTime(name)) return rangeField("Created", query);
  const [label, value] = [labels[name], query[name]];
  if (isMoment(name)) return timeField(label, { name, value });
  const options = choices[name] && [["", "Any"], ...choices[name]];
  if (options) return select(label, { name, value, options });
  return input(label, { name, value, placeholder: placeholders[name] });
}

/** Returns the uid or id for the name of a customer. Other text is left for the server to judge. */
export async function findCustomer(text) {
  const found = await api.get("/search", { q: text, kind: "application", limit: 5 });
  const exact = found.data.filter((hit) => hit.exact);
  const hits = (exact.length > 0 ? exact : found.data).map((hit) => hit.application);
  if (hits.length === 0 || hits.some(({ id, uid }) => text === id || text === uid)) return text;
  if (hits.length === 1) return (session.account && hits[0].uid) || hits[0].id;
  const names = hits.map(({ id, uid, name }) => `${name} (${uid ?? id})`).join(", ");
  throw new Error(`Several applications match, such as ${names}. Enter the UID or ID of one.`);
}

/** Returns a form with the shown filters. More, and any others that the query uses, unfold. */
export function filterForm(route, query, shown, more) {
  // One field has both ends of the range.
  const fields = (list) => [...new Set(list.map((name) => (isTime(name) ? "since" : name)))];
  const active = fields(Object.keys(labels).filter((name) => query[name]));
  async function onSubmit(values) {
    const filter = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, value.trim()]));
    if (filter.app && filter.app !== query.app) filter.app = await findCustomer(filter.app);
    await navigate(href(route, filter));
  }
  const offered = more.filter((name) => name !== "payload" || session.payloads);
  const others = fields([...offered, ...active]).filter((name) => !shown.includes(name));
  const inUse = others.filter((name) => active.includes(name)).length;
  const rest = h("details", { open: inUse > 0 },
    h("summary", {}, "More filters", inUse > 0 && ` (${inUse} in use)`),
    h("div", { class: "filters" }, others.map((name) => field(name, query))));
  rest.addEventListener("invalid", () => (rest.open = true), { capture: true }); // or the browser cannot show the fault
  return form({ class: "stack tight filter-form", role: "search", onSubmit },
    h("div", { class: "filters first" },
      shown.map((name) => field(name, query)),
      h("div", { class: "row" },
        submitButton("Apply"),
        active.length > 0 && h("a", { class: "button", href: href(route) }, "Clear"))),
    rest);
}
