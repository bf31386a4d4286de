// Shows times in the viewer's zone, with UTC on hover.

import { h, patch } from "./dom.js";

const fields = {
  month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit",
};
const thisYear = new Intl.DateTimeFormat(undefined, fields);
const otherYear = new Intl.DateTimeFormat(undefined, { ...fields, year: "numeric" });
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const dayAndClock = new Intl.DateTimeFormat(undefined, { ...fields, hour: "numeric", second: undefined });
const relative = new Intl.RelativeTimeFormat("en");
const units = [["day", 86400], ["hour", 3600], ["minute", 60], ["second", 1]];

/** Formats a time in the viewer's zone. */
export function localTime(value) {
  const date = new Date(value);
  return (date.getFullYear() === new Date().getFullYear() ? thisYear : otherYear).format(date);
}

/** Returns a <time> element, or null without a value. */
export function time(value, format = localTime) {
  if (!value) return null;
  const iso = new Date(value).toISOString();
  const title = iso.replace("T", " ").replace(/(\.000)?Z/, " UTC");
  return h("time", { datetime: iso, title }, format(value));
}

/** Returns words such as "in 5 minutes" or "2 hours ago". */
export function fromNow(value) {
  const seconds = (new Date(value) - Date.now()) / 1000;
  if (Math.abs(seconds) < 1) return "now";
  const [unit, size] = units.find(([, size]) => Math.abs(seconds) >= 2 * size) ?? units.at(-1);
  return relative.format(Math.round(seconds / size), unit);
}

/** Formats a time to the minute, and with its date unless that is today. */
export function shortTime(value) {
  const date = new Date(value);
  return (date.toDateString() === new Date().toDateString() ? clock : dayAndClock).format(date);
}

function timeLeft(value) {
  const seconds = Math.ceil((new Date(value) - Date.now()) / 1000);
  if (seconds <= 0) return "is due";
  if (seconds < 120) return `in ${seconds} s`;
  return seconds < 7200 ? `in ${Math.round(seconds / 60)} min` : `in ${Math.round(seconds / 3600)} h`;
}

/** Returns a <time> element that counts down, from words such as "in 12 s" to "is due". */
export function countdown(value) {
  const element = time(value, timeLeft);
  element.className = "countdown";
  return element;
}

setInterval(() => {
  for (const element of document.querySelectorAll("time.countdown")) patch(element, timeLeft(element.dateTime));
}, 1000);
