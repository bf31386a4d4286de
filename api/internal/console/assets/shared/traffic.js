// The traffic of the last hour, day or week: its charts, and the card of one receiver.

import { barChart } from "./chart.js";
import { h } from "./dom.js";
import { duration, number, percent } from "./format.js";
import { live } from "./live.js";
import { table } from "./table.js";
import { time } from "./time.js";
import { button, card, figures } from "./widgets.js";

/**
 * @typedef {import("./chart.js").Series} Series
 * @typedef {import("./chart.js").Bucket} Bucket
 * @typedef {{counted_since: string, totals: Record<string, number>, bucket_seconds: number, buckets: Bucket[]}} Stats
 */

/** The periods, by the API's names. */
export const periods = new Map([["hour", "hour"], ["day", "24 hours"], ["week", "7 days"]]);

/** @type {Record<number, string>} The names of a bucket's length in seconds. */
export const units = { 60: "minute", 3600: "hour", 21_600: "6 hours" };

/** @type {Series[]} */
export const deliverySeries = [
  { field: "accepted", name: "Accepted", tone: "info", format: number },
  { field: "delivered", name: "Delivered", tone: "good", format: number },
  { field: "failed_attempts", name: "Failed attempts", tone: "bad", format: number }, // in an outage, few deliveries end
];

/** @type {Series[]} */
export const latencySeries = [
  { field: "p50_ms", name: "Median", tone: "info", format: duration },
  { field: "p99_ms", name: "99th percentile", tone: "neutral", format: duration },
];

/**
 * Formats a latency. The server knows only the middle of the class that it is in.
 * @param {number | null} ms
 */
const estimate = (ms) => (ms ? `≈\u00a0${duration(Number(ms.toPrecision(2)))}` : duration(ms));

/** @param {Stats["totals"]} totals */
export const latencyFigure = ({ p50_ms: median, p99_ms: tail }) =>
  ({ label: "Median latency", value: estimate(median), note: tail === null ? "no attempts" : `99% within ${estimate(tail)}` });

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });

/**
 * Millions do not fit in a figure's box, so their exact value appears on hover.
 * @param {number} value
 */
export function total(value) {
  return value < 1e6 ? number(value) : h("span", { title: number(value) }, compact.format(value));
}

/**
 * Says when counting began, if that was within the period.
 * @param {Stats} stats
 */
export function countingNote({ counted_since: since, buckets }) {
  return new Date(since) >= new Date(buckets[0].start) && h("small", {}, "Counting began on ", time(since), ".");
}

/**
 * The figures of charts, as a folded table.
 * @param {Stats} stats
 * @param {Series[]} others The series that follow deliverySeries.
 */
export function chartTable({ buckets, bucket_seconds: seconds, counted_since: since }, others) {
  const counted = buckets.filter((bucket) => bucket.accepted + bucket.delivered > 0 || Date.parse(bucket.start) + seconds * 1000 > Date.parse(since));
  const series = [...deliverySeries, ...others].toSpliced(2, 0, { field: "failed", name: "Failed", tone: "bad", format: number });
  const columns = series.map(({ field, name, format }) =>
    ({ title: name, class: "number", cell: (/** @type {Bucket} */ bucket) => (format === duration ? estimate : format)(bucket[field]) }));
  return h("details", {},
    h("summary", {}, "Show the charts as a table"),
    table({
      label: `Figures by ${units[seconds]}`,
      rows: counted.toReversed(),
      key: (bucket) => bucket.start,
      columns: [{ title: "From", cell: (bucket) => time(bucket.start) }, ...columns],
    }));
}

/** What the figure of failed deliveries counts. */
export const failedNote = "rejected or given up, and not replayed";

/** @param {Stats} stats */
function receiverFigures(stats) {
  const { totals, buckets, bucket_seconds: seconds } = stats;
  if (totals.attempts + totals.accepted + totals.failed === 0) return h("p", { class: "muted" }, "No deliveries were counted.");
  return [
    figures([
      { label: "Succeeded", value: percent(totals.success_rate), note: `of the attempts; ${number(totals.failed_attempts)} failed` },
      { label: "Delivered", value: total(totals.delivered), note: `${number(totals.accepted)} accepted` },
      { label: "Failed", value: total(totals.failed), note: failedNote },
      latencyFigure(totals),
    ]),
    barChart(`Deliveries per ${units[seconds]}`, buckets, deliverySeries, seconds * 1000),
    chartTable(stats, latencySeries),
  ];
}

/**
 * The traffic of a destination, an endpoint or an application, with a choice of the period. If it
 * cannot be loaded, the rest of the page is still shown.
 * @param {AbortSignal} signal Ends the updates.
 * @param {(period: string) => Promise<Stats | undefined>} load Returns nothing if there are no statistics.
 */
export async function trafficCard(signal, load) {
  let period = "week";
  /** @type {(stats: Stats | undefined, refresh: () => Promise<void>) => unknown} */
  function render(stats, refresh) {
    /** @param {string} name */
    function choose(name) {
      period = name;
      return refresh();
    }
    const choices = [...periods].map(([name, label]) =>
      button(`Last ${label}`, () => choose(name), { class: name === period ? "small primary" : "small", "aria-pressed": String(name === period) }));
    return stats && card({ title: "Traffic", description: countingNote(stats), actions: choices }, receiverFigures(stats));
  }
  return live({ signal, load: () => load(period), render, interval: 10_000 })
    .then(({ element }) => element, (error) => h("p", { class: "muted" }, `The traffic cannot be shown. ${error.message}`));
}
