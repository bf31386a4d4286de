// The outbox tables and streams that the server reads, for the operator.

import { path } from "../shared/api.js";
import { loadConditions } from "../shared/conditions.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { bytes, count, duration, number } from "../shared/format.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { shortTime, time } from "../shared/time.js";
import { badge, button, card, empty, facts, notice, pageHeader, toast } from "../shared/widgets.js";
import { ofSubject, subjectConditions } from "./conditions.js";
import { pager } from "./listing.js";
import { href, may, serverAPI } from "./session.js";

/**
 * @typedef {object} Source
 * @property {string} name
 * @property {string} [address]
 * @property {string} [account_id]
 * @property {string} [account_name]
 * @property {"reading" | "waiting" | "failing" | "standby"} state
 * @property {string} [reason]
 * @property {string} since
 * @property {number} lag_seconds
 * @property {number} pending
 * @property {boolean} pending_known
 * @property {number} refused
 *
 * @typedef {{id: string, key: string, app?: string, bytes: number, created_at: string, error: string}} Refusal
 * @typedef {{data: Refusal[], next_cursor?: string | null, failure?: string}} RefusalPage
 */

/** The server counts a table's rows up to this number. */
const maxCount = 100_000;

/** A source's page shows these conditions as its reason and its list. */
const shownOtherwise = ["source_failing", "source_refused"];

/** @type {Record<string, ["good" | "warn" | "bad" | "neutral", string]>} */
const states = {
  reading: ["good", "Reading"], waiting: ["warn", "Waiting"], failing: ["bad", "Failing"], standby: ["neutral", "Connecting"],
};

/**
 * Returns the sources of an account, or all. One whose account is not found may be anyone's.
 * @param {string} [accountID]
 * @returns {Promise<Source[]>}
 */
export async function loadSources(accountID) {
  /** @type {Source[]} */
  const all = (await serverAPI.get("/sources")).data;
  return all.filter((source) => !accountID || (source.account_id ?? accountID) === accountID);
}

/** @param {Source} source */
const sourceLink = ({ name }) => h("a", { href: href(path`/sources/${name}`) }, name);

/** @param {Source} source */
const stateBadge = ({ state }) => badge(states[state][0], states[state][1]);

/** @param {Source} source */
function lagText(source) {
  if (source.lag_seconds > 0) return duration(source.lag_seconds * 1000);
  return source.pending_known ? "None" : "Unknown";
}

/** @param {number} n */
const countText = (n) => `${number(n)}${n === maxCount ? " or more" : ""}`;

/** @param {Source} source */
const pendingText = (source) => (source.pending_known ? countText(source.pending) : "Unknown");

/** @param {Source[]} rows */
function sourceTable(rows) {
  return table({
    label: "Sources",
    rows,
    key: (source) => source.name,
    columns: [
      { title: "Source", class: "wide", cell: (source) => [sourceLink(source), h("small", {}, source.address), source.reason && h("small", {}, source.reason)] },
      { title: "State", cell: stateBadge },
      { title: "Lag", class: "number", cell: lagText },
      { title: "Pending", class: "number", cell: pendingText },
      { title: "Refused", class: "number", cell: (source) => countText(source.refused) },
    ],
  });
}

/** @param {Source[]} sources */
export const sourcesCard = (sources) => sources.length > 0 && card({ title: "Sources" }, sourceTable(sources));

/** @param {string} name */
async function retry(name) {
  const result = await serverAPI.post(path`/sources/${name}/refused/retry`);
  toast(`Replaying ${count(result.count, "request")}.`);
}

/** @param {string} name */
async function purge(name) {
  const route = path`/sources/${name}/refused`;
  /** @returns {Promise<RefusalPage>} */
  const load = () => serverAPI.get(route, { limit: 100 });
  const counted = await load();
  async function onSubmit() {
    const hasChanged = JSON.stringify(await load()) !== JSON.stringify(counted);
    if (hasChanged) throw new Error("The refused requests have changed meanwhile. Close this dialog to see them.");
    return serverAPI.delete(route);
  }
  const title = counted.next_cursor
    ? `Delete all refused requests of ${name}, which are more than ${counted.data.length}?`
    : `Delete ${count(counted.data.length, "refused request")} of ${name}?`;
  const result = await formDialog({ title, submit: "Delete them", dismiss: "Keep them", danger: true, onSubmit },
    h("p", {}, "They will never be sent, and cannot be restored."));
  if (result) toast(`Deleted ${count(result.count, "request")}.`);
}

/** @param {RefusalPage} page */
function refusalTable({ data: rows, failure }) {
  if (failure) return notice("warn", `They cannot be listed now: ${failure}`);
  if (rows.length === 0) return empty("No refused requests", "A request that the API would refuse is listed here, with its error.");
  return table({
    label: "Refused requests",
    rows,
    key: (row) => row.id + row.key,
    columns: [
      { title: "Error", class: "wide", cell: (row) => [row.error, h("small", {}, `Key ${row.key}`)] },
      { title: "ID", class: "number", cell: (row) => row.id },
      { title: "Application", class: "wide", cell: (row) => row.app ?? "None" },
      { title: "Size", class: "number", cell: (row) => bytes(row.bytes) },
      { title: "Created", cell: (row) => time(row.created_at, shortTime) },
    ],
  });
}

/** @type {import("../shared/router.js").View} */
export async function sourceView({ params: { name }, query, signal }) {
  /** @typedef {[Source[], import("../shared/conditions.js").List, RefusalPage]} Loaded */
  /** @returns {Promise<Loaded>} */
  const load = () => Promise.all([
    loadSources(),
    loadConditions(serverAPI),
    serverAPI.get(path`/sources/${name}/refused`, { cursor: query.cursor, limit: 50 }).catch((error) => {
      if (error.status !== 503) throw error;
      return { data: [], failure: error.message };
    }),
  ]);
  /**
   * @param {Loaded} loaded
   * @param {() => Promise<void>} refresh
   */
  function render([sources, conditions, page], refresh) {
    const source = sources.find((other) => other.name === name);
    if (!source) return empty("The leader does not read this source");
    const actions = may("full") && page.data.length > 0 && [
      button("Replay all", () => retry(name).then(refresh)),
      button("Delete all", () => purge(name).then(refresh)),
    ];
    return [
      source.reason && notice(source.state === "failing" ? "bad" : "warn", "Its requests have been waiting since ", time(source.since), `: ${source.reason}`),
      subjectConditions(conditions, ofSubject(conditions, "source", name).filter(({ kind }) => !shownOtherwise.includes(kind))),
      card({ title: "Status" }, facts([
        ["State", stateBadge(source)],
        ["Address", source.address ?? "Unknown"],
        ["Account", source.account_name ?? "Unknown"],
        ["Lag", lagText(source)],
        ["Pending", pendingText(source)],
        ["Refused", countText(source.refused)],
      ])),
      card({ title: "Refused requests", description: "They block no others. Fix the cause, and replay them.", actions },
        refusalTable(page), pager(path`/sources/${name}`, query, page.next_cursor)),
    ];
  }
  const content = await live({ signal, load, render, interval: 5000 });
  return [pageHeader(name, { description: "A source of sends and messages.", actions: content.toggle }), content.element];
}
