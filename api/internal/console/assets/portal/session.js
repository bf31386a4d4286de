// The application's token, and the API clients that send it. The portal sets no cookie.

import { createClient, keepDigits, path, root } from "../shared/api.js";
import { setContext } from "./context.js";
import { theme } from "./theme.js";

const storageKey = `harepost-portal-token${root}`;

/** The path of the portal. */
export const base = `${root}/console/portal`;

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
  setContext({
    api: createClient({ ...options, base: "/api/v1" }),
    app: createClient({ ...options, base: path`/api/v1/app/${claims.sub}` }),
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
  if (permission === "ViewPayloads") return !claims.key?.no_payloads;
  const capability = permission === "SendTestEvents" ? "CreateAttempts" : permission;
  return claims.capabilities?.includes(capability) ?? true;
}

/** Reports whether the token can change nothing. */
export function isReadOnly() {
  return !["ManageEndpoint", "ManageEndpointSecret", "CreateAttempts"].some(may);
}
