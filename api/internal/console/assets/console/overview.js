// The last hour, day or week of an account or of the whole server.

import { barChart } from "../shared/chart.js";
import { isOfCopy, loadConditions, verdict } from "../shared/conditions.js";
import { h, patch } from "../shared/dom.js";
import { number } from "../shared/format.js";
import {
  chartTable, countingNote, deliverySeries, failedNote, latencyFigure, latencySeries, periods, total, units,
} from "../shared/traffic.js";
import { card, figures, pageHeader } from "../shared/widgets.js";
import { overviewExtras } from "./conditions.js";
import { liveList } from "./listing.js";
import { nextStepCard } from "./next-step.js";
import { busiestCustomersCard, failingEndpointsCard, loadRanking } from "./rankings.js";
import { restoreLine } from "./restore.js";
import { clusterCard, diskCard } from "./server.js";
import { api, href, serverAPI, session } from "./session.js";
import { loadSources, sourcesCard } from "./sources.js";

const dayMs = 86_400_000;

/** @type {import("../shared/chart.js").Series[]} */
const pendingSeries = [{ field: "pending", name: "Peak pending", tone: "warn", format: number }];

/** @type {(unit: string) => Record<string, import("../shared/chart.js").Series[]>} */
const charts = (unit) => ({
  [`Deliveries per ${unit}`]: deliverySeries,
  "Pending deliveries": pendingSeries,
  "Approximate latency of attempts": latencySeries,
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
    return sums.accepted + sums.attempts;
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
    card({ title }, barChart(title, stats.buckets, series, stats.bucket_seconds * 1000)));
  return [
    totals(stats, since, failedHref),
    traffic,
    countingNote(stats),
    restore && restoreLine(restore),
    failingEndpointsCard(endpoints, conditions, dayStart),
    busiestCustomersCard(customers),
    h("div", { class: "columns", "data-key": "charts" }, others),
    chartTable(stats, [...pendingSeries, ...latencySeries]),
    sourcesCard(sources),
    disk && [diskCard(disk, backups, conditions.kinds.some(isOfCopy), refresh), clusterCard(cluster)],
  ];
}

// Each list counts from the start of the first bucket, and by the same event as its figure.
function totals({ totals: sums, pending }, since, failedHref) {
  const figure = (label, value, note, query) =>
    ({ label, value: total(value), note, href: href("/deliveries", query) });
  return figures([
    figure("Accepted", sums.accepted, "new deliveries", { since }),
    figure("Delivered", sums.delivered, "got a 2xx response", { status: "delivered", updated_since: since }),
    { label: "Failed", value: total(sums.failed), note: failedNote, href: failedHref },
    figure("Pending", pending, "queued or retrying", { status: "pending" }),
    figure("Failed attempts", sums.failed_attempts, "including retries", { failed_since: since }),
    { ...latencyFigure(sums), href: href("/destinations") },
  ]);
}
