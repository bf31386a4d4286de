// A bar chart of figures over time. Only the bars are SVG, so that labels keep their size.

import { h, svg } from "./dom.js";
import { localTime, time } from "./time.js";

/**
 * @typedef {{field: string, name: string, tone: string, format: (value: number) => string}} Series
 * @typedef {Record<string, any>} Bucket A period's `start`, and a number for each Series.
 */

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const minColumns = 6; // fewer would make the bars very wide
const maxLabels = 4; // as many as fit on a phone
const clock = new Intl.DateTimeFormat(undefined, { hour: "numeric", minute: "2-digit" });
const weekday = new Intl.DateTimeFormat(undefined, { weekday: "short" });

/** @param {string} start */
const dayLabel = (start) => weekday.format(new Date(start));

/**
 * Shortens "2:00 PM" to "2 PM", so that the labels fit on a phone.
 * @param {string} start
 */
const hourLabel = (start) => clock.format(new Date(start)).replace(/:00(?=\s)/, "");

/**
 * Labels the first bucket of each day if there are several days, and otherwise a few equal parts.
 * @param {Bucket[]} buckets
 */
function axisLabels(buckets) {
  const starts = buckets.map(({ start }) => start);
  if (Date.parse(starts[starts.length - 1]) - Date.parse(starts[0]) > dayMs) {
    const isFirstWide = starts.length <= minColumns; // otherwise its label could touch the next
    return starts.map((start, i) => ((i > 0 ? dayLabel(start) !== dayLabel(starts[i - 1]) : isFirstWide) ? time(start, dayLabel) : h("span")));
  }
  const step = Math.ceil(starts.length / maxLabels);
  return starts.map((start, i) => (i % step === 0 && i + step <= starts.length ? time(start, hourLabel) : h("span")));
}

/**
 * Returns the buckets from the first one with data on. If those are few, empty earlier ones precede them.
 * @param {Bucket[]} buckets
 * @param {Series[]} series
 * @param {number} lengthMs Of a bucket.
 */
function fromFirstData(buckets, series, lengthMs) {
  const first = buckets.findIndex((bucket) => series.some(({ field }) => bucket[field] > 0));
  const shown = buckets.slice(Math.max(first, 0));
  while (shown.length < minColumns) {
    shown.unshift({ start: new Date(Date.parse(shown[0].start) - lengthMs).toISOString() });
  }
  return shown;
}

/**
 * Returns a round, even number that is at least value.
 * @param {number} value
 */
function axisTop(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return Math.ceil(value / unit / 2) * 2 * unit;
}

/**
 * Draws a bucket's bars in a column that is 1 wide and 100 high.
 * @param {Bucket} bucket
 * @param {number} column
 * @param {Series[]} series
 * @param {number} top
 */
function bars(bucket, column, series, top) {
  const width = 0.8 / series.length;
  const values = series.map(({ field, name, format }) => `${name}: ${format(bucket[field])}`);
  return svg("g", {},
    svg("title", {}, [localTime(bucket.start), ...values].join("\n")),
    svg("rect", { class: "column", x: column, width: 1, height: 100 }),
    series.map(({ field, tone }, i) => {
      const height = bucket[field] ? Math.max(1, (100 * bucket[field]) / top) : 0;
      const x = column + 0.1 + i * width;
      return svg("rect", { class: tone, x, y: 100 - height, width: width * 0.9, height });
    }));
}

/** @type {(buckets: Bucket[], series: Series[]) => number} */
const highestValue = (buckets, series) =>
  Math.max(...buckets.flatMap((bucket) => series.map(({ field }) => bucket[field])));

/** @type {(buckets: Bucket[], series: Series[], top: number, lines: number[]) => Element} */
const plot = (buckets, series, top, lines) =>
  svg("svg", { viewBox: `0 0 ${buckets.length} 100`, preserveAspectRatio: "none" },
    lines.map((y) => svg("line", { x2: buckets.length, y1: y, y2: y })),
    buckets.map((bucket, column) => bars(bucket, column, series, top)));

/**
 * Draws the bars of hours alone, small enough for a row of a table.
 * @param {string} label Says in words what they show.
 * @param {Bucket[]} buckets
 * @param {Series[]} series
 */
export function smallChart(label, buckets, series) {
  return h("div", { class: "chart bare", role: "img", "aria-label": label },
    plot(fromFirstData(buckets, series, hourMs), series, highestValue(buckets, series), [100]));
}

/**
 * Draws one bar for each bucket and Series, from the first data on. The caller adds a table of the figures.
 * @param {string} title
 * @param {Bucket[]} buckets
 * @param {Series[]} series
 * @param {number} lengthMs Of a bucket.
 */
export function barChart(title, buckets, series, lengthMs) {
  const highest = highestValue(buckets, series);
  if (!highest) return h("p", { class: "muted" }, "Nothing was recorded in this period.");
  const top = axisTop(highest);
  const shown = fromFirstData(buckets, series, lengthMs);
  const { format } = series[0];
  const label = `${title}, at most ${format(highest)}. The figures follow as a table.`;
  return h("div", { class: "chart", role: "img", "aria-label": label },
    h("div", { class: "y-axis" }, [top, top / 2, 0].map((value) => h("span", {}, format(value)))),
    plot(shown, series, top, [0, 50, 100]),
    h("div", { class: "x-axis" }, axisLabels(shown)),
    h("div", { class: "legend row" },
      series.map(({ name, tone }) => h("span", { class: tone }, name))));
}
