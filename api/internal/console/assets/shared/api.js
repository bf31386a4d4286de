// A JSON client for this server's APIs.

/** The path under which a proxy serves the server, such as "/hooks", or "". */
export const root = new URL("../../../..", import.meta.url).pathname.slice(0, -1);

/** A failed request. Its message is meant for the user, and status is 0 without a response. */
export class APIError extends Error {
  /** @param {number} [retryAfterMs] How long the server asks to wait after a 429. */
  constructor(status, message, body, retryAfterMs = 0) {
    super(message);
    this.status = status;
    this.body = body;
    this.retryAfterMs = retryAfterMs;
  }

  /** Whether the request may have taken effect all the same. */
  get isInDoubt() {
    return this.status === 0 || this.status >= 500;
  }
}

/** Returns "?a=1&b=2", or "". Empty values are left out, and an array repeats its name. */
export function queryString(query = {}) {
  const pairs = Object.entries(query)
    .flatMap(([name, value]) => [value].flat().map((item) => [name, item]))
    .filter(([, value]) => value != null && value !== "");
  return pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : "";
}

/**
 * Escapes one path segment. Browsers resolve "." and ".." even if they are escaped, so dots alone
 * are escaped twice, and then name nothing.
 * @param {string} value
 */
function segment(value) {
  return /^\.+$/.test(value) ? value.replaceAll(".", "%252E") : encodeURIComponent(value);
}

/** A template tag that escapes each value as one path segment: path`/keys/${id}`. */
export function path(parts, ...values) {
  return String.raw(parts, ...values.map(segment));
}

// Reads the errors of /v1 and those of the Svix-compatible API, whose detail may be a list.
function errorMessage(status, body) {
  const detail = Array.isArray(body?.detail)
    ? body.detail.map(({ loc, msg }) => `${loc.at(-1)} ${msg}`).join("; ")
    : body?.detail;
  const text = [body?.error, detail].filter(Boolean).join(": ")
    .replace(/^invalid (\w+): \1(?= is )/, (_, name) => name.replaceAll("_", " "));
  const missing = text.match(/^(?:not found: )?there is no such ([\w ]+)$/);
  if (missing || text === "not found") return `This ${missing?.[1] ?? "item"} does not exist. It may have been deleted.`;
  return text ? text[0].toUpperCase() + text.slice(1) : `The server responded with ${status}.`;
}

/** Reports whether the server itself, and not a proxy, has refused the credentials. */
const wantsKey = ({ headers }) => headers.get("WWW-Authenticate")?.includes('Bearer realm="harepost"');

/** A reviver that keeps the digits of a number that JavaScript would change, such as a 64-bit id. */
export function keepDigits(key, value, context) {
  const changed = typeof value === "number" && context && context.source !== String(value);
  return changed ? JSON.rawJSON(context.source) : value;
}

/**
 * The Idempotency-Key of each POST that has not succeeded, by its URL and body. So the same
 * request has the same key until it has succeeded, and any other request has a new one.
 * @type {Map<string, string>}
 */
const openKeys = new Map();

/** Makes every later POST a new request. */
export const forgetIdempotencyKeys = () => openKeys.clear();

/** @param {string} request */
function idempotencyKey(request) {
  // Only HTTPS and localhost have crypto.randomUUID.
  if (!openKeys.has(request)) openKeys.set(request, crypto.getRandomValues(new Uint32Array(4)).join("-"));
  return openKeys.get(request);
}

/** @type {Set<string>} The changes whose last try may have taken effect, by their method, URL and body. */
const inDoubt = new Set();

const maxRetries = 2;
const maxRetryAfterMs = 5000;

/**
 * Returns a client whose methods resolve to the response's JSON, or throw an APIError. It repeats
 * a read that gets a 429 with a short Retry-After. A body that is a string is sent as it is. A POST
 * has an Idempotency-Key, and the repeat of a DELETE may find nothing, so the user can repeat
 * each after a lost response.
 * @param {object} options
 * @param {string} options.base The prefix of every path, after root.
 * @param {Record<string, string>} options.headers
 * @param {Record<string, string>} [options.fallbackHeaders] For a second try, if a proxy has
 *   dropped the others.
 * @param {() => object} [options.query] Returns parameters to add to every request.
 * @param {() => void} [options.onUnauthorized] Runs after each 401.
 * @param {Function} [options.reviver] For JSON.parse.
 */
export function createClient(options) {
  const { base, headers, fallbackHeaders, query, onUnauthorized, reviver } = options;
  function describe(method, route, params, body) {
    const url = location.origin + root + base + route + queryString({ ...query?.(), ...params });
    const json = typeof body === "string" ? body : body && JSON.stringify(body);
    return { url, json, identity: `${method} ${url} ${json}` };
  }
  async function request(method, route, params, body) {
    const { url, json, identity } = describe(method, route, params, body);
    const common = {
      ...(body && { "Content-Type": "application/json" }),
      ...(method === "POST" && { "Idempotency-Key": idempotencyKey(identity) }),
    };
    // The browser adds its cookies and Basic credentials, which a proxy may need. It would forget
    // the latter after a 401, so the server is asked for a 403 instead.
    const send = (own) => fetch(url, {
      method,
      cache: "no-store",
      headers: { ...own, "X-Harepost-Avoid-401": "1", ...common },
      body: json,
      signal: method === "GET" ? AbortSignal.timeout(30_000) : undefined,
    });
    let response, text;
    try {
      response = await send(headers);
      if (fallbackHeaders && response.status === 401 && wantsKey(response)) {
        response = await send(fallbackHeaders);
      }
      text = await response.text();
    } catch {
      const doubt = method === "GET" ? "" : " The request may have arrived, but you can safely repeat it.";
      throw new APIError(0, `The server cannot be reached.${doubt}`);
    }
    if (response.ok) openKeys.delete(identity);
    const isJSON = text && response.headers.get("Content-Type")?.includes("json");
    const result = isJSON ? JSON.parse(text, reviver) : null;
    const warning = response.headers.get("X-Harepost-Warning");
    if (response.ok) return warning && result ? { warnings: [warning], ...result } : result;
    const status = wantsKey(response) ? 401 : response.status;
    if (status === 401) onUnauthorized?.();
    const seconds = status === 429 ? Number(response.headers.get("Retry-After")) : 0;
    throw new APIError(status, errorMessage(status, result), result, seconds * 1000);
  }
  async function get(route, params) {
    for (let retries = 0; ; retries++) {
      try {
        return await request("GET", route, params);
      } catch (error) {
        const wait = error instanceof APIError ? error.retryAfterMs : 0;
        if (!wait || wait > maxRetryAfterMs || retries === maxRetries) throw error;
        await new Promise((resolve) => setTimeout(resolve, wait));
      }
    }
  }
  async function change(method, route, params, body) {
    const { identity } = describe(method, route, params, body);
    const isRepeat = inDoubt.delete(identity);
    try {
      return await request(method, route, params, body);
    } catch (error) {
      if (isRepeat && method === "DELETE" && error.status === 404) return null;
      if (error.isInDoubt) inDoubt.add(identity);
      throw error;
    }
  }
  return {
    get,
    delete: (route, params) => change("DELETE", route, params),
    post: (route, body, params) => change("POST", route, params, body),
    put: (route, body, params) => change("PUT", route, params, body),
    patch: (route, body, params) => change("PATCH", route, params, body),
    /** Reports whether a request with a body may have taken effect already, so that what it creates is its own. */
    isRepeat: (method, route, body) => inDoubt.has(describe(method, route, undefined, body).identity),
  };
}
