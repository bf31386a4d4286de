// Fields for a time or a range of times, in the viewer's zone.
//
// A range is the pair `since` and `until`, in forms and in URLs. Each is a time in ISO format or a
// date. `since` can also name a period such as "yesterday", so that a link stays relative.

import { h, uniqueID } from "./dom.js";
import { select } from "./form.js";

/** @typedef {{since?: string, until?: string}} Range */

const hourMs = 3_600_000;
const exact = "exact";

/**
 * Returns the start of the day that is some days after a time. Not every day has 24 hours.
 * @param {Date} date
 * @param {number} days
 */
const midnight = (date, days) => new Date(date.getFullYear(), date.getMonth(), date.getDate() + days);

/** @type {(hours: number) => (now: Date) => Date[]} */
const last = (hours) => (now) => [new Date(now.getTime() - hours * hourMs)];

/** @type {Map<string, {label: string, days: number, bounds: (now: Date) => Date[]}>} */
const periods = new Map([
  ["1h", { label: "Last hour", days: 1, bounds: last(1) }],
  ["24h", { label: "Last 24 hours", days: 1, bounds: last(24) }],
  ["today", { label: "Today", days: 1, bounds: (now) => [midnight(now, 0)] }],
  ["yesterday", { label: "Yesterday", days: 2, bounds: (now) => [midnight(now, -1), midnight(now, 0)] }],
  ["7d", { label: "Last 7 days", days: 7, bounds: last(7 * 24) }],
  ["14d", { label: "Last 14 days", days: 14, bounds: last(14 * 24) }],
  ["30d", { label: "Last 30 days", days: 30, bounds: last(30 * 24) }],
]);

/**
 * Converts a date or time to UTC. Other text is returned as it is, for the server to refuse.
 * @param {string} text
 * @param {boolean} isEnd Whether a date stands for the end of its day.
 */
function toUTC(text, isEnd) {
  const isDate = /^\d{4}-\d\d-\d\d$/.test(text);
  const date = new Date(isDate ? `${text}T00:00` : text);
  if (!/^\d{4}-/.test(text) || Number.isNaN(date.getTime())) return text;
  return (isDate && isEnd ? midnight(date, 1) : date).toISOString();
}

/**
 * Returns the times in UTC that a range means at present. An open end is left out.
 * @param {Range} range A URL's query, or a form's values.
 * @returns {Range}
 */
export function readRange({ since = "", until = "" }) {
  const [start, end] = periods.get(since)?.bounds(new Date()).map((date) => date.toISOString())
    ?? [toUTC(since, false), toUTC(until, true)];
  return { ...(start && { since: start }), ...(end && { until: end }) };
}

/**
 * Returns the values of a date field and a time field. Midnight needs no time.
 * @param {string} utc
 * @param {boolean} isEnd
 */
function toLocal(utc, isEnd) {
  let date = new Date(/^\d{4}-/.test(utc) ? utc : NaN);
  if (Number.isNaN(date.getTime())) return ["", ""];
  const isMidnight = date.getTime() === midnight(date, 0).getTime();
  if (isMidnight && isEnd) date = midnight(date, -1);
  const text = new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString();
  return [text.slice(0, 10), isMidnight ? "" : text.slice(11, 19).replace(/:00$/, "")];
}

/** @param {Record<string, unknown>} attributes */
const control = (attributes) => /** @type {HTMLInputElement} */ (h("input", attributes));

/**
 * A date with an optional time. The form gets it in UTC, or "".
 * @param {string} label
 * @param {{name: string, value?: string, isEnd?: boolean, required?: boolean}} options
 *   With isEnd, a date alone includes its day.
 */
export function timeField(label, { name, value = "", isEnd = false, required = false }) {
  const utc = toUTC(value, isEnd);
  const [day, clock] = toLocal(utc, isEnd);
  const date = control({ type: "date", id: uniqueID(), value: day, max: "9998-12-31", required });
  const time = control({ type: "time", value: clock, step: "any", "aria-label": `${label}, time (optional)` });
  const result = control({ type: "hidden", name, value: day && utc });
  function oninput() {
    date.required = required || time.value !== "";
    result.value = date.value && toUTC(time.value ? `${date.value}T${time.value}` : date.value, isEnd);
  }
  return h("div", { class: "field time-field", oninput },
    h("label", { for: date.id }, label), h("div", {}, date, time, result));
}

/**
 * A choice of a period, or of exact times. The form gets a Range.
 * @param {string} label
 * @param {Range} range The initial value.
 * @param {{required?: boolean, maxDays?: number}} [options] With required, the range has a start.
 *   maxDays leaves out longer periods.
 */
export function rangeField(label, { since = "", until = "" }, { required = false, maxDays = Infinity } = {}) {
  const isPeriod = periods.has(since);
  const initial = isPeriod ? since : (since || until) && exact;
  const options = [
    ...(required ? [] : [["", "Any"]]),
    ...[...periods].filter(([, { days }]) => days <= maxDays).map(([name, period]) => [name, period.label]),
    [exact, "Between dates"],
  ];
  const period = control({ type: "hidden", name: "since" });
  const from = timeField("From", { name: "since", value: isPeriod ? "" : since, required });
  const to = timeField("Until", { name: "until", value: isPeriod ? "" : until, isEnd: true });
  const [[fromDate, , start], [toDate, , end]] = [from, to].map((field) => [...field.querySelectorAll("input")]);

  /** @param {string} choice */
  function choose(choice) {
    period.value = choice;
    period.disabled = choice === exact;
    for (const field of [from, to]) {
      field.hidden = choice !== exact;
      for (const input of field.querySelectorAll("input")) input.disabled = field.hidden;
    }
  }
  function checkOrder() {
    const reversed = fromDate.value && toDate.value && end.value <= start.value;
    toDate.setCustomValidity(reversed ? "Choose an end that is after the start." : "");
  }

  choose(initial);
  /** @param {{target: HTMLSelectElement}} event */
  const oninput = ({ target }) => choose(target.value);
  return h("div", { class: "range", oninput: checkOrder },
    select(label, { value: initial, options, oninput }), period, from, to);
}
