// Writes the locale tables of scripts by observing Node's Intl, whose data is Unicode's CLDR.
//
// Usage: node tables.js FOLDER. A table is a gzipped file of sorted lines, each a key, a tab and a
// value. It has only the differences from its parent: de-CH from de, and de from en.
// internal/script/worker/globals/locales.js reads the keys.

import { readFileSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";

const LOCALES = `en en-US en-AU en-CA en-GB en-IE en-IN en-NZ da da-DK de de-AT de-CH de-DE es es-ES es-MX fi fi-FI
  fr fr-BE fr-CA fr-CH fr-FR it it-IT ja ja-JP ko ko-KR nb nb-NO nl nl-BE nl-NL pl pl-PL pt pt-BR pt-PT sv sv-SE zh zh-CN`.split(/\s+/);

const ZONE_STYLES = ["short", "long", "shortOffset", "longOffset"];

/** @typedef {Map<string, string>} Table */

/** @type {Map<string, number>} The values that all locales share, by number. They are stored in en. */
const shared = new Map();

/** @param {unknown} value */
function share(value) {
  const text = JSON.stringify(value);
  return shared.get(text) ?? shared.set(text, shared.size).size - 1;
}

/**
 * Returns every combination of the options' values.
 * @param {Record<string, (string | undefined)[]>} choices
 * @returns {Record<string, any>[]}
 */
const combine = (choices) => Object.entries(choices).reduce((all, [name, values]) => all.flatMap((o) => values.map((v) => ({ ...o, [name]: v }))), [{}]);

/** @param {(string | undefined)[]} widths */
const keyOf = (...widths) => widths.map((w) => ({ narrow: "a", shortOffset: "o", longOffset: "O" })[w ?? ""] ?? w?.[0] ?? "-").join("");

// One day of each month, with every weekday. Its numbers have one digit, which reveals padding.
const DAYS = Array.from({ length: 12 }, (_, month) => new Date(Date.UTC(2027, month, 1, month % 2 ? 13 : 1, 2, 3)));

/**
 * Returns a format as text with fields: {d} and {dd} for a number, {M7} for the shared names 7.
 * @param {string} locale
 * @param {Intl.DateTimeFormatOptions} options
 */
function patternOf(locale, options) {
  const format = new Intl.DateTimeFormat(locale, { ...options, timeZone: "UTC" });
  /** @type {(i: number, days: Date[]) => number} */
  const names = (i, days) => share(days.map((day) => format.formatToParts(day)[i].value));
  return format.formatToParts(DAYS[0]).map(({ type, value }, i) => {
    if (type === "literal") return value;
    if (type === "month") return `{M${names(i, DAYS)}}`;
    if (type === "dayPeriod") return `{a${names(i, DAYS.slice(0, 2))}}`;
    if (type === "weekday") return `{E${names(i, [0, 1, 2, 3, 4, 5, 6].map((n) => DAYS.find((day) => day.getUTCDay() === n) ?? DAYS[0]))}}`;
    if (type === "timeZoneName") return value === "UTC" ? "{z}" : "{zz}";
    return `{${type[0].repeat(value.length === 2 ? 2 : 1)}}`;
  }).join("");
}

/** @type {(table: Table, locale: string) => void} */
function addDates(table, locale) {
  const digits = [undefined, "numeric", "2-digit"], words = [undefined, "narrow", "short", "long"];
  const styles = [undefined, "short", "medium", "long", "full"], hourCycle = [undefined, "h11", "h12", "h23", "h24"];
  table.set("cycle", String(new Intl.DateTimeFormat(locale, { hour: "numeric" }).resolvedOptions().hourCycle));
  table.set("fraction", new Intl.DateTimeFormat(locale, { second: "numeric", fractionalSecondDigits: 1 }).formatToParts(0)[1].value);
  for (const o of combine({ dateStyle: styles, timeStyle: styles, hourCycle })) {
    if (!o.timeStyle === !o.hourCycle) table.set(`S${keyOf(o.dateStyle, o.timeStyle)}${o.hourCycle ?? ""}`, patternOf(locale, o));
  }
  const clock = /** @type {const} */ ({ hour: "numeric", minute: "numeric" }), time = patternOf(locale, clock);
  for (const o of combine({ weekday: words, year: digits, month: [...digits, ...words.slice(1)], day: digits }).slice(1)) {
    const key = keyOf(o.weekday, o.year, o.month, o.day), both = patternOf(locale, { ...o, ...clock });
    table.set(`D${key}`, patternOf(locale, o));
    if (both.includes(time)) table.set(`B${key}`, both.replace(time, "{T}"));
  }
  for (const o of combine({ weekday: words, hour: digits, minute: digits, second: digits, timeZoneName: [undefined, ...ZONE_STYLES], hourCycle })) {
    const isUsual = o.hour ? o.hourCycle && (o.minute || !o.second) : !o.hourCycle && !o.weekday && !o.timeZoneName && (o.minute || o.second);
    if (isUsual) table.set(`T${keyOf(o.weekday, o.hour, o.minute, o.second, o.timeZoneName)}${o.hourCycle ?? ""}`, patternOf(locale, o));
  }
  for (const style of ZONE_STYLES) table.set(`T----${keyOf(style)}`, "{z}");
}

/** @type {(locale: string, timeZone: string, timeZoneName: any) => (time: number) => string} */
function zoneNamer(locale, timeZone, timeZoneName) {
  const format = new Intl.DateTimeFormat(locale, { timeZone, timeZoneName });
  return (time) => format.formatToParts(time).find((part) => part.type === "timeZoneName")?.value ?? "";
}

/**
 * Groups the zones that have the same names. A zone's entry is its group, and the year since which it has those names.
 * @returns {{entries: Table, groups: {zone: string, times: Map<number, number>}[]}} times has an instant for each offset in minutes
 */
function groupZones() {
  const entries = new Map(), groups = [], signatures = /** @type {string[]} */ ([]);
  for (const [, zone] of readFileSync("/usr/share/zoneinfo/tzdata.zi", "utf8").matchAll(/^(?:Z|L \S+) (?!Factory)(\S+)/gm)) {
    const name = zoneNamer("en", zone, "long"), offset = zoneNamer("en", zone, "longOffset");
    /** @param {number} time */
    const minutes = (time) => ((m) => (m ? Number(`${m[1]}1`) * (Number(m[2]) * 60 + Number(m[3])) : 0))(/([+-])(\d+):(\d+)/.exec(offset(time)));
    const times = new Map([2020, 2027].flatMap((year) => [Date.UTC(year, 0, 15), Date.UTC(year, 6, 15)]).map((time) => [minutes(time), time]));
    let since = 1971;
    for (let month = 0; month < 57 * 12; month += 3) {
      const time = Date.UTC(1970, month, 15), present = times.get(minutes(time));
      if (present && name(present) !== name(time)) since = new Date(time).getUTCFullYear() + (month % 12 === 9 ? 2 : 1);
    }
    const signature = [...times].map(([key, time]) => key + name(time)).sort().join();
    if (!signatures.includes(signature)) groups[signatures.push(signature) - 1] = { zone, times };
    entries.set(`zone ${zone}`, `${signatures.indexOf(signature)} ${since}`);
  }
  return { entries, groups };
}

const zones = groupZones();

/** @type {(table: Table, locale: string) => void} */
function addZones(table, locale) {
  zones.groups.forEach(({ zone, times }, group) => {
    for (const style of ZONE_STYLES) {
      const name = zoneNamer(locale, zone, style);
      for (const [minutes, time] of times) table.set(`${style} ${minutes}${style.endsWith("Offset") ? "" : ` ${group}`}`, name(time));
    }
  });
}

/**
 * Returns the number of a shared Shape, which locales.js describes, and the currency's symbol.
 * @param {string} locale
 * @param {Intl.NumberFormatOptions} options
 */
function shapeOf(locale, options) {
  const [plain, signed] = /** @type {const} */ (["auto", "always"]).map((signDisplay) => new Intl.NumberFormat(locale, { ...options, signDisplay, minimumFractionDigits: 1 }));
  const scale = options.style === "percent" ? 100 : 1, parts = plain.formatToParts(123456789 / scale);
  /** @type {(type: string, among?: Intl.NumberFormatPart[]) => string | undefined} */
  const find = (type, among = parts) => among.find((part) => part.type === type)?.value;
  /** @param {Intl.NumberFormatPart[]} all */
  const frame = (all) => all.filter(({ type }) => type !== "decimal" && type !== "fraction").map(({ type, value }) => (type === "integer" || type === "currency" ? { type } : { type, value }));
  const shape = share({
    group: find("group"), decimal: find("decimal"), nan: find("nan", plain.formatToParts(NaN)),
    groupDigits: parts.filter((part) => part.type === "integer").at(-2)?.value.length,
    minDigits: find("group", plain.formatToParts(1234 / scale)) ? 4 : 5,
    unsigned: frame(plain.formatToParts(1)), minusSign: frame(plain.formatToParts(-1)), plusSign: frame(signed.formatToParts(1)),
  });
  const symbol = find("currency");
  return symbol === options.currency ? String(shape) : `${shape}\t${symbol}`;
}

const LETTERS = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"], currencyNames = new Intl.DisplayNames("en", { type: "currency", fallback: "none" });
const CURRENCIES = combine({ a: LETTERS, b: LETTERS, c: LETTERS }).map(({ a, b, c }) => a + b + c).filter((code) => code === "XXX" || currencyNames.of(code));

/** @type {(table: Table, locale: string) => void} */
function addNumbers(table, locale) {
  table.set("decimal", shapeOf(locale, {})).set("percent", shapeOf(locale, { style: "percent" }));
  for (const o of combine({ currencyDisplay: ["symbol", "narrowSymbol", "code"], currencySign: ["standard", "accounting"] })) {
    const key = `C${o.currencyDisplay[0]}${o.currencySign[0]}`, other = shapeOf(locale, { ...o, style: "currency", currency: "ZZZ" });
    table.set(key, other);
    for (const currency of CURRENCIES) {
      const own = shapeOf(locale, { ...o, style: "currency", currency });
      if (own !== other) table.set(key + currency, own);
    }
  }
}

/**
 * Returns the characters in a locale's order, as collate.go reads it. It is empty if the order
 * depends on more than single characters.
 * @param {string} locale
 */
function orderOf(locale) {
  if (/^(da|nb|fr-CA)/.test(locale)) return "";
  const ranges = [[9, 13], [0x20, 0x24f], [0x370, 0x4ff], [0x1e00, 0x1eff], [0x2010, 0x2027], [0x20a0, 0x20bf], [0x3000, 0x3002], [0x3041, 0x3096], [0x30a1, 0x30fb], [0xac00, 0xd7a3]];
  if (!locale.startsWith("ja")) ranges.push([0x30fc, 0x30fc]); // which there repeats the vowel before it
  if (/^(ja|zh)/.test(locale)) ranges.push([0x4e00, 0x9fff]);
  const [base, accent, variant] = /** @type {const} */ (["base", "accent", "variant"]).map((sensitivity) => new Intl.Collator(locale, { sensitivity }).compare);
  const all = ranges.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, i) => String.fromCharCode(first + i)));
  /** @type {{char: string, tail: string}[][]} The characters of each base letter. With the tail s, ß is among those of s. */
  const letters = [];
  for (const char of all.filter((c) => base(c, "") && c === c.normalize() && !/[·\p{Cn}]/u.test(c)).sort(variant)) {
    const last = letters.at(-1) ?? [], head = last[0]?.char ?? "";
    if (!head || (char > "\u3100" ? base(char, head) : base(char, `${head}\uffff`) > 0)) letters.push([{ char, tail: "" }]);
    else {
      const tail = ("ßẞæÆœŒþÞ…".includes(char) ? ["", "e", "s", "h", ".."] : [""]).find((t) => !base(char, head + t));
      if (tail !== undefined) last.push({ char, tail });
    }
  }
  let order = "";
  for (const chars of letters) {
    /** @type {(by: typeof base, a: typeof chars[0], b: typeof chars[0]) => number} */
    const compare = (by, a, b) => by(a.char + b.tail, b.char + a.tail);
    chars.sort((a, b) => compare(variant, a, b)).forEach((c, i) => {
      const step = !i ? "<" : compare(accent, chars[i - 1], c) ? ";" : compare(variant, chars[i - 1], c) ? "," : "=";
      order += step + c.char + c.tail.replace(/./g, "+$&");
    });
  }
  /** @type {string[]} */
  const pairs = [];
  for (const [pair] of order.matchAll(/../gs)) {
    const last = pairs.at(-1) ?? "", isRun = pair[0] === "<" && /^[<-]/.test(last) && pair.charCodeAt(1) === last.charCodeAt(1) + 1;
    if (isRun && last[0] === "-") pairs.pop();
    pairs.push(isRun ? `-${pair[1]}` : pair);
  }
  return JSON.stringify(pairs.join(""));
}

/** @type {Map<string, Table>} */
const tables = new Map();
for (const locale of LOCALES) {
  const table = new Map([["order", orderOf(locale)]]);
  for (const add of [addDates, addZones, addNumbers]) add(table, locale);
  tables.set(locale, table);
}
for (const [locale, table] of tables) {
  const parent = (locale !== "en" && tables.get(locale.includes("-") ? locale.split("-")[0] : "en")) || new Map();
  const lines = [...new Set([...table.keys(), ...parent.keys()])].filter((key) => table.get(key) !== parent.get(key)).map((key) => `${key}\t${table.get(key) ?? ""}`);
  if (locale === "en") {
    for (const [text, number] of shared) lines.push(`${number}\t${text}`);
    for (const entry of zones.entries) lines.push(entry.join("\t"));
    for (const currency of CURRENCIES) lines.push(`${currency}\t${new Intl.NumberFormat("en", { style: "currency", currency }).resolvedOptions().maximumFractionDigits}`);
  }
  writeFileSync(`${process.argv[2]}/${locale}.gz`, gzipSync(lines.sort().join("\n"), { level: 9 }));
}
