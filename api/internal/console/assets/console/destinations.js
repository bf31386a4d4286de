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
import { trafficCard } from "../shared/traffic.js";
import {
  badge, breakableURL, card, codeBlock, empty, facts, figures, notice, pageHeader,
} from "../shared/widgets.js";
import { subjectConditions } from "./conditions.js";
import { controls, describeLimits, nameOf } from "./controls.js";
import { activity, lastError, ofDestination, plainState } from "./health.js";
import { liveList, ownFirst, pager } from "./listing.js";
import {
  accountColumn, customerLink, destinationLink, endpointHref, receiverFilter, receiverName,
} from "./names.js";
import { describeUse, quotaCard } from "./quota.js";
import { api, href, listAPI } from "./session.js";

const pageSize = 20;

/** The most destinations that the server sorts by their pending deliveries. */
const maxSorted = 100;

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
  const load = (params) => listAPI.get("/destinations", { limit: pageSize, ...params, ...byName });
  const loadRows = () => (state || sort ? load({ state, sort, cursor }) : withPausedURLs(load, cursor));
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
  const onSubmit = (values) => navigate(href("/destinations", { ...values, name: values.name.trim() }));
  return [
    pageHeader("Destinations", {
      description: "Attempts and success cover the last minute.",
      actions: list.toggle,
    }),
    form({ class: "filters", role: "search", onSubmit },
      input("Destination", { name: "name", value: name, placeholder: "host or flow:key" }),
      select("State", { name: "state", value: state, options: stateChoices }),
      select("Show", { name: "sort", value: sort, options: sortChoices }),
      h("div", { class: "row" }, submitButton("Apply"))),
    list.element,
  ];
}

/** Is loadFailingFirst with a row for each paused URL on the first page, because its host is not paused. */
async function withPausedURLs(load, cursor) {
  const [page, paused] = await Promise.all([loadFailingFirst(load, cursor), cursor ? { data: [] } : load({ state: "paused", limit: maxSorted })]);
  return { ...page, data: [...page.data, ...paused.data.filter(({ kind }) => kind === "url")] };
}

const keyOf = (row) => `${row.account_id} ${row.destination}`;

/**
 * Loads a page of destinations. The failing ones with the most pending deliveries fill the first pages,
 * whose cursor is a position among them. The others follow in the server's order, with its cursors.
 */
async function loadFailingFirst(load, cursor = "0") {
  const loadFailing = async (prefix) => (await load({ state: "failing", sort: "pending", limit: maxSorted, prefix })).data;
  const longest = await loadFailing();
  const hosts = longest.length === maxSorted ? await loadFailing("http") : []; // the company's own may have short queues
  const byKey = new Map([...longest, ...hosts].map((row) => [keyOf(row), row]));
  const failing = [...byKey.values()].sort(ownFirst);
  const isPosition = /^\d{1,3}$/.test(cursor);
  const end = Number(cursor) + pageSize;
  const rows = isPosition ? failing.slice(Number(cursor), end) : [];
  if (isPosition && end < failing.length) return { data: rows, next_cursor: end };
  const others = await load({ cursor: isPosition ? null : cursor });
  return { ...others, data: [...rows, ...others.data.filter((row) => !byKey.has(keyOf(row)))] };
}

/**
 * Returns a function that sorts rows by their state and backlog, then by name. A row keeps its first
 * rank, so that an update does not move its buttons away from the pointer.
 */
function troubledFirst() {
  const name = (row) => `${row.customer?.application.name ?? ""} ${nameOf(row)}`;
  let ranks = new Map();
  return (rows, conditions) => {
    function rankOf(row) {
      const [worst] = ofDestination(conditions, row);
      if (worst && row.failing_since) return 0; // a customer's failure is only a notice
      return { bad: 0, warn: 0, info: 1 }[worst ? toneOf(worst) : plainState(row, conditions)[0]] ?? 2;
    }
    ranks = new Map(rows.map((row) => [keyOf(row), ranks.get(keyOf(row)) ?? { state: rankOf(row), pending: row.pending }]));
    const rank = (row) => ranks.get(keyOf(row));
    return rows.toSorted((a, b) =>
      rank(a).state - rank(b).state || ownFirst(a, b) || rank(b).pending - rank(a).pending || name(a).localeCompare(name(b)));
  };
}

// Lists destinations, or the URLs of parent.
function destinationTable(rows, conditions, refresh, parent) {
  const name = (row) => {
    if (!parent) return row.kind === "url" ? breakableURL(row.destination) : receiverName(row);
    if (row.destination.endsWith("/*")) return "All other URLs";
    return breakableURL(parent.kind === "flow" ? row.destination : row.destination.slice(parent.destination.length));
  };
  const state = (row) => {
    const own = ofDestination(conditions, row).filter(({ kind, subject }) => kind !== "destination_paused" || row.kind !== "host" || subject.id === row.destination);
    if (own.length > 0) return [own.map((condition) => h("div", {}, conditionLine(condition))), h("small", {}, activity(row)?.[1])];
    const [tone, title, reason] = plainState(row, conditions);
    return [badge(tone, title), h("small", {}, reason)];
  };
  // The name of a customer's row leads to the endpoint, so this link leads to its queue and limits.
  const pending = (row) => [number(row.pending), !parent && row.customer && h("small", {}, destinationLink(row, "Queue"))];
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
      { title: "Pending", class: "number", cell: pending },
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
  const [state, traffic] = await Promise.all([
    live({ signal, load: () => Promise.all([loadDestination(name), loadConditions(api)]), render }),
    trafficCard(signal, (period) => loadTraffic(name, period)),
  ]);
  return [state.element, traffic];
}

/**
 * Returns nothing for a name without statistics: an unknown destination, a single URL, or a host with several destinations.
 * @type {(destination: string, period: string) => Promise<import("../shared/traffic.js").Stats | undefined>}
 */
const loadTraffic = (destination, period) => api.get("/stats", { destination, period }).catch((error) => {
  if (error.status !== 404 && error.status !== 400) throw error;
});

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
      { label: "Success", value: percent(destination.success_ratio), note: "got a 2xx response" },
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
