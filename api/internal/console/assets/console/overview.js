// The last hour, day or week of an account or of the whole server.

import { barChart } from "../shared/chart.js";
import { isOfCopy, loadConditions, verdict } from "../shared/conditions.js";
import { h, patch } from "../shared/dom.js";
import { duration, number } from "../shared/format.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { card, figures, pageHeader } from "../shared/widgets.js";
import { overviewExtras } from "./conditions.js";
import { liveList } from "./listing.js";
import { nextStepCard } from "./next-step.js";
import { busiestCustomersCard, failingEndpointsCard, loadRanking } from "./rankings.js";
import { restoreLine } from "./restore.js";
import { clusterCard, diskCard } from "./server.js";
import { api, href, serverAPI, session } from "./session.js";
import { loadSources, sourcesCard } from "./sources.js";

// The server knows only the middle of the class that a latency is in.
const estimate = (ms) => (ms ? `≈\u00a0${duration(Number(ms.toPrecision(2)))}` : duration(ms));

const dayMs = 86_400_000;

/** The periods, by the API's names. */
const periods = new Map([["hour", "hour"], ["day", "24 hours"], ["week", "7 days"]]);

/** The names of a bucket's length in seconds. */
const units = { 60: "minute", 3600: "hour", 21_600: "6 hours" };

/** @type {(unit: string) => Record<string, import("../shared/chart.js").Series[]>} */
const charts = (unit) => ({
  [`Deliveries per ${unit}`]: [
    { field: "accepted", name: "Accepted", tone: "info", format: number },
    { field: "delivered", name: "Delivered", tone: "good", format: number },
    { field: "failed_attempts", name: "Failed attempts", tone: "bad", format: number }, // in an outage, few deliveries end
  ],
  "Pending deliveries": [{ field: "pending", name: "Peak pending", tone: "warn", format: number }],
  "Approximate latency of attempts": [
    { field: "p50_ms", name: "Median", tone: "info", format: duration },
    { field: "p99_ms", name: "99th percentile", tone: "neutral", format: duration },
  ],
});

/** @type {import("../shared/router.js").View} */
export async function overviewView({ query, signal }) {
  const period = periods.has(query.period) ? query.period : await periodWithData().catch(() => "day"); // the figures report the error
  const isOperator = session.role === "operator";
  const top = h("div", { class: "stack" });
  const showVerdict = (list) => patch(top, verdict(list, (condition) => overviewExtras(condition, () => content.refresh())));
  const loadFigures = () => Promise.all([
    api.get("/stats", { period }),
    isOperator && session.account && serverAPI.get("/stats"),
    loadRanking("failing-endpoints", isOperator),
    loadRanking("applications", isOperator),
    isOperator ? loadSources(session.account?.id) : [],
  ]);
  // The verdict is shown even if the figures fail, so that an old "Nothing is wrong" never stays.
  async function load() {
    const [list, loaded] = await Promise.allSettled([loadConditions(api, { limit: 100 }), loadFigures()]);
    if (list.status === "rejected") throw list.reason;
    showVerdict(list.value);
    if (loaded.status === "rejected") throw loaded.reason;
    return [list.value, ...loaded.value];
  }
  const [content, nextStep] = await Promise.all([liveList({ signal, load, render, interval: 5000 }), nextStepCard()]);
  return [
    pageHeader("Overview", { actions: content.toggle }),
    nextStep,
    top,
    h("nav", { class: "tabs periods", "aria-label": "Period" }, [...periods].map(([name, label]) =>
      h("a", { href: href("/", { period: name }), "aria-current": name === period && "true" }, `Last ${label}`))),
    content.element,
  ];
}

/** Returns the hour if it has all of the day's traffic, the week if only that has any, and otherwise the day. */
async function periodWithData() {
  async function traffic(period) {
    const { totals: sums } = await api.get("/stats", { period });
    return sums.accepted + sums.delivered + sums.failed_attempts;
  }
  const day = await traffic("day");
  if (day === 0 && await traffic("week") > 0) return "week";
  return await traffic("hour") >= day ? "hour" : "day";
}

function render([conditions, stats, serverStats, endpoints, customers, sources], refresh) {
  const { disk, cluster, backups, restore } = serverStats || stats;
  const since = stats.buckets[0].start;
  const failedHref = href("/failures", { status: "dead", failed_since: since });
  const unit = units[stats.bucket_seconds];
  const dayStart = unit === "hour" ? since : new Date(Date.now() - dayMs).toISOString();
  const [traffic, ...others] = Object.entries(charts(unit)).map(([title, series]) =>
    card({ title }, barChart(title, stats.buckets, series)));
  return [
    totals(stats, since, failedHref),
    traffic,
    new Date(stats.counted_since) > new Date(since) &&
      h("small", {}, "Counting began on ", time(stats.counted_since), "."),
    restore && restoreLine(restore),
    failingEndpointsCard(endpoints, conditions, dayStart),
    busiestCustomersCard(customers),
    h("div", { class: "columns", "data-key": "charts" }, others),
    chartTable(stats.buckets, unit),
    sourcesCard(sources),
    disk && [diskCard(disk, backups, conditions.kinds.some(isOfCopy), refresh), clusterCard(cluster)],
  ];
}

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });

// Millions do not fit in a figure's box, so their exact value appears on hover.
function total(value) {
  return value < 1e6 ? number(value) : h("span", { title: number(value) }, compact.format(value));
}

// Each list counts from the start of the first bucket, and by the same event as its figure.
function totals({ totals: sums, pending }, since, failedHref) {
  const figure = (label, value, note, query) =>
    ({ label, value: total(value), note, href: href("/deliveries", query) });
  return figures([
    figure("Accepted", sums.accepted, "new deliveries", { since }),
    figure("Delivered", sums.delivered, "got a 2xx response", { status: "delivered", updated_since: since }),
    { label: "Failed", value: total(sums.failed), note: "rejected or given up", href: failedHref },
    figure("Pending", pending, "queued or retrying", { status: "pending" }),
    figure("Failed attempts", sums.failed_attempts, "including retries", { failed_since: since }),
    {
      label: "Median latency",
      value: estimate(sums.p50_ms),
      note: sums.p99_ms === null ? "no attempts" : `99% within ${estimate(sums.p99_ms)}`,
      href: href("/destinations"),
    },
  ]);
}

function chartTable(buckets, unit) {
  const series = Object.values(charts(unit)).flat().toSpliced(2, 0, { field: "failed", name: "Failed", format: number });
  const columns = series.map(({ field, name, format }) =>
    ({ title: name, class: "number", cell: (bucket) => (format === duration ? estimate : format)(bucket[field]) }));
  return h("details", {},
    h("summary", {}, "Show the charts as a table"),
    table({
      label: `Figures by ${unit}`,
      rows: buckets.toReversed(),
      key: (bucket) => bucket.start,
      columns: [{ title: "From", cell: (bucket) => time(bucket.start) }, ...columns],
    }));
}
