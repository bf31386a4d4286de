// Adds btoa, atob, TextEncoder, TextDecoder, URLSearchParams and URL, as WHATWG's standards define them.

/**
 * @typedef {object} Address the parts of a URL, encoded
 * @property {string} scheme
 * @property {string} username
 * @property {string} password
 * @property {string | undefined} host
 * @property {string} port
 * @property {string} path
 * @property {boolean} isOpaque its path has no segments, as in mailto:a@example.com
 * @property {string} query with its ?, or empty
 * @property {string} fragment with its #, or empty
 */

(/** @param {(name: string, ...args: unknown[]) => any} host see globals.go */ (host) => {
  'use strict';
  /** @type {(error: Error, fields: object) => never} */
  const fail = (error, fields) => { throw Object.defineProperties(error, Object.getOwnPropertyDescriptors(fields)); };
  /** @type {(args: unknown[], count: number) => string[]} */
  const strings = (args, count) => (args.length < count ? fail(new TypeError(`${count} of the arguments must be specified`), { code: 'ERR_MISSING_ARGS' }) : args.slice(0, count).map((arg) => `${arg}`.toWellFormed()));

  /** @param {string} message */
  const invalidCharacter = (message) => fail(new Error(message), { name: 'InvalidCharacterError', code: 5 });
  /** @param {unknown[]} args */
  const btoa = (...args) => host('btoa', ...strings(args, 1)) ?? invalidCharacter('Invalid character');
  /** @param {unknown[]} args */
  const atob = (...args) => {
    let text = strings(args, 1)[0].replace(/[\t\n\f\r ]/g, '');
    if (text.length % 4 === 0 && text.endsWith('=')) text = text.slice(0, text.endsWith('==') ? -2 : -1);
    return host('atob', text) ?? invalidCharacter(/[^A-Za-z\d+/]/.test(text) ? 'Invalid character' : 'The string to be decoded is not correctly encoded.');
  };

  // Bytes pass to and from the host as a string with one character for each.
  class TextEncoder {
    get encoding() { return 'utf-8'; }

    encode(text = '') {
      /** @type {string} */
      const binary = host('encode', `${text}`.toWellFormed()), bytes = new Uint8Array(binary.length);
      for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i);
      return bytes;
    }

    /** @type {(text: string, bytes: Uint8Array) => {read: number, written: number}} */
    encodeInto(text, bytes) {
      const all = this.encode(text);
      let written = Math.min(all.length, bytes.length);
      while (all[written] >> 6 === 2) written--; // inside a character
      bytes.set(all.subarray(0, written));
      return { read: new TextDecoder('utf-8', { ignoreBOM: true }).decode(all.subarray(0, written)).length, written };
    }
  }

  class TextDecoder {
    /** @param {{fatal?: boolean, ignoreBOM?: boolean} | null} options */
    constructor(label = 'utf-8', options = null) {
      if (!/^\s*utf-?8\s*$/i.test(label)) fail(new RangeError('TextDecoder supports only utf-8 in a transformation'), { code: 'ERR_ENCODING_NOT_SUPPORTED' });
      this.fatal = Boolean(options?.fatal);
      this.ignoreBOM = Boolean(options?.ignoreBOM);
    }

    get encoding() { return 'utf-8'; }

    /** @type {(input?: ArrayBuffer | ArrayBufferView, options?: {stream?: boolean}) => string} */
    decode(input = new ArrayBuffer(0), options = {}) {
      if (options?.stream) throw new TypeError('TextDecoder has no option stream in a transformation: decode all bytes in one call');
      const bytes = ArrayBuffer.isView(input) ? new Uint8Array(input.buffer, input.byteOffset, input.byteLength) : input instanceof ArrayBuffer ? new Uint8Array(input)
        : fail(new TypeError('The "input" argument must be an instance of ArrayBuffer or ArrayBufferView.'), { code: 'ERR_INVALID_ARG_TYPE' });
      let binary = '';
      for (let i = 0; i < bytes.length; i += 4096) binary += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(i, i + 4096));
      /** @type {string} */
      const text = host('decode', binary);
      if (this.fatal && host('encode', text) !== binary) fail(new TypeError('The encoded data was not valid for encoding utf-8'), { code: 'ERR_ENCODING_INVALID_ENCODED_DATA' });
      return !this.ignoreBOM && text[0] === '\ufeff' ? text.slice(1) : text;
    }
  }

  /** @param {string} char */
  const hex = (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`;
  /** @param {string} text */
  const encodeAll = (text) => encodeURIComponent(text).replace(/[!'()~]/g, hex);
  /** @param {string} text */
  const decode = (text) => (text.includes('%') ? host('decode', host('encode', text).replace(/%([\da-f]{2})/gi, (/** @type {string} */ _, /** @type {string} */ byte) => String.fromCharCode(parseInt(byte, 16)))) : text);

  /** @type {(query: string) => string[][]} */
  const parseQuery = (query) => query.replace(/^\?/, '').replaceAll('+', ' ').split('&').filter(Boolean).map((pair) => {
    const [name, ...value] = pair.split('=');
    return [decode(name), decode(value.join('='))];
  });

  /** @type {(params: URLSearchParams, query: string, address: Address) => URLSearchParams} Makes params follow and change a URL. */
  let bind;

  class URLSearchParams {
    /** @type {string[][]} */
    #pairs = [];
    /** @type {Address | undefined} */
    #address;

    static {
      bind = (params, query, address) => ((params.#pairs = parseQuery(query)), (params.#address = address), params);
    }

    /** @param {any} init */
    constructor(init = '') {
      if (Object(init) !== init) this.#pairs = parseQuery(`${init}`.toWellFormed());
      else {
        for (const pair of init[Symbol.iterator] ? init : Object.entries(init)) {
          const both = Object(pair) === pair && pair[Symbol.iterator] ? [...pair] : [];
          this.#pairs.push(both.length === 2 ? strings(both, 2) : fail(new TypeError('Each query pair must be an iterable [name, value] tuple'), { code: 'ERR_INVALID_TUPLE' }));
        }
      }
    }

    /** @param {string[][]} pairs */
    #update(pairs) {
      this.#pairs = pairs;
      if (this.#address) this.#address.query = pairs.length ? `?${this}` : '';
    }

    /** @type {(args: unknown[]) => (pair: string[]) => boolean} Matches a name, and a value if there is one. */
    #matcher(args) {
      const wanted = strings(args, args[1] === undefined ? 1 : 2);
      return (pair) => wanted.every((text, i) => text === pair[i]);
    }

    get size() { return this.#pairs.length; }
    append(/** @type {unknown[]} */ ...args) { this.#pairs.push(strings(args, 2)); this.#update(this.#pairs); }
    delete(/** @type {unknown[]} */ ...args) { const matches = this.#matcher(args); this.#update(this.#pairs.filter((pair) => !matches(pair))); }
    get(/** @type {unknown[]} */ ...args) { return this.getAll(...args)[0] ?? null; }
    getAll(/** @type {unknown[]} */ ...args) { return this.#pairs.filter(this.#matcher(args.slice(0, 1))).map((pair) => pair[1]); }
    has(/** @type {unknown[]} */ ...args) { return this.#pairs.some(this.#matcher(args)); }
    sort() { this.#update(this.#pairs.sort(([a], [b]) => (a < b ? -1 : Number(a > b)))); }
    *entries() { for (let i = 0; i < this.#pairs.length; i++) yield [...this.#pairs[i]]; }
    *keys() { for (const [name] of this) yield name; }
    *values() { for (const [, value] of this) yield value; }
    [Symbol.iterator]() { return this.entries(); }
    forEach(/** @type {Function} */ visit, /** @type {unknown} */ self) { for (const [name, value] of this) visit.call(self, value, name, this); }
    toString() { return this.#pairs.map(([name, value]) => `${encodeAll(name)}=${encodeAll(value)}`).join('&').replaceAll('%20', '+'); }

    set(/** @type {unknown[]} */ ...args) {
      const pair = strings(args, 2), first = this.#pairs.findIndex(([name]) => name === pair[0]);
      this.#update(this.#pairs.filter(([name]) => name !== pair[0]).toSpliced(first < 0 ? Infinity : first, 0, pair));
    }
  }

  /** @type {Map<string, string>} The special schemes, with their ports. */
  const PORTS = new Map([['http', '80'], ['https', '443'], ['ws', '80'], ['wss', '443'], ['ftp', '21'], ['file', '']]);
  const IN_OPAQUE = /[^ -~]+/g, IN_FRAGMENT = /[^!-~]+|["<>`]/g, IN_QUERY = /[^!-~]+|["#<>]/g, IN_SPECIAL_QUERY = /[^!-~]+|["#<>']/g;
  const IN_PATH = /[^!-~]+|["#<>?^`{}]/g, IN_USER = /[^!-~]+|["#<>?`{}/:;=@[\\\]^|]/g;
  /** @type {(text: string, unsafe: RegExp) => string} */
  const encode = (text, unsafe) => text.replace(unsafe, encodeAll);
  /** @param {string} text */
  const withoutBreaks = (text) => text.replace(/[\t\n\r]/g, '');

  /** @type {(a: Address, query: string) => void} */
  const setQuery = (a, query) => { a.query = encode(query, PORTS.has(a.scheme) ? IN_SPECIAL_QUERY : IN_QUERY); };

  /** @type {(a: Address, path: string) => void} */
  const setPath = (a, path) => {
    const isSpecial = PORTS.has(a.scheme), given = encode(path, IN_PATH).split(isSpecial ? /[/\\]/ : '/'), segments = [''];
    if (given[0] === '' && (path || !isSpecial)) given.shift();
    given.forEach((segment, i) => {
      const dots = /^(\.|%2e){1,2}$/i.test(segment) ? segment.replace(/%2e/gi, '.').length : 0;
      if (dots === 2 && segments.length > 1) segments.pop();
      if (!dots || i === given.length - 1) segments.push(dots ? '' : segment);
    });
    a.path = segments.join('/');
  };

  /** @type {(a: Address, port: string) => boolean} */
  const setPort = (a, port) => {
    if (!/^\d*$/.test(port) || Number(port) > 65535) return false;
    a.port = !port || String(Number(port)) === PORTS.get(a.scheme) ? '' : String(Number(port));
    return true;
  };

  /** @type {(a: Address, name: string) => boolean} */
  const setHost = (a, name) => {
    /** @type {string | null} */
    let ascii;
    if (name[0] === '[') ascii = host('ipv6', name);
    else if (!PORTS.has(a.scheme)) ascii = /[\0 #/:<>?@[\\\]^|]/.test(name) ? null : encode(name, IN_OPAQUE);
    else ascii = a.scheme === 'file' && /^(localhost)?$/i.test(name) ? '' : host('domain', decode(name));
    if (typeof ascii === 'string') a.host = ascii;
    return typeof ascii === 'string';
  };

  const HOST_AND_PORT = /^(\[[^\]]*\]?[^:]*|[^:]*)(?::(.*))?$/s;

  /** @type {(input: string, base?: Address) => Address | undefined} */
  const parseAddress = (input, base) => {
    const trimmed = withoutBreaks(input).replace(/^[\0- ]+/, '').replace(/(?<![\0- ])[\0- ]+$/, '');
    const [, given, rest, query = '', fragment = ''] = /^(?:([a-z][a-z\d+.-]*):)?([^?#]*)(\?[^#]*)?(#.*)?$/is.exec(trimmed) ?? [];
    const scheme = given?.toLowerCase() ?? base?.scheme, isSpecial = PORTS.has(scheme);
    if (given && !(isSpecial && scheme === base?.scheme)) base = undefined;
    if (!scheme || (base?.isOpaque && (rest || query || !fragment))) return undefined;
    const slashes = scheme === 'file' ? /^[/\\]{2}([^/\\]*)(.*)/s : !isSpecial ? /^\/\/([^/]*)(.*)/s : base ? /^[/\\]{2,}([^/\\]*)(.*)/s : /^[/\\]*([^/\\]*)(.*)/s;
    const [, authority, path = rest] = slashes.exec(rest) ?? [];
    /** @type {Address} */
    const a = { scheme, username: '', password: '', host: isSpecial ? '' : undefined, port: '', path: '', isOpaque: false, query: '', fragment: '' };
    if (authority !== undefined) {
      const at = authority.lastIndexOf('@'), [username, ...password] = authority.slice(0, Math.max(at, 0)).split(':');
      const [, name, port] = HOST_AND_PORT.exec(authority.slice(at + 1)) ?? [], hasMore = at >= 0 || port !== undefined;
      if ((hasMore && (!name || scheme === 'file')) || !setHost(a, name) || !setPort(a, port ?? '')) return undefined;
      Object.assign(a, { username: encode(username, IN_USER), password: encode(password.join(':'), IN_USER) });
      setPath(a, path);
    } else if (base) {
      Object.assign(a, base);
      if (path) setPath(a, path[0] === '/' || (isSpecial && path[0] === '\\') ? path : `${base.path.slice(0, Math.max(base.path.lastIndexOf('/'), 0))}/${path}`);
    } else if (isSpecial || path[0] === '/') setPath(a, path);
    else Object.assign(a, { isOpaque: true, path: encode(path, IN_OPAQUE).replace(/ $/, '%20') });
    if (query || rest) setQuery(a, query);
    a.fragment = encode(fragment, IN_FRAGMENT);
    return a;
  };

  /** @type {(args: unknown[]) => Address | undefined} */
  const parseArguments = (args) => {
    const [input, base] = strings(args, args[1] === undefined ? 1 : 2), parsed = base === undefined ? undefined : parseAddress(base);
    return base === undefined || parsed ? parseAddress(input, parsed) : undefined;
  };

  class URL {
    /** @type {Address} */
    #a;
    /** @type {URLSearchParams | undefined} */
    #params;

    constructor(/** @type {unknown[]} */ ...args) { this.#a = parseArguments(args) ?? fail(new TypeError('Invalid URL'), { code: 'ERR_INVALID_URL', input: `${args[0]}` }); }
    static canParse(/** @type {unknown[]} */ ...args) { return Boolean(parseArguments(args)); }
    static parse(/** @type {unknown[]} */ ...args) { return URL.canParse(...args) ? new URL(...args) : null; }

    /** @type {(value: unknown) => string} */
    #text(value) { return withoutBreaks(`${value}`.toWellFormed()); }
    get #hasAuthority() { return Boolean(this.#a.host) && this.#a.scheme !== 'file'; }

    /** @type {(value: unknown, takesPort: boolean) => void} */
    #setHost(value, takesPort) {
      const a = this.#a, [, name, port] = HOST_AND_PORT.exec(this.#text(value).split(PORTS.has(a.scheme) ? /[/?#\\]/ : /[/?#]/)[0]) ?? [];
      if (a.isOpaque || (port !== undefined && !(takesPort && name)) || (!name && (a.username || a.password || a.port))) return;
      if (setHost(a, name) && port) this.port = port;
    }

    get href() {
      const { scheme, username, password, host: name, path, query, fragment } = this.#a, user = username + (password && `:${password}`);
      return `${scheme}:${name !== undefined ? `//${user && `${user}@`}${this.host}` : path.startsWith('//') ? '/.' : ''}${path}${query}${fragment}`;
    }
    set href(value) {
      Object.assign(this.#a, new URL(value).#a);
      if (this.#params) bind(this.#params, this.#a.query, this.#a);
    }
    /** @returns {string} */
    get origin() { return PORTS.get(this.#a.scheme) ? `${this.protocol}//${this.host}` : (this.#a.scheme === 'blob' && /^https?:/i.test(this.#a.path) && URL.parse(this.#a.path)?.origin) || 'null'; }
    get protocol() { return `${this.#a.scheme}:`; }
    set protocol(value) {
      const a = this.#a, scheme = /^[a-z][a-z\d+.-]*(?=:|$)/i.exec(this.#text(value))?.[0].toLowerCase();
      if (!scheme || PORTS.has(scheme) !== PORTS.has(a.scheme) || (a.scheme === 'file' && !a.host) || (scheme === 'file' && (a.username || a.password || a.port))) return;
      a.scheme = scheme;
      setPort(a, a.port);
    }
    get username() { return this.#a.username; }
    set username(value) { if (this.#hasAuthority) this.#a.username = encode(`${value}`.toWellFormed(), IN_USER); }
    get password() { return this.#a.password; }
    set password(value) { if (this.#hasAuthority) this.#a.password = encode(`${value}`.toWellFormed(), IN_USER); }
    get host() { return this.hostname + (this.port && `:${this.port}`); }
    set host(value) { this.#setHost(value, true); }
    get hostname() { return this.#a.host ?? ''; }
    set hostname(value) { this.#setHost(value, false); }
    get port() { return this.#a.port; }
    set port(value) {
      const digits = `${value}` ? /^\d+/.exec(this.#text(value)) : [''];
      if (this.#hasAuthority && digits) setPort(this.#a, digits[0]);
    }
    get pathname() { return this.#a.path; }
    set pathname(value) { if (!this.#a.isOpaque) setPath(this.#a, this.#text(value) || (this.#a.host === undefined ? '/' : '')); }
    get search() { return this.#a.query === '?' ? '' : this.#a.query; }
    set search(value) {
      setQuery(this.#a, `${value}` && this.#text(`${value}`.replace(/^\??/, '?')));
      if (this.#params) bind(this.#params, this.#a.query, this.#a);
    }
    get searchParams() { return this.#params ??= bind(new URLSearchParams(), this.#a.query, this.#a); }
    get hash() { return this.#a.fragment === '#' ? '' : this.#a.fragment; }
    set hash(value) { this.#a.fragment = `${value}` && encode(this.#text(`${value}`.replace(/^#?/, '#')), IN_FRAGMENT); }
    toString() { return this.href; }
    toJSON() { return this.href; }
  }

  for (const [name, value] of Object.entries({ btoa, atob, TextEncoder, TextDecoder, URLSearchParams, URL })) {
    Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
    if (value.prototype) Object.defineProperty(value.prototype, Symbol.toStringTag, { value: name, configurable: true });
  }
}) // globals.go appends the call
