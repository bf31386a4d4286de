// Who is signed in, the account whose data is shown, and the API clients for both.

import { createClient, keepDigits, path, queryString, root } from "../shared/api.js";

/** @typedef {{id: string, name: string}} Account */

export const session = {
  /** @type {"operator" | "account" | null} */
  role: null,
  /** @type {"full" | "support" | "read"} What the key or token may do. */
  scope: "full",
  /** False if the key has no access to payloads and to receivers' responses. */
  payloads: true,
  /** @type {{id: string, name: string | null, expires_at: string | null} | null} Null for the admin token. */
  key: null,
  /** @type {Account | null} Null while the operator looks at the whole server. */
  account: null,
  /** @type {Account[]} The operator's menu: the first page of accounts, and those opened since. */
  accounts: [],
  /** Whether accounts follow that first page. */
  hasMoreAccounts: false,
};

/** The scopes that can use the console. Each includes those before it. */
const scopes = ["read", "support", "full"];

/**
 * Reports whether the session may do what needs a scope.
 * @param {"support" | "full"} need
 */
export function may(need) {
  return scopes.indexOf(session.scope) >= scopes.indexOf(need);
}

/** The account of the operator's events and tokens. */
export const operatorAccountID = "acc_0000000000002";

/** Reports whether session.account can have customers and event types. */
export function hasCustomers() {
  return session.account?.id !== operatorAccountID;
}

let sessionEnded;

/** Sets the function to call when the server no longer accepts the session. */
export function onSessionEnd(callback) {
  sessionEnded = callback;
}

const clientOptions = {
  base: "/v1",
  headers: { "X-Harepost-Console": "1" },
  onUnauthorized() {
    if (!session.role) return;
    session.role = null;
    sessionEnded();
  },
};

/** Returns the parameters that make the operator act for session.account. */
export const accountQuery = () =>
  (session.role === "operator" ? { account_id: session.account?.id } : {});

/** The client for requests that concern the whole server. */
export const serverAPI = createClient(clientOptions);

/** The client for the data of session.account. */
export const api = createClient({ ...clientOptions, query: accountQuery });

/** Like api, for data that is written back: it keeps the digits of large numbers. */
export const exactAPI = createClient({ ...clientOptions, query: accountQuery, reviver: keepDigits });

/** The client for the lists that the operator can get for all accounts together. */
export const listAPI = createClient({
  ...clientOptions,
  query: () => (session.account ? accountQuery() : { account_id: "all" }),
});

/**
 * Returns the client for the account of an item of such a list.
 * @param {{account_id?: string}} item
 */
export function apiOf({ account_id: id }) {
  return id ? createClient({ ...clientOptions, query: () => ({ account_id: id }) }) : api;
}

/**
 * Returns a client for session.account's applications and event types, as /api/v1 has them.
 * @param {string} prefix
 */
export function fanOutClient(prefix) {
  return createClient(
    { ...clientOptions, base: `/v1/fan-out${prefix}`, query: accountQuery, reviver: keepDigits });
}

/** The client for all routes of /api/v1. */
export const fanOut = fanOutClient("");

/** The path of the console. */
export const base = `${root}/console`;

/** Returns the URL of a view of the current account. */
export function href(route, query) {
  return `${base}${route}${queryString({ ...accountQuery(), ...query })}`;
}

const toAccount = ({ account_id: id, name }) => ({ id, name });

/** Reads the session that the cookie belongs to. */
export async function openSession() {
  const { role, account, scope, payloads, key } = await serverAPI.get("/session");
  if (!scopes.includes(scope)) {
    await serverAPI.delete("/session");
    throw new Error(`This key has the scope “${scope}”, so it cannot read what the console shows.`);
  }
  if (role === "operator") await loadAccounts();
  Object.assign(session, { role, account, scope, payloads, key });
}

/** Reads the operator's menu of accounts. */
export async function loadAccounts() {
  const page = await serverAPI.get("/accounts", { limit: 100 });
  session.accounts = page.data.map(toAccount).sort((a, b) => a.name.localeCompare(b.name));
  session.hasMoreAccounts = Boolean(page.next_cursor);
}

/** Makes the operator act for the account in the URL, or for all accounts if it names none. */
export async function selectAccount() {
  if (session.role !== "operator") return;
  const url = new URL(location.href);
  const id = url.searchParams.get("account_id");
  session.account = session.accounts.find((account) => account.id === id) ?? null;
  if (!id || session.account) return;
  const account = toAccount(await serverAPI.get(path`/accounts/${id}`));
  if (location.href !== url.href) return;
  session.account = account;
  session.accounts.push(account);
}

// All tabs share the cookie. When one changes it, the others would show one account and act on
// another, so they load again.
const otherTabs = new BroadcastChannel(`harepost-session${root}`);
otherTabs.onmessage = () => location.reload();

/** Exchanges a key for the session's cookie. */
export async function signIn(key) {
  await serverAPI.post("/session", { key });
  otherTabs.postMessage("signed in");
}

/** Ends the session. Loading the page again leaves none of its data in memory. */
export async function signOut() {
  await serverAPI.delete("/session");
  otherTabs.postMessage("signed out");
  location.assign(`${base}/`);
}
