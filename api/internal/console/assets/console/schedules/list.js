// The list of an account's schedules.

import { path } from "../../shared/api.js";
import { conditionLine, failureNotice, loadConditions } from "../../shared/conditions.js";
import { h } from "../../shared/dom.js";
import { form, input, submitButton } from "../../shared/form.js";
import { navigate } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { fromNow, time } from "../../shared/time.js";
import { badge, breakableURL, empty, notice, pageHeader } from "../../shared/widgets.js";
import { ofSubject } from "../conditions.js";
import { liveList, pager, shorten } from "../listing.js";
import { nextStep } from "../next-step.js";
import { api, href, may } from "../session.js";
import { runResult, stateOf } from "./runs.js";

/**
 * @typedef {import("./runs.js").ListedSchedule} Row
 * @typedef {import("../../shared/conditions.js").List} Conditions
 * @typedef {{data: Row[], next_cursor?: string | null, isPartial?: boolean}} Page
 */

const pageSize = 50;

// A hit has no state, so each costs a request at every update.
const maxHits = 20;

/** @param {Row} row */
function nameCell({ id, description, method, target }) {
  return [
    h("a", { href: href(path`/schedules/${id}`) }, id),
    description && h("div", {}, shorten(description)),
    h("small", {}, `${method} `, breakableURL(shorten(target))),
  ];
}

/**
 * @param {Row} row
 * @param {Conditions} conditions
 */
function stateCell(row, conditions) {
  const [tone, name, reason] = stateOf(row);
  const own = ofSubject(conditions, "schedule", row.id).map((condition) => h("div", {}, conditionLine(condition)));
  return [own, (own.length === 0 || row.paused) && badge(tone, name), !row.paused && reason && h("small", {}, reason)];
}

/** @param {Row} row */
function timesCell({ cron, in_words: words, warnings }) {
  return [h("code", {}, shorten(cron)), h("small", {}, words), warnings && badge("warn", "Check its times")];
}

/** @param {Row} row */
function nextCell({ next_run_at: at, next_runs: runs }) {
  return at && [time(at, fromNow), [at, ...runs.slice(1, 3).map((run) => run.at)].map((each) => h("small", {}, time(each)))];
}

/** @param {Row} row */
function lastCell({ last_run: run }) {
  if (!run) return h("span", { class: "muted" }, "No run yet");
  return [runResult(run), h("small", {}, run.count > 1 && "from ", time(run.planned_at))];
}

/**
 * @param {[Page, Conditions]} loaded
 * @param {Record<string, string>} query
 */
function results([{ data, next_cursor: next, isPartial }, conditions], query) {
  const nothing = query.filter
    ? empty("No schedule matches", "Try a part of its ID, description or URL.")
    : empty("No schedules yet", "A schedule makes a send at the times of a cron expression.", nextStep("schedule"));
  return [
    failureNotice(conditions),
    table({
      label: "Schedules",
      rows: data,
      key: (row) => row.id,
      columns: [
        { title: "Schedule", class: "wide", cell: nameCell },
        { title: "Times", class: "wide", cell: timesCell },
        { title: "State", class: "name", cell: (row) => stateCell(row, conditions) },
        { title: "Next runs", cell: nextCell },
        { title: "Last result", cell: lastCell },
      ],
      empty: query.cursor || query.key_id ? empty(query.cursor ? "No further schedules" : "No schedule matches") : nothing,
    }),
    isPartial && notice("info", "More schedules may match. Type more of the ID, description or URL."),
    pager("/schedules", query, next),
  ];
}

/**
 * Returns a function that loads the schedules that match a text. It searches only once.
 * @param {string} text
 * @returns {() => Promise<Page>}
 */
function matching(text) {
  /** @type {{data: {id: string}[], more: boolean, complete: boolean} | undefined} */
  let found;
  /** @param {{id: string}} hit */
  const read = ({ id }) => api.get(path`/schedules/${id}`).catch((error) => {
    if (error.status !== 404) throw error;
    return []; // deleted since the search
  });
  return async () => {
    const { data, more, complete } = found ??= await api.get("/search", { q: text, kind: "schedule", limit: maxHits });
    return { data: (await Promise.all(data.map(read))).flat(), isPartial: more || !complete };
  };
}

/**
 * Loads a page. With a key, the server's pages can be empty although more follow.
 * @param {string | undefined} key
 * @param {string | undefined} cursor
 * @returns {Promise<Page>}
 */
async function loadPage(key, cursor) {
  const page = await api.get("/schedules", { key_id: key, cursor, limit: pageSize });
  return key && page.data.length === 0 && page.next_cursor ? loadPage(key, page.next_cursor) : page;
}

/** @type {import("../../shared/router.js").View} */
export async function schedulesView({ query, signal }) {
  const { filter, cursor, key_id: key } = query;
  const load = filter ? matching(filter) : () => loadPage(key, cursor);
  const list = await liveList({
    signal,
    interval: 5000,
    load: () => Promise.all([load(), loadConditions(api)]),
    render: (/** @type {[Page, Conditions]} */ loaded) => results(loaded, query),
  });
  /** @param {Record<string, string>} values */
  const onSubmit = (values) => navigate(href("/schedules", { filter: values.filter.trim() }));
  return [
    pageHeader("Schedules", {
      description: `${filter ? "Best match first" : "In the order of their IDs"}. Next and last runs are in your time zone.`,
      actions: [
        "toggle" in list && list.toggle,
        may("full") && h("a", { class: "button primary", href: href("/schedules/-/new") }, "Create schedule"),
      ],
    }),
    form({ onSubmit, class: "one-filter", "aria-label": "Filter" },
      input("ID, description or URL", { name: "filter", type: "search", value: filter }),
      submitButton("Filter", ""),
      (filter || key) && h("a", { class: "button", href: href("/schedules") }, "Clear")),
    key && !filter && notice("info", `Only schedules of the API key ${key}.`),
    list.element,
  ];
}
