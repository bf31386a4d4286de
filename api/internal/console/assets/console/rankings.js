// The overview's lists of the endpoints that fail most and of the customers that send most.

import { stateBadges } from "../portal/health.js";
import { resultName } from "../shared/causes.js";
import { h } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { table } from "../shared/table.js";
import { card } from "../shared/widgets.js";
import { accountColumn, customerLink, hrefIn, receiverName } from "./names.js";
import { api } from "./session.js";
import { failureDetail } from "./words.js";

/**
 * @typedef {import("./names.js").Customer} Customer
 *
 * @typedef {object} Counts
 * @property {import("../portal/health.js").Health["state"]} state
 * @property {{code: string, text: string, http_status: number | null} | null} cause
 * @property {number} failed_attempts
 * @property {number} waiting
 * @property {number} messages
 *
 * @typedef {Counts & import("./names.js").Owned & {customer: Customer, destination: string}} Row
 * @typedef {{rows: Row[], exact: boolean}} Ranking
 */

/** How many rows a ranking has at most. */
const rankingLength = 10;

/**
 * Loads a ranking, and gives its rows the shape of other lists' items.
 * @param {"failing-endpoints" | "applications"} name
 * @param {boolean} isOperator
 * @returns {Promise<Ranking>}
 */
export async function loadRanking(name, isOperator) {
  /** @type {{data: (Counts & Customer & {account: {id: string, name: string}})[], exact: boolean}} */
  const { data, exact } = await api.get(`/top/${name}`, { limit: rankingLength });
  const rows = data.map(({ account, application, endpoint, ...counts }) => ({
    ...counts,
    ...(isOperator && { account_id: account.id, account_name: account.name }),
    customer: { application, endpoint },
    destination: `flow:${endpoint?.id}`,
  }));
  return { rows, exact };
}

/** @param {Row} row */
function currentFailure({ cause }) {
  if (!cause) return h("span", { class: "muted" }, "None");
  return [resultName(cause.code, cause.http_status), h("small", {}, failureDetail(cause.text))];
}

/**
 * @param {Ranking} ranking
 * @param {import("../shared/conditions.js").List} conditions
 * @param {string} since The start of the last day, which rankings cover.
 */
export function failingEndpointsCard({ rows }, conditions, since) {
  /** @type {(row: Row, value: number, query: object) => import("../shared/dom.js").Child} */
  const deliveries = (row, value, query) => value === 0 ? "0" : h("a", {
    href: hrefIn(row, "/deliveries", { app: row.customer.application.id, endpoint: row.customer.endpoint.id, ...query }),
  }, number(value));
  const title = "Endpoints that fail most";
  return rows.length > 0 && card({ title, description: "In the last 24 hours." }, table({
    label: title,
    rows,
    key: (row) => row.customer.endpoint.id,
    columns: [
      { title: "Endpoint", class: "wide", cell: receiverName },
      ...accountColumn("/"),
      { title: "State", class: "wide", cell: (row) => stateBadges(row.customer.endpoint, row.state, conditions) },
      { title: "Current failure", class: "wide", cell: currentFailure },
      { title: "Failed attempts", class: "number", cell: (row) => deliveries(row, row.failed_attempts, { failed_since: since }) },
      { title: "Pending", class: "number", cell: (row) => deliveries(row, row.waiting, { status: "pending" }) },
    ],
  }));
}

/** @param {Ranking} ranking */
export function busiestCustomersCard({ rows, exact }) {
  /** @param {Row} row */
  const messages = (row) => h("a",
    { href: hrefIn(row, `/apps/${row.customer.application.id}/messages`, { since: "24h" }) }, number(row.messages));
  const title = "Applications with the most messages";
  const description = ["In the last 24 hours.", !exact && " With so many applications, the counts are estimates."];
  return rows.length > 0 && card({ title, description }, table({
    label: title,
    rows,
    key: (row) => `${row.account_id} ${row.customer.application.id}`,
    columns: [
      { title: "Application", class: "wide", cell: customerLink },
      ...accountColumn("/"),
      { title: "Messages", class: "number", cell: messages },
    ],
  }));
}
