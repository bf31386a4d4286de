// The application's token, and the API clients that send it. The portal sets no cookie.

import { createClient, keepDigits, path, root } from "../shared/api.js";
import { isFramed } from "../shared/router.js";
import { setContext } from "./context.js";
import { listenToHost, tellHost } from "./host.js";
import { theme } from "./theme.js";

const storageKey = `harepost-portal-token${root}`;

/** The path of the portal. */
export const base = `${root}/console/portal`;

const warningMs = 5 * 60_000; // how long before the expiry the host is asked for a new token
const reminderMs = 30_000; // how often it is asked again

/**
 * @typedef {object} Session What belongs to one token.
 * @property {string} token
 * @property {Record<string, any>} claims
 * @property {"valid" | "expiring" | "expired"} state
 * @property {number} [warnAt] By the browser's clock, like the next two.
 * @property {number} [endsAt]
 * @property {number} [remindAt]
 * @property {Promise<void>} replaced Resolves when a new token takes its place.
 * @property {() => void} end
 */

/** @type {Session} */
let session;

/** @type {{onExpired: () => void, onRenewed: (accessChanged: boolean) => void}} */
let listeners;

let lastOffer;

const tokenIn = (url) => new URLSearchParams(new URL(url).hash.slice(1)).get("key");

/** Moves the token from the address bar into the tab's storage, where it survives a reload. */
function takeToken() {
  const token = tokenIn(location.href);
  history.replaceState(history.state, "", location.pathname + location.search);
  return token === null ? withStorage((storage) => storage.getItem(storageKey)) : store(token);
}

function store(token) {
  withStorage((storage) => storage.setItem(storageKey, token));
  return token;
}

/** Browsers may deny storage to another site's iframe. The token then lives in memory only. */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

/** Decodes a JWT, or returns null. The claims only choose what to offer: the server decides. */
function readClaims(token) {
  try {
    const decoded = JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")));
    return decoded.sub.startsWith("app_") ? decoded : null;
  } catch {
    return null;
  }
}

const accessOf = ({ capabilities, feature_flags, key }) => JSON.stringify([capabilities, feature_flags, key]);

function clientOf(token, prefix) {
  return createClient({
    base: prefix,
    headers: { "X-Harepost-Token": token }, // Authorization may belong to a proxy
    fallbackHeaders: { Authorization: `Bearer ${token}` },
    reviver: keepDigits,
  });
}

/** Returns a client whose refused requests wait for a new token, and are then repeated. */
function renewingClient(prefix) {
  const request = (method) => async (...args) => {
    for (;;) {
      const used = session;
      try {
        if (used.state !== "expired") return await clientOf(used.token, prefix)[method](...args);
      } catch (error) {
        if (error.status !== 401) throw error;
        if (used === session) setState("expired");
      }
      await used.replaced;
    }
  };
  return Object.fromEntries(Object.keys(clientOf("", prefix)).map((method) => [method, request(method)]));
}

function report() {
  const { state, claims: { exp } } = session;
  session.remindAt = state === "valid" ? undefined : Date.now() + reminderMs;
  tellHost("expiry", { state, expiresAt: exp ? new Date(exp * 1000).toISOString() : null });
}

function setState(state) {
  if (session.state === state || session.state === "expired") return;
  session.state = state;
  report();
  if (state === "expired") listeners.onExpired();
}

/** Compares times rather than setting a timer, which would stand still while the computer sleeps. */
function checkExpiry() {
  const now = Date.now();
  if (now >= session.endsAt) setState("expired");
  else if (now >= session.warnAt) setState("expiring");
  if (now >= session.remindAt) report();
}

/** Returns the server's time, because the browser's clock may be off by more than a token lives. */
async function serverTime() {
  const response = await fetch(location.href, { method: "HEAD", cache: "no-store" }).catch(() => null);
  return Date.parse(response?.headers.get("Date")) || Date.now();
}

async function begin(token, claims) {
  const [previous, next] = [session, { token, claims, state: "valid" }];
  next.replaced = new Promise((resolve) => (next.end = resolve));
  session = next;
  previous?.end();
  const left = (claims.exp ?? Infinity) * 1000 - await serverTime();
  next.endsAt = Date.now() + left;
  next.warnAt = next.endsAt - Math.min(warningMs, left / 2); // or a short life would be renewed without pause
  if (next === session && next.state === "valid" && left > 0) report();
}

/** Continues with a new token of the same application. Any other starts the portal again. */
async function offer(token) {
  if (typeof token !== "string") return;
  lastOffer = token;
  const claims = readClaims(token);
  const continues = claims && claims.sub === session?.claims.sub && (isFramed || session.state !== "expired");
  if (!continues) {
    history.replaceState(null, "", `${location.pathname}${location.search}#${new URLSearchParams({ key: token })}`);
    return location.reload();
  }
  if (token === session.token) return;
  // A refused token would replace a working one, and would make the host send the next immediately.
  const refused = await clientOf(token, path`/api/v1/app/${claims.sub}`).get("").then(() => false, ({ status }) => status === 401);
  if (refused || token !== lastOffer) return;
  const accessChanged = accessOf(claims) !== accessOf(session.claims);
  begin(store(token), claims);
  listeners.onRenewed(accessChanged);
}

/**
 * Creates the clients, and reports whether there is an application's token.
 * @param {typeof listeners} given onRenewed runs for each new token that continues the session.
 */
export function startSession(given) {
  listeners = given;
  // A new link may differ only behind "#", and then the browser does not load the page again.
  addEventListener("hashchange", ({ newURL }) => {
    if (tokenIn(newURL) === null) return;
    history.replaceState(history.state, "", location.pathname + location.search);
    offer(tokenIn(newURL));
  });
  listenToHost("token", ({ token }) => offer(token));
  const token = takeToken();
  const claims = readClaims(token);
  if (!claims) return false;
  begin(token, claims);
  setInterval(checkExpiry, 1000);
  setContext({
    api: renewingClient("/api/v1"),
    app: renewingClient(path`/api/v1/app/${claims.sub}`),
    may,
    isSender: false,
    nextStep: () => null,
    pathOf: (route) => base + route,
    keptQuery: () => theme,
  });
  return true;
}

/** @param {import("./context.js").Permission} permission */
function may(permission) {
  if (permission === "ViewPayloads") return !session.claims.key?.no_payloads;
  const capability = { SendTestEvents: "CreateAttempts", SkipMessages: "ManageEndpoint" }[permission] ?? permission;
  return session.claims.capabilities?.includes(capability) ?? true;
}

/** Reports whether the token can change nothing. */
export function isReadOnly() {
  return !["ManageEndpoint", "ManageEndpointSecret", "ManageTransformations", "CreateAttempts"].some(may);
}
