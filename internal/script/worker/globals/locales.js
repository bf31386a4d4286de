// Gives Intl and the toLocale methods the results of Node. The engine's own Intl, which knows only
// en-US, checks options, rounds numbers and finds offsets. tools/locales/tables.js writes the rest.

/**
 * @typedef {{type: string, value: string}} Part
 * @typedef {Record<string, any>} Options
 * @typedef {{tag: string, table: string, isExact: boolean}} Locale
 * @typedef {{resolved: Options, run: (a?: any, b?: any) => any}} Service run returns parts, or an order
 * @typedef {(locales: any, options: Options) => Service} Maker
 * @typedef {(this: any, ...args: any[]) => unknown} Method
 * @typedef {{[name: string]: Method | undefined, toLocaleString?: Method}} Methods
 *
 * @typedef {object} Shape how a locale writes a number
 * @property {string} group
 * @property {string} decimal
 * @property {string} nan
 * @property {number} groupDigits of each group but the last
 * @property {number} minDigits of a number with groups
 * @property {Part[]} unsigned the parts around the digits, as are minusSign and plusSign
 * @property {Part[]} minusSign
 * @property {Part[]} plusSign
 */

(/** @param {(name: string, ...args: unknown[]) => any} host see globals.go */ (host) => {
  'use strict';
  const { DateTimeFormat, NumberFormat, getCanonicalLocales } = /** @type {any} */ (Intl);
  const { parse } = JSON;

  /** @type {(target: object, members: object) => void} */
  const define = (target, members) => {
    for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(members))) Object.defineProperty(target, name, { ...member, enumerable: false });
  };

  /** @type {(locales: unknown) => Locale} */
  const localeOf = (locales) => {
    /** @type {string[]} */
    const tags = getCanonicalLocales(locales).filter((/** @type {string} */ tag) => tag !== 'default');
    const table = tags.map((tag) => host('table', tag)).find(Boolean) ?? 'en-US', tag = tags[0] ?? table;
    return { tag, table, isExact: tag === table };
  };

  /**
   * Reports an unknown locale, and an option without data.
   * @type {(locale: Locale, option?: string) => void}
   */
  const warn = (locale, option) => {
    if (!locale.isExact) host('warnOfLocale', locale.tag, locale.table);
    if (option) host('warnOfOption', option, locale.table);
  };

  /** @type {(options: Options, usual: Record<string, unknown[]>) => string | undefined} */
  const unusualOption = (options, usual) => Object.keys(usual).find((name) => options[name] !== undefined && !usual[name].includes(options[name]));

  /** @param {(string | undefined)[]} widths */
  const keyOf = (...widths) => widths.map((w) => ({ narrow: 'a', shortOffset: 'o', longOffset: 'O' })[w ?? ''] ?? w?.[0] ?? '-').join('');

  /** @type {Record<string, string>} */
  const FIELDS = { y: 'year', M: 'month', d: 'day', E: 'weekday', a: 'dayPeriod', h: 'hour', m: 'minute', s: 'second', S: 'fractionalSecond', z: 'timeZoneName' };

  /** @type {(table: string, o: Options, cycle: string) => string} It is empty for an unusual set of fields. */
  const patternOf = (table, o, cycle) => {
    if (o.dateStyle || o.timeStyle) return host('lookUp', table, `S${keyOf(o.dateStyle, o.timeStyle)}${o.timeStyle ? cycle : ''}`);
    const date = keyOf(o.weekday, o.year, o.month, o.day), hasDate = o.year || o.month || o.day;
    if (o.fractionalSecondDigits && (!o.minute || !o.second || (o.weekday && !hasDate))) return '';
    if (!o.hour && !o.minute && !o.second && !o.timeZoneName) return host('lookUp', table, `D${date}`);
    let time = host('lookUp', table, `T${keyOf(hasDate ? undefined : o.weekday, o.hour, o.minute, o.second, o.timeZoneName)}${o.hour ? cycle : ''}`);
    if (o.fractionalSecondDigits) time = time.replace(/\{s+\}/, `$&${host('lookUp', table, 'fraction')}{S}`);
    return time && hasDate ? host('lookUp', table, `B${date}`).replace('{T}', time) : time;
  };

  /**
   * Returns the maker of formats for Date's methods, or for Intl.DateTimeFormat.
   * @param {'date' | 'time' | 'any'} needs the fields of which one must be present
   * @param {string[]} defaults the fields that are added otherwise
   * @returns {Maker}
   */
  const dateMaker = (needs, defaults) => (locales, o) => {
    const wrong = { date: 'timeStyle', time: 'dateStyle', any: '' }[needs];
    if (wrong && o[wrong]) throw new TypeError(`Invalid option : ${wrong}`);
    const hasDate = o.weekday || o.year || o.month || o.day, hasTime = o.dayPeriod || o.hour || o.minute || o.second || o.fractionalSecondDigits;
    if (!(o.dateStyle || o.timeStyle || (needs !== 'time' && hasDate) || (needs !== 'date' && hasTime))) for (const name of defaults) o[name] = 'numeric';
    const locale = localeOf(locales), { table } = locale, english = new DateTimeFormat('en-US', o), resolved = english.resolvedOptions();
    const cycle = o.hour12 === undefined ? o.hourCycle ?? host('lookUp', table, 'cycle') : !o.hour12 ? 'h23' : table.startsWith('ja') ? 'h11' : 'h12';
    const pattern = patternOf(table, o, cycle), { timeZone } = resolved;
    const unusual = unusualOption(o, { era: [], dayPeriod: [], calendar: ['gregory'], numberingSystem: ['latn'], timeZoneName: ['short', 'long', 'shortOffset', 'longOffset'] });
    const offsets = timeZone === 'UTC' ? undefined : new DateTimeFormat('en-US', { timeZone, hour: 'numeric', timeZoneName: 'longOffset' });
    const pieces = pattern.split(/\{(\w+)\}/).map((text, i) => {
      const type = i % 2 ? FIELDS[text[0]] : 'literal', names = i % 2 && /\d/.test(text) ? parse(host('lookUp', 'en', text.slice(1))) : undefined;
      const isPadded = names ? names[0] === '01' : text.length === 2;
      if (/^(numeric|2-digit)$/.test(resolved[type])) resolved[type] = isPadded ? '2-digit' : 'numeric';
      return { type, text, names, isPadded };
    }).filter(({ text }) => text);
    if (resolved.hourCycle) Object.assign(resolved, { hourCycle: cycle, hour12: cycle < 'h2' });

    /** @type {(style: string, offset: number, year: number) => string} */
    const zoneName = (style, offset, year) => {
      const [group, since] = host('lookUp', 'en', `zone ${timeZone}`).split(' ');
      const name = style.endsWith('Offset') ? host('lookUp', table, `${style} ${offset}`) : (year >= since || !offsets) && host('lookUp', table, `${style} ${offset} ${group}`);
      if (!name) warn(locale, 'timeZoneName for this zone and date');
      return name || host('lookUp', table, `shortOffset ${offset}`) || timeZone;
    };

    /** @param {unknown} date */
    const run = (date = Date.now()) => {
      const time = new Date(Number(date)).getTime();
      if (Number.isNaN(time)) throw new RangeError('Invalid time value');
      // The engine drops the seconds of an offset, which few zones had after 1938; and patterns have no era.
      const isTooOld = time < (offsets ? -1e12 : -62135596800000);
      warn(locale, unusual ?? (!pattern ? 'this set of date and time fields' : isTooOld ? 'a date that long ago' : undefined));
      if (!pattern || o.era || o.dayPeriod || o.timeZoneName?.endsWith('Generic')) return english.formatToParts(time);
      const [, sign = '+', hours = 0, minutes = 0] = /([+-])(\d\d):(\d\d)/.exec(offsets?.format(time) ?? '') ?? [];
      const offset = Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)), t = new Date(time + offset * 60000), hour = t.getUTCHours();
      /** @type {Record<string, number>} */
      const values = {
        year: t.getUTCFullYear(), month: t.getUTCMonth(), day: t.getUTCDate(), weekday: t.getUTCDay(), dayPeriod: hour < 12 ? 0 : 1,
        hour: cycle === 'h23' ? hour : cycle === 'h24' ? hour || 24 : hour % 12 || (cycle === 'h12' ? 12 : 0), minute: t.getUTCMinutes(), second: t.getUTCSeconds(),
      };
      return pieces.map(({ type, text, names, isPadded }) => {
        if (type === 'literal') return { type, value: text };
        if (type === 'timeZoneName') return { type, value: zoneName(o.timeZoneName ?? (isPadded ? 'long' : 'short'), offset, values.year) };
        if (type === 'fractionalSecond') return { type, value: String(1000 + t.getUTCMilliseconds()).slice(1, 1 + resolved.fractionalSecondDigits) };
        return { type, value: names ? names[values[type]] : isPadded ? `0${values[type]}`.slice(-2) : String(values[type]) };
      });
    };
    return { resolved: { ...resolved, locale: table }, run };
  };

  /** @type {Maker} */
  const makeNumberFormat = (locales, o) => {
    const locale = localeOf(locales), { table } = locale;
    if (o.style === 'currency' && (o.notation !== 'compact' || (o.minimumFractionDigits ?? o.maximumFractionDigits) !== undefined)) {
      const digits = Number(host('lookUp', 'en', String(o.currency).toUpperCase().slice(0, 3)) || 2);
      o.minimumFractionDigits ??= Math.min(digits, o.maximumFractionDigits ?? digits);
      o.maximumFractionDigits ??= Math.max(digits, o.minimumFractionDigits);
    }
    const resolved = new NumberFormat('en-US', o).resolvedOptions(), { style, currency, currencyDisplay, currencySign, notation, useGrouping } = resolved;
    const isPlain = style !== 'unit' && currencyDisplay !== 'name' && notation === 'standard';
    const unusual = (style === 'unit' ? 'the style unit' : currencyDisplay === 'name' ? 'the currencyDisplay name' : undefined) ??
      unusualOption(o, { numberingSystem: ['latn'], roundingIncrement: [1], roundingPriority: ['auto'] }) ??
      (notation === 'standard' || (/^en(-US)?$/.test(table) && (style === 'decimal' || (currency === 'USD' && currencyDisplay !== 'code' && currencySign === 'standard' && o.compactDisplay !== 'long'))) ? undefined : 'notation');
    const english = new NumberFormat('en-US', isPlain ? { ...o, useGrouping: false, currencySign: 'standard' } : o);
    const key = currency ? `C${currencyDisplay[0]}${o.signDisplay === 'never' ? 's' : currencySign[0]}` : style;
    const [number, symbol = currency] = isPlain ? ((currency && host('lookUp', table, key + currency)) || host('lookUp', table, key)).split('\t') : [];
    /** @type {Shape} */
    const shape = isPlain && parse(host('lookUp', 'en', number));

    /** @param {unknown} value */
    const run = (value) => {
      warn(locale, unusual);
      /** @type {Part[]} */
      const parts = english.formatToParts(typeof value === 'string' && !/^[+-]?\d+(\.\d+)?$/.test(value) ? Number(value) : value);
      if (!isPlain) return parts;
      /** @type {Part[]} */
      const digits = [];
      let frame = shape.unsigned;
      for (const { type, value: text } of parts) {
        if (type === 'minusSign' || type === 'plusSign') frame = shape[type];
        else if (type === 'decimal') digits.push({ type, value: shape.decimal });
        else if (type === 'fraction') digits.push({ type, value: text });
        else if (type === 'nan' || type === 'infinity') {
          digits.push({ type, value: type === 'nan' ? shape.nan : text });
          if (/[^\p{S}]$/u.test(symbol ?? '')) warn(locale, 'an amount that is not finite'); // it lacks the space that digits get
        } else if (type === 'integer') {
          let end = text.length;
          if (useGrouping && end >= (useGrouping === 'always' ? 4 : useGrouping === 'min2' ? 5 : shape.minDigits)) {
            for (let size = 3; end > size; end -= size, size = shape.groupDigits) digits.unshift({ type: 'group', value: shape.group }, { type, value: text.slice(end - size, end) });
          }
          digits.unshift({ type, value: text.slice(0, end) });
        }
      }
      return frame.flatMap(({ type, value: text = symbol }) => (type === 'integer' ? digits : { type, value: text }));
    };
    const { roundingIncrement, roundingMode, roundingPriority, trailingZeroDisplay, ...first } = resolved; // the engine has another order
    return { resolved: { ...first, locale: table, roundingIncrement, roundingMode, roundingPriority, trailingZeroDisplay }, run };
  };

  /** @type {Maker} */
  const makeCollator = (locales, o) => {
    /** @type {(name: string, ...allowed: string[]) => string} The first is the default. */
    const choice = (name, ...allowed) => {
      const value = o[name] === undefined ? allowed[0] : String(o[name]);
      if (!allowed.includes(value)) throw new RangeError(`Value ${value} out of range for Intl.Collator options property ${name}`);
      return value;
    };
    const locale = localeOf(locales), { table } = locale, unusual = unusualOption(o, { usage: ['sort'], collation: [] });
    const resolved = {
      locale: table, usage: choice('usage', 'sort', 'search'), sensitivity: choice('sensitivity', 'variant', 'base', 'accent', 'case'),
      ignorePunctuation: Boolean(o.ignorePunctuation), collation: 'default', numeric: Boolean(o.numeric), caseFirst: choice('caseFirst', 'false', 'upper', 'lower'),
    };
    const rules = `${resolved.sensitivity} ${resolved.caseFirst} ${o.numeric ? 'numeric' : ''} ${o.ignorePunctuation ? 'ignorePunctuation' : ''}`;
    /** @type {Map<unknown, [string, number]>} A sort compares each text many times, and a call of the host is slow. */
    const keys = new Map();
    /** @param {unknown} value */
    const addKey = (value) => {
      const text = `${value}`, old = value === text ? undefined : keys.get(text);
      if (old) return old;
      if (keys.size >= 20000) keys.clear();
      /** @type {string} */
      const reply = host('sortKey', table, rules, text), space = reply.indexOf(' ');
      /** @type {[string, number]} */
      const key = [reply.slice(space + 1), Number(reply.slice(0, space))];
      warn(locale, unusual);
      keys.set(text, key);
      return key;
    };
    /** @type {(a: unknown, b: unknown) => number} */
    const run = (a, b) => {
      const x = keys.get(a) ?? addKey(a), y = keys.get(b) ?? addKey(b), known = x[1] < y[1] ? x[1] : y[1];
      if (known < Infinity && x !== y && x[0].slice(0, known) === y[0].slice(0, known)) warn(locale, 'the order of unusual characters');
      return x[0] < y[0] ? -1 : x[0] > y[0] ? 1 : 0;
    };
    return { resolved, run };
  };

  /** @type {{make: Maker, locales: unknown, options: Options, count: number, service: Service}[]} The latest, for calls in a loop. */
  const recent = [];

  /** @type {(make: Maker, locales: unknown, options: any) => Service} */
  const serviceOf = (make, locales, options) => {
    if (locales === null || options === null) throw new TypeError('Cannot convert undefined or null to object');
    for (let i = 0; i < recent.length; i++) {
      const entry = recent[i];
      if (entry.make !== make || entry.locales !== locales) continue;
      let missing = entry.count;
      if (options) for (const name in options) missing -= name in entry.options && entry.options[name] === options[name] ? 1 : NaN;
      if (missing === 0) return entry.service;
    }
    /** @type {Options} */
    const copy = {};
    for (const name in options) copy[name] = options[name];
    const service = make(locales, { ...copy });
    if (typeof locales !== 'object' && recent.unshift({ make, locales, options: copy, count: Object.keys(copy).length, service }) > 8) recent.pop();
    return service;
  };

  /** @param {Part[]} parts */
  const join = (parts) => parts.reduce((text, part) => text + part.value, '');

  /**
   * Replaces a class of Intl, which may be called without new.
   * @param {string} name
   * @param {Maker} make
   */
  const defineClass = (name, make) => {
    /** @type {WeakMap<object, any>} */
    const instances = new WeakMap();
    /** @type {(locales: unknown, options: unknown) => object} */
    const Class = function (locales, options) {
      const instance = Object.create((new.target ?? Class).prototype);
      instances.set(instance, serviceOf(make, locales, options));
      return instance;
    };
    define(Class, { name, supportedLocalesOf: (/** @type {unknown} */ locales) => getCanonicalLocales(locales).filter((/** @type {string} */ tag) => host('table', tag) === tag) });
    Object.defineProperty(Class.prototype, Symbol.toStringTag, { value: `Intl.${name}`, configurable: true });
    define(Class.prototype, { resolvedOptions() { return { ...instances.get(this).resolved }; } });
    define(Class.prototype, name.endsWith('Format') ? {
      get format() { const { run } = instances.get(this); return (/** @type {unknown} */ value) => join(run(value)); },
      formatToParts(/** @type {unknown} */ value) { return instances.get(this).run(value); },
    } : {
      get compare() { return instances.get(this).run; },
    });
    define(Intl, { [name]: Class });
  };

  const DATE = ['year', 'month', 'day'], TIME = ['hour', 'minute', 'second'];
  defineClass('DateTimeFormat', dateMaker('any', DATE));
  defineClass('NumberFormat', makeNumberFormat);
  defineClass('Collator', makeCollator);
  for (const [name, make] of Object.entries({ toLocaleString: dateMaker('any', [...DATE, ...TIME]), toLocaleDateString: dateMaker('date', DATE), toLocaleTimeString: dateMaker('time', TIME) })) {
    define(Date.prototype, /** @type {Methods} */ ({ [name](locales, options) { return Number.isNaN(this.getTime()) ? 'Invalid Date' : join(serviceOf(make, locales, options).run(this)); } }));
  }
  for (const { prototype } of [Number, BigInt]) {
    define(prototype, /** @type {Methods} */ ({ toLocaleString(locales, options) { return join(serviceOf(makeNumberFormat, locales, options).run(this.valueOf())); } }));
  }
  define(Array.prototype, /** @type {Methods} */ ({ toLocaleString(locales, options) { return Array.from(this, (value) => value?.toLocaleString(locales, options)).join(); } }));
  define(String.prototype, /** @type {Methods} */ ({ localeCompare(other, locales, options) { return serviceOf(makeCollator, locales, options).run(this, other); } }));
  for (const [name, plain, from, to] of /** @type {const} */ ([['toLocaleUpperCase', 'toUpperCase', /i/g, { i: 'İ' }], ['toLocaleLowerCase', 'toLowerCase', /I\u0307|[Iİ]/g, { I: 'ı' }]])) {
    define(String.prototype, /** @type {Methods} */ ({ [name](locales) {
      const text = String(this), language = getCanonicalLocales(locales)[0]?.split('-')[0];
      if (/^(el|hy|lt)$/.test(language)) host('warnOfOption', name, language);
      return (/^(az|tr)$/.test(language) ? text.replace(from, (letter) => /** @type {Options} */ (to)[letter] ?? 'i') : text)[plain]();
    } }));
  }
}) // globals.go appends the call
