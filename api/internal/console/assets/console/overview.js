// The last 24 hours of an account or of the whole server.

import { barChart } from "../shared/chart.js";
import { h } from "../shared/dom.js";
import { duration, number } from "../shared/format.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { card, figures, notice, pageHeader } from "../shared/widgets.js";
import { nextStepCard } from "./next-step.js";
import { clusterCard, diskCard } from "./server.js";
import { api, serverAPI, session } from "./session.js";

/** @type {Record<string, import("../shared/chart.js").Series[]>} */
const charts = {
  "Deliveries per hour": [
    { field: "accepted", name: "Accepted", tone: "info", format: number },
    { field: "delivered", name: "Delivered", tone: "good", format: number },
    { field: "failed", name: "Failed", tone: "bad", format: number },
  ],
  "Pending deliveries": [{ field: "pending", name: "Peak pending", tone: "warn", format: number }],
  "Latency of attempts": [
    { field: "p50_ms", name: "Median", tone: "info", format: duration },
    { field: "p99_ms", name: "99th percentile", tone: "neutral", format: duration },
  ],
};

/** @type {import("../shared/router.js").View} */
export async function overviewView({ signal }) {
  const needsServer = session.role === "operator" && session.account;
  const load = () => Promise.all([api.get("/stats"), needsServer && serverAPI.get("/stats")]);
  const [content, nextStep] = await Promise.all([live({ signal, load, render, interval: 5000 }), nextStepCard()]);
  return [
    pageHeader("Overview", {
      description: `The last 24 hours of ${session.account?.name ?? "all accounts"}.`,
      actions: content.toggle,
    }),
    nextStep,
    content.element,
  ];
}

function render([stats, serverStats]) {
  const { disk, cluster } = serverStats || stats;
  const [traffic, ...others] = Object.entries(charts).map(([title, series]) =>
    card({ title }, barChart(title, stats.buckets, series)));
  return [
    disk?.full &&
      notice("bad", "Sends are refused, because the disk is full or the data is at its limit."),
    (stats.outages ?? []).map(({ detail, since }) =>
      notice("bad", "Deliveries have been waiting since ", time(since), `: ${detail}.`)),
    totals(stats),
    new Date(stats.counted_since) > new Date(stats.buckets[0].start) &&
      h("small", {}, "Counting began on ", time(stats.counted_since), "."),
    traffic,
    h("div", { class: "columns", "data-key": "charts" }, others),
    hourlyTable(stats.buckets),
    disk && [diskCard(disk), clusterCard(cluster)],
  ];
}

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });

// Millions do not fit in a figure's box, so their exact value appears on hover.
function total(value) {
  return value < 1e6 ? number(value) : h("span", { title: number(value) }, compact.format(value));
}

function totals({ totals: sums, pending }) {
  return figures([
    { label: "Accepted", value: total(sums.accepted), note: "new deliveries" },
    { label: "Delivered", value: total(sums.delivered), note: "got a 2xx response" },
    { label: "Failed", value: total(sums.failed), note: "became dead letters" },
    { label: "Pending", value: total(pending), note: "right now" },
    { label: "Failed attempts", value: total(sums.failed_attempts), note: "including retries" },
    {
      label: "Median latency",
      value: duration(sums.p50_ms),
      note: sums.p99_ms === null ? "no attempts" : `99% within ${duration(sums.p99_ms)}`,
    },
  ]);
}

function hourlyTable(buckets) {
  const columns = Object.values(charts).flat().map(({ field, name, format }) =>
    ({ title: name, class: "number", cell: (bucket) => format(bucket[field]) }));
  return h("details", {},
    h("summary", {}, "Show the charts as a table"),
    table({
      label: "Figures by hour",
      rows: buckets.toReversed(),
      key: (bucket) => bucket.start,
      columns: [{ title: "Hour from", cell: (bucket) => time(bucket.start) }, ...columns],
    }));
}
