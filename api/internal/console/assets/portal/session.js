// The application's token, and the API clients that send it. The portal sets no cookie.

import { createClient, path, root } from "../shared/api.js";

const storageKey = `harepost-portal-token${root}`;

/** The client for /api/v1. */
export let api;

/** The client for the routes below the token's application. */
export let app;

let claims;

const tokenInAddress = () => new URLSearchParams(location.hash.slice(1)).get("key");

/** Moves the token from the address bar into the tab's storage, where it survives a reload. */
function takeToken() {
  const token = tokenInAddress();
  history.replaceState(null, "", location.pathname + location.search);
  try {
    if (token === null) return sessionStorage.getItem(storageKey);
    sessionStorage.setItem(storageKey, token);
  } catch {
    // Browsers may deny storage to another site's iframe. The token then lives in memory only.
  }
  return token;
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

/** Keeps the digits of a payload's number that JavaScript would change, such as a 64-bit id. */
function keepDigits(key, value, context) {
  const changed = typeof value === "number" && context && context.source !== String(value);
  return changed ? JSON.rawJSON(context.source) : value;
}

/**
 * Creates the clients, and reports whether there is an application's token.
 * @param {() => void} onExpired Runs when the server refuses the token.
 */
export function startSession(onExpired) {
  // A new link may differ only behind "#", and then the browser does not load the page again.
  addEventListener("hashchange", () => tokenInAddress() !== null && location.reload());
  const token = takeToken();
  claims = readClaims(token);
  if (!claims) return false;
  const options = {
    headers: { "X-Harepost-Token": token }, // Authorization may belong to a proxy
    fallbackHeaders: { Authorization: `Bearer ${token}` },
    onUnauthorized: onExpired,
    reviver: keepDigits,
  };
  api = createClient({ ...options, base: "/api/v1" });
  app = createClient({ ...options, base: path`/api/v1/app/${claims.sub}` });
  return true;
}

/**
 * Reports whether the token has a capability.
 * @param {"ViewEndpointSecret" | "ManageEndpointSecret" | "ManageEndpoint" | "CreateAttempts"} name
 */
export function may(name) {
  return claims.capabilities?.includes(name) ?? true;
}

/** Reports whether the token can change nothing. */
export function isReadOnly() {
  return !["ManageEndpoint", "ManageEndpointSecret", "CreateAttempts"].some(may);
}
