// The list of destinations, and one destination with its URLs.

import { path } from "../shared/api.js";
import { conditionLine, failureNotice, loadConditions, toneOf } from "../shared/conditions.js";
import { h } from "../shared/dom.js";
import { form, input, select, submitButton } from "../shared/form.js";
import { count, duration, number, percent } from "../shared/format.js";
import { live } from "../shared/live.js";
import { navigate } from "../shared/router.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import {
  badge, breakableURL, card, codeBlock, empty, facts, figures, notice, pageHeader,
} from "../shared/widgets.js";
import { subjectConditions } from "./conditions.js";
import { controls, describeLimits, nameOf } from "./controls.js";
import { activity, lastError, ofDestination, plainState } from "./health.js";
import { liveList, pager } from "./listing.js";
import {
  accountColumn, customerLink, destinationLink, endpointHref, receiverFilter, receiverName,
} from "./names.js";
import { describeUse, quotaCard } from "./quota.js";
import { api, href, listAPI } from "./session.js";

const stateChoices = [
  ["", "Any"],
  ["failing", "Failing"],
  ["breaker", "Breaker open"],
  ["waiting", "Waiting"],
  ["behind", "Falling behind"],
  ["paused", "Paused"],
];
const sortChoices = [["", "All"], ["pending", "Most pending"]];

// The server knows only the upper bound of the class that a latency is in.
const medianLatency = (row) => (row.p50_ms === null ? "–" : `≤\u00a0${duration(row.p50_ms)}`);
const tailLatency = (row) => row.p99_ms !== null && `99% within ${duration(row.p99_ms)}`;
const throughput = (row) => `${number(Math.round(row.attempts_per_second * 100) / 100)}/s`;

/** @type {import("../shared/router.js").View} */
export async function destinationsView({ query, signal }) {
  const { name, state, sort, cursor } = query;
  const byName = name?.includes(":") ? { prefix: name } : { host: name };
  const nothing = () => name || state || cursor
    ? empty("No destinations match")
    : empty("No active destinations",
      "A destination is listed while it has pending deliveries, recent attempts or settings.");
  const loadPage = (params) => listAPI.get("/destinations", { ...byName, ...params, limit: 50 });
  // The server does not sort by state, so the first page also gets the failing destinations of later pages.
  async function loadRows() {
    const page = await loadPage({ state, sort, cursor });
    if (!page.next_cursor || state || sort || cursor) return page;
    const rows = [...(await loadPage({ state: "failing" })).data, ...page.data];
    return { ...page, data: [...new Map(rows.map((row) => [keyOf(row), row])).values()] };
  }
  const order = troubledFirst();
  const list = await liveList({
    signal,
    load: () => Promise.all([loadRows(), loadConditions(api)]),
    render: ([{ data, next_cursor: next }, conditions], refresh) => [
      failureNotice(conditions),
      data.length > 0 ? destinationTable(sort ? data : order(data, conditions), conditions, refresh) : nothing(),
      pager("/destinations", query, next),
    ],
  });
  const onSubmit = (values) => navigate(href("/destinations", values));
  return [
    pageHeader("Destinations", {
      description: "Figures cover the last minute. Success includes rejections, such as HTTP 404.",
      actions: list.toggle,
    }),
    form({ class: "card filters", role: "search", onSubmit },
      input("Destination", { name: "name", value: name, placeholder: "host or flow:key" }),
      select("State", { name: "state", value: state, options: stateChoices }),
      select("Show", { name: "sort", value: sort, options: sortChoices }),
      h("div", { class: "row" }, submitButton("Apply"))),
    list.element,
  ];
}

const keyOf = (row) => `${row.account_id} ${row.destination}`;

/**
 * Returns a function that sorts rows by their state, then by name. A row keeps the rank of its first
 * state, so that an update does not move its buttons away from the pointer.
 */
function troubledFirst() {
  const name = (row) => `${row.customer?.application.name ?? ""} ${nameOf(row)}`;
  let ranks = new Map();
  return (rows, conditions) => {
    function rankOf(row) {
      const [worst] = ofDestination(conditions, row);
      return { bad: 0, warn: 1, info: 2 }[worst ? toneOf(worst) : plainState(row, conditions)[0]] ?? 3;
    }
    ranks = new Map(rows.map((row) => [keyOf(row), ranks.get(keyOf(row)) ?? rankOf(row)]));
    return rows.toSorted((a, b) => ranks.get(keyOf(a)) - ranks.get(keyOf(b)) || name(a).localeCompare(name(b)));
  };
}

// Lists destinations, or the URLs of parent.
function destinationTable(rows, conditions, refresh, parent) {
  const name = (row) => {
    if (!parent) return [receiverName(row), row.customer && h("small", {}, destinationLink(row, "Queue and limits"))];
    if (row.destination.endsWith("/*")) return "All other URLs";
    return breakableURL(parent.kind === "flow" ? row.destination : row.destination.slice(parent.destination.length));
  };
  const state = (row) => {
    const own = ofDestination(conditions, row);
    if (own.length > 0) return [own.map((condition) => h("div", {}, conditionLine(condition))), h("small", {}, activity(row)?.[1])];
    const [tone, title, reason] = plainState(row, conditions);
    return [badge(tone, title), h("small", {}, reason)];
  };
  const latency = (row) => [medianLatency(row), h("small", {}, tailLatency(row))];
  return table({
    label: parent ? "URLs" : "Destinations",
    rows,
    key: keyOf,
    columns: [
      {
        title: parent ? "URL" : "Destination",
        class: "wide",
        cell: (row) => [name(row), h("small", {}, describeLimits(row)), row.quota && h("small", {}, describeUse(row.quota))],
      },
      ...(parent ? [] : accountColumn("/destinations")),
      { title: "State", class: "wide", cell: state },
      { title: "Pending", class: "number", cell: (row) => number(row.pending) },
      { title: "Attempts", class: "number", cell: throughput },
      { title: "Success", class: "number", cell: (row) => percent(row.success_ratio) },
      { title: "Median latency", class: "number", cell: latency },
      {
        title: "Actions",
        class: "actions",
        cell: (row) => controls(row, refresh, { parent, size: "small" }),
      },
    ],
  });
}

/** Returns null for a destination that has been idle for so long that the server dropped it. */
export async function loadDestination(name) {
  try {
    return (await api.get(path`/destinations/${name}`, { urls: true })).data[0];
  } catch (error) {
    if (error.status === 404) return null;
    throw error;
  }
}

/** @type {import("../shared/router.js").View} */
export async function destinationView({ query: { name }, signal }) {
  if (!name) return navigate(href("/destinations"), { replace: true });
  const buttonLink = (label, url) => h("a", { class: "button", href: url }, label);
  function header(item, refresh) {
    return pageHeader(nameOf(item), {
      back: { href: href("/destinations"), label: "All destinations" },
      description: item.customer && ["The queue and limits of an endpoint of ", customerLink(item)],
      actions: [
        item.customer && buttonLink("Open endpoint", endpointHref(item)),
        buttonLink("Show deliveries", href("/deliveries", receiverFilter(item))),
        buttonLink("Show failures", href("/failures", receiverFilter(item))),
        controls(item, refresh),
      ],
    });
  }
  const order = troubledFirst();
  const render = ([destination, conditions], refresh) => [
    header(destination ?? { destination: name }, refresh),
    subjectConditions(conditions, ofDestination(conditions, { destination: name })),
    destination
      ? details(destination, conditions, refresh, order)
      : empty("This destination is idle", "It has no recent attempts, and no delivery is ready for one."),
  ];
  return (await live({ signal, load: () => Promise.all([loadDestination(name), loadConditions(api)]), render })).element;
}

/** Explains why a destination falls behind, with the command that ends it. */
function remedy(behind) {
  const limit = behind.limit_source === "default" ? "The server's default limit" : "Your limit";
  return card({ title: "Raise the limit" },
    h("p", {},
      `${limit} of ${number(behind.limit)} at a time allows `,
      `${number(behind.attempts_per_second)} attempts per second `,
      `at ${duration(behind.latency_ms)} each, `,
      `and ${number(behind.arrivals_per_second)} deliveries per second arrive. `,
      `If the receiver can handle more, allow ${number(behind.suggested_parallelism)} `,
      "concurrent attempts with Limit, or run:"),
    codeBlock("Command", behind.command),
    behind.needs_max_in_flight &&
      h("p", {}, "That many also need a higher --max-in-flight on the server."));
}

function details(destination, conditions, refresh, order) {
  const [tone, title, reason] = plainState(destination, conditions);
  const { urls, pace, limit, last_error: error } = destination;
  const inFlight = `${number(destination.in_flight)} in flight`;
  return [
    ofDestination(conditions, destination).length > 0
      ? activity(destination) && h("p", {}, reason)
      : notice(tone, h("p", { class: "state" }, badge(tone, title), " ", reason)),
    destination.behind && remedy(destination.behind),
    figures([
      { label: "Pending", value: number(destination.pending), note: inFlight },
      { label: "Attempts", value: throughput(destination), note: "in the last minute" },
      { label: "Success", value: percent(destination.success_ratio), note: "includes rejections" },
      { label: "Median latency", value: medianLatency(destination), note: tailLatency(destination) },
    ]),
    destination.quota && quotaCard(destination.quota),
    h("div", { class: "card" }, facts([
      ["Your limits", describeLimits(destination) || "None"],
      ["Automatic limits", describeLimits({ rate: pace, parallelism: limit }) || "None"],
      ["First pending delivery is due", time(destination.oldest_due_at)],
      ["Last failure", error && [lastError(destination), ", ", time(error.at)]],
    ])),
    // The row of an endpoint's only URL would repeat the figures above.
    urls?.data.length > (destination.customer ? 1 : 0) && card(
      { title: "URLs", description: "With a long queue, a URL can have more pending deliveries than shown." },
      destinationTable(order(urls.data, conditions), conditions, refresh, destination),
      urls.more > 0 && h("small", {}, `Not shown: ${count(urls.more, "URL")}.`)),
  ];
}
