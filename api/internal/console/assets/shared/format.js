// Formats numbers. An unknown value becomes a dash.

const whole = new Intl.NumberFormat(undefined, { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat(undefined, { maximumSignificantDigits: 3 });

/** Formats a number, with decimals only below 100. */
export function number(value) {
  return value == null ? "–" : (value < 100 ? short : whole).format(value);
}

/** Returns words such as "1 delivery" or "2 deliveries". */
export function count(value, one, many = `${one}s`) {
  return `${number(value)} ${value === 1 ? one : many}`;
}

/** Formats a share from 0 to 1. It rounds down, so that 100% means all. */
export function percent(share) {
  return share == null ? "–" : `${number(Math.floor(share * 1000) / 10)}%`;
}

function scaled(value, units) {
  if (value == null) return "–";
  const [unit, size] = units.findLast(([, size]) => value >= size) ?? units[0];
  return `${number(Math.round((value / size) * 100) / 100)}\u00a0${unit}`;
}

/** Formats milliseconds. */
export function duration(ms) {
  return scaled(ms, [["ms", 1], ["s", 1000], ["min", 60_000], ["h", 3_600_000]]);
}

/** Formats a size. */
export function bytes(size) {
  return scaled(size, ["B", "KiB", "MiB", "GiB", "TiB"].map((unit, i) => [unit, 1024 ** i]));
}

/**
 * Makes a sentence of a text from the server.
 * @param {string} text
 */
export const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}${/[.?]$/.test(text) ? "" : "."}`;
