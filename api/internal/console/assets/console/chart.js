// A bar chart of hourly figures. Only the bars are SVG, so that labels keep their size.

import { h, svg } from "../shared/dom.js";
import { localTime, time } from "../shared/time.js";

/** @typedef {{field: string, name: string, tone: string, format: Function}} Series */

const hoursPerLabel = 6;
const clock = new Intl.DateTimeFormat(undefined, { hour: "numeric", minute: "2-digit" });

// Shortens "2:00 PM" to "2 PM", so that the labels fit on a phone.
const hourLabel = (start) => clock.format(new Date(start)).replace(/:00(?=\s)/, "");

// Returns a round, even number that is at least value.
function axisTop(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return Math.ceil(value / unit / 2) * 2 * unit;
}

// Draws a bucket's bars in a column that is 1 wide and 100 high.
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

/** Draws one bar for each bucket of GET /v1/stats and each Series. */
export function barChart(title, buckets, series) {
  const values = buckets.flatMap((bucket) => series.map(({ field }) => bucket[field]));
  const highest = Math.max(...values);
  if (!highest) return h("p", { class: "muted" }, "Nothing was recorded in the last 24 hours.");
  const top = axisTop(highest);
  const { format } = series[0];
  const label = `${title}, at most ${format(highest)}. A table follows the charts.`;
  return h("div", { class: "chart", role: "img", "aria-label": label },
    h("div", { class: "y-axis" }, [top, top / 2, 0].map((value) => h("span", {}, format(value)))),
    svg("svg", { viewBox: `0 0 ${buckets.length} 100`, preserveAspectRatio: "none" },
      [0, 50, 100].map((y) => svg("line", { x2: buckets.length, y1: y, y2: y })),
      buckets.map((bucket, column) => bars(bucket, column, series, top))),
    h("div", { class: "x-axis" }, buckets
      .filter((_, i) => i % hoursPerLabel === 0)
      .map(({ start }) => time(start, hourLabel))),
    h("div", { class: "legend row" },
      series.map(({ name, tone }) => h("span", { class: tone }, name))));
}
