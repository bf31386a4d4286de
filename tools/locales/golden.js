// Prints expressions with their results in Node, for the test of internal/script/worker/globals.
//
// Usage: TZ=UTC node golden.js FOLDER [N]. FOLDER has the tables. Each line is a JSON array of an
// expression, its result, and whether a script may get a warning instead. N multiplies the random cases.

import { readdirSync } from "node:fs";

const locales = readdirSync(process.argv[2]).filter((name) => name.endsWith(".gz")).map((name) => name.slice(0, -3));
const times = Number(process.argv[3] ?? 1), q = JSON.stringify;

/** @type {(expression: string, mayWarn?: boolean) => void} */
function print(expression, mayWarn = false) {
  let result;
  try {
    result = q((0, eval)(expression));
  } catch (/** @type {any} */ error) {
    result = `${error.name} ${error.code ?? ""}`;
  }
  console.log(q([expression, result ?? "undefined", mayWarn]));
}

let seed = 1;
/** @param {number} n */
const random = (n) => Math.floor(((seed = (seed * 48271) % 2147483647) / 2147483647) * n);
/** @type {<T>(values: T[]) => T} */
const pick = (values) => values[random(values.length)];
/** @type {(choices: Record<string, unknown[]>, oneIn?: number) => Record<string, any>} */
const some = (choices, oneIn = 2) => Object.fromEntries(Object.entries(choices).filter(() => !random(oneIn)).map(([name, values]) => [name, pick(values)]));
/** @type {(pieces: string[], max: number) => string} */
const textOf = (pieces, max) => Array.from({ length: random(max + 1) }, () => pick(pieces)).join("");

const DIGITS = ["numeric", "2-digit"], WORDS = ["narrow", "short", "long"], STYLES = ["short", "medium", "long", "full"];
const ZONES = `UTC America/New_York America/Los_Angeles America/Sao_Paulo America/St_Johns America/Phoenix America/Mexico_City US/Central Europe/London Europe/Dublin
  Europe/Berlin Europe/Lisbon Europe/Istanbul Europe/Kyiv Asia/Kolkata Asia/Tokyo Asia/Shanghai Asia/Seoul Asia/Dubai Australia/Sydney Australia/Adelaide Pacific/Auckland Africa/Lagos`.split(/\s+/);
const CURRENCIES = "USD EUR GBP JPY CHF CAD AUD INR BRL SEK PLN CNY KRW MXN HUF IDR KWD DKK NOK BTC eur".split(" ");
const NAMES = "B a A b z Z ä Ä å ö ñ n o Ł ł ó é e E ß ss æ ø _x -x x10 x9 X2 10 9 Öl Ol co-op coop résumé resume Яблоко ёж ель さくら サクラ あい 나 가".split(" ");

for (const locale of locales) {
  const l = q(locale), day = "new Date('2027-02-01T15:04:05Z')";
  print(`['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'].map((f) => ${day}[f](${l}))`);
  print(`${q(STYLES)}.map((s) => new Intl.DateTimeFormat(${l}, {dateStyle: s, timeStyle: s, timeZone: 'Europe/Berlin'}).format(${day}))`);
  print(`[{}, {style: 'percent'}, {style: 'currency', currency: 'EUR'}, {style: 'currency', currency: 'USD'}].flatMap((o) => [1234.5, -12345678.9].map((n) => n.toLocaleString(${l}, o)))`);
  print(`${q(NAMES)}.sort((a, b) => a.localeCompare(b, ${l})).join(' ')`, /^(da|nb|fr-CA)/.test(locale));
  for (let i = 0; i < 4 * times; i++) {
    const date = pick([{}, some({ weekday: WORDS, year: DIGITS, month: [...DIGITS, ...WORDS], day: DIGITS }), { ...some({ weekday: WORDS }), year: "numeric", month: pick([...DIGITS, ...WORDS]), day: pick(DIGITS) }]);
    const time = pick([{}, { hour: pick(DIGITS), minute: pick(DIGITS), ...some({ second: DIGITS, timeZoneName: ["short", "long", "shortOffset", "longOffset"] }) },
      some({ hour: DIGITS, minute: DIGITS, second: DIGITS, fractionalSecondDigits: [1, 3], timeZoneName: ["short", "long"] })]);
    const options = { ...(random(4) ? { ...date, ...time } : some({ dateStyle: STYLES, timeStyle: STYLES })), ...some({ timeZone: ZONES }), ...some({ hourCycle: ["h11", "h12", "h23", "h24"] }, 3) };
    // Node 26 departs from the standard: if it adds the hour itself, it takes only the 12 or 24 hours from hourCycle.
    if (!options.hour && !options.timeStyle && ![locale.startsWith("ja") ? "h11" : "h12", "h23"].includes(options.hourCycle)) delete options.hourCycle;
    const at = `new Date(${Date.UTC(2020, 0) + random(6 * 365 * 86400) * 1000 + random(1000)})`;
    const isUsual = !options.fractionalSecondDigits && (options.hour ? options.minute : !options.minute && !options.second && !options.timeZoneName);
    print(random(8) ? `${at}.${pick(["toLocaleString", "toLocaleDateString", "toLocaleTimeString"])}(${l}, ${q(options)})` : `new Intl.DateTimeFormat(${l}, ${q(options)}).formatToParts(${at})`, !isUsual);
  }
  for (let i = 0; i < 3 * times; i++) {
    /** @type {Record<string, unknown>} */
    const options = {
      ...pick([{}, { style: "percent" }, { style: "currency", currency: pick(CURRENCIES) }, { style: "currency", currency: pick(Intl.supportedValuesOf("currency")) }]),
      ...some({ currencyDisplay: ["narrowSymbol", "code"], currencySign: ["accounting"], minimumFractionDigits: [0, 1, 2], maximumFractionDigits: [0, 2, 4], useGrouping: [true, false, "min2"] }, 4),
      ...some({ signDisplay: ["always", "never", "exceptZero", "negative"], maximumSignificantDigits: [2, 5], minimumIntegerDigits: [2, 5], roundingMode: ["floor", "halfEven"], notation: ["compact", "scientific"] }, 10),
    };
    const value = pick(["0", "-0", "1.005", "2.5", "-1234.5", "1000", "12345.678", "999999.999", "-0.001", "1e21", "12345678901234567890n", "'1234.50'", "''", "null", "NaN", "-Infinity"]);
    print(`new Intl.NumberFormat(${l}, ${q(options)}).${random(8) ? "format" : "formatToParts"}(${value})`, Boolean(options.notation || (options.currency && /NaN|Inf/.test(value))));
  }
  for (let i = 0; i < times; i++) {
    const options = some({ numeric: [true], sensitivity: ["base", "accent", "case", "variant"], caseFirst: ["upper", "lower"], ignorePunctuation: [true] }, 3);
    const pieces = [...pick(["aAäÄáeEéæÆ", "sSśßtTþh", "oOöøØœóe", "nNñlLłzZżź", "0019aA -.", "_-,.…'$€+a", "vVwWüyYdđð", "иИйеЕёαΑά", "かカがガあぁアー", "中文张王李山田あa", "가각나김a"]), "e\u0301"];
    const near = pick([0x21, 0xa0, 0x100, 0x180, 0x200, 0x370, 0x400, 0x1e00, 0x1e80, 0x2010, 0x3041, 0x30a1, 0x4e00 + random(20000)]);
    const chars = Array.from({ length: 2 }, () => String.fromCharCode(near + random(128)));
    print(`((all, c) => all.map((a) => all.map((b) => c(a, b) + 1).join('')))(${q([chars[0], chars[0].toUpperCase(), chars[1], chars[0].normalize("NFD")[0]])}, new Intl.Collator(${l}, ${q(options)}).compare)`, true);
    print(`((c) => ${q(Array.from({ length: 8 }, () => textOf(pieces, 3)))}.map((a, _, all) => all.map((b) => c(a, b) + 1).join('')))(new Intl.Collator(${l}, ${q(options)}).compare)`, pieces[0] > "\u3000" || /^(da|nb|fr-CA)/.test(locale));
  }
}

const URL_PIECES = [..."//\\:@?#.a A1%'\"^|{é😀\t", "..", "%2e", "%41", "//", "http:", "https://", "x:", "example.com", "bücher.de", ":443", ":8080", "[::1]", "0x7f.1", "a=b&c"];
for (let i = 0; i < 100 * times; i++) {
  const start = pick(["https://example.com/", "https://u:p@example.com:8443/a/b?c=d#e", "http://", "app://host/a", "mailto:a", ""]), text = textOf(URL_PIECES, 5);
  const part = pick(["protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"]);
  print(`((u) => [u, u.origin, u.host, u.pathname, u.search, u.hash, [...u.searchParams]])(${pick([`new URL(${q(start + text)})`, `new URL(${q(text)}, ${q(start)})`,
    `Object.assign(new URL(${q(start.startsWith("https") ? start : "http://a.example")}), {${part}: ${q(text)}})`])})`);
}

for (const expression of String.raw`
  [new Date(0).toLocaleString(), new Date(0).toLocaleString('default', {month: 'long'}), new Date(0).toLocaleDateString([]), new Date(0).toLocaleDateString(['de-de', 'xx']), new Date(NaN).toLocaleString('de')]
  ['en-US', 'en-GB', 'de', 'ko', 'ja'].flatMap((l) => [true, false].map((hour12) => new Date(54e6).toLocaleTimeString(l, {hour12})))
  ['en-US', 'en-GB', 'de', 'ko'].flatMap((l) => [true, false].flatMap((hour12) => [18e5, 45e6].map((time) => new Date(time).toLocaleTimeString(l, {hour12, hour: 'numeric', minute: 'numeric'}))))
  new Date('1950-06-01T12:00Z').toLocaleString('fr', {timeZone: 'europe/paris'})
  new Date(0).toLocaleDateString('en_US')
  new Date(0).toLocaleDateString(null)
  new Date(0).toLocaleDateString('de', {timeZone: 'Mars/Base'})
  new Date(0).toLocaleDateString('de', {month: 'full'})
  new Date(0).toLocaleDateString('de', {timeStyle: 'short'})
  new Date(0).toLocaleString('de', {dateStyle: 'short', year: 'numeric'})
  new Intl.DateTimeFormat('de').format('2027-02-01')
  [Intl.DateTimeFormat('de-DE', {hour: 'numeric', month: 'numeric', day: 'numeric'}).resolvedOptions(), Intl.NumberFormat('fr').resolvedOptions(), Intl.Collator('sv').resolvedOptions()]
  [[0, 1e12].map(new Intl.DateTimeFormat('nl').format), [1, 2e3].map(Intl.NumberFormat('nl').format), new Intl.Collator() instanceof Intl.Collator, Intl.NumberFormat.supportedLocalesOf(['de-CH', 'xx'])]
  [(1234.5).toLocaleString(), (12345n).toLocaleString('de'), [1234.5, null, new Date(0)].toLocaleString('de'), (1234567).toLocaleString('en', {notation: 'compact'})]
  (1).toLocaleString('de', {style: 'currency'})
  (1).toLocaleString('de', {style: 'currency', currency: 'EURO'})
  (1).toLocaleString('de', {style: 'currency', currency: 'EUR', maximumFractionDigits: -1})
  [['B', 'a', 'C'].sort((a, b) => a.localeCompare(b)), 'a😀'.localeCompare('b'), '1'.localeCompare(1), 'a'.localeCompare(), ['张', '王', '李'].sort(Intl.Collator('zh').compare)]
  'a'.localeCompare('b', 'en', {sensitivity: 'none'})
  ['straße ıi'.toLocaleUpperCase(), 'straße ıi'.toLocaleUpperCase('de-DE'), 'ıi'.toLocaleUpperCase('tr'), 'Iİ'.toLocaleLowerCase('tr-TR'), 'Iİ'.toLocaleLowerCase('en')]
  [btoa(''), btoa('user:pass'), btoa('é\0ÿ'), btoa(12), btoa(null), btoa(unescape(encodeURIComponent('€😀'))), btoa(String.fromCharCode(...new TextEncoder().encode('€')))]
  [atob(''), atob('YQ=='), atob('YQ'), atob(' Y Q\n= ='), atob('6QD/'), atob('YR'), atob(null)]
  btoa('€')
  btoa('\ud83d')
  atob('a')
  atob('YQ=')
  atob('a-b_')
  atob('YQ==YQ==')
  [[...new TextEncoder().encode('a\0é€😀\ud83d')], new TextEncoder().encode().length, new TextEncoder().encoding, new TextEncoder().encodeInto('a😀€', new Uint8Array(7))]
  [[239, 187, 191, 97], [226, 130], [240, 159, 152, 128, 255, 0], [237, 160, 128]].map((bytes) => new TextDecoder().decode(new Uint8Array(bytes)))
  [new TextDecoder('UTF-8').decode(new TextEncoder().encode('é'.repeat(5000)).buffer).length, new TextDecoder().decode(new Uint8Array([97, 98, 99]).subarray(1)), new TextDecoder().decode()]
  new TextDecoder('utf-8', {fatal: true}).decode(new Uint8Array([255]))
  new TextDecoder().decode('text')
  new TextDecoder('none')
  [{a: 'b c', 'é': "+&=~!*'()", n: 1, u: undefined, l: [1, 2]}, '?a=1&&b&=c&d=e=f+%2B%zz%ff', [['a', 1], ['a', 2]], new Map([['a', '\ud83d']]), new URLSearchParams('a=1'), undefined].map((init) => String(new URLSearchParams(init)))
  ((p) => [p.get('a'), p.get('x'), p.getAll('a'), p.has('a', '3'), p.has('a', '4'), p.size, [...p.keys()], [...p.values()], Object.fromEntries(p), JSON.stringify(p), Object.prototype.toString.call(p)])(new URLSearchParams('a=1&b=2&a=3'))
  [(p) => p.set('a', 9), (p) => p.set('c', 9), (p) => p.append('a', 'x y'), (p) => p.delete('a'), (p) => p.delete('a', 3), (p) => p.sort(), (p) => p.forEach((v, k) => p.delete(k))].map((f) => ((u) => (f(u.searchParams), u))(new URL('https://a.example/?b=~&a=1&a=3#h')))
  new URLSearchParams([['a']])
  new URLSearchParams().append('a')
  ((u, p = u.searchParams) => [(u.search = 'x=1', p.get('x')), (u.href = 'https://b.example/?y=2', p.get('y')), (p.delete('y'), u + '')])(new URL('https://a.example'))
  ['HTTPS://ÄB.Example:443/a/../b/./c d?q=é#f g', 'http://a_b.example./', 'http://faß.de', 'http://0300.0xa8.1', 'http://[0:0::FFFF:1.2.3.4]:81', 'http://[2001:db8:0:0:1:0:0:1]', 'data:text/plain,a b', 'file:///a/../b', 'postgres://u:p%40@h:5432/d'].map((text) => new URL(text))
  ['/a', '', 'https://', 'http://a b', 'http://a:65536', 'http://1.2.3.256', 'http://a.09', 'http://[::1', 'http://xn--a', 'http://%ff', 'a.example/b', 'localhost:80'].map((text) => [URL.canParse(text), URL.parse(text)])
  ['http://XN--A.example', 'http://xn--', 'http://xn--a.ü', 'data:a ?b', 'data:a  #b', 'data:a ', 'https://a.example/^?^#^'].map((text) => URL.parse(text))
  [new URL('v2', new URL('https://a.example/api/v1?x')), Object.assign(new URL('http://a.example:443'), {protocol: 'https'}), Object.assign(new URL('http://a.example'), {port: 8080})]
  ['', '\t', '8\t1x', 'x'].map((port) => Object.assign(new URL('http://a.example:8080'), {port}))
  new URL(undefined)
  new URL()
  URL('https://a.example')
`.trim().split(/\n\s*/)) print(expression);
