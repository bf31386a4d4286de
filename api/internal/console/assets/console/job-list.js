// All jobs that the server keeps of an account.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { form, input, submitButton } from "../shared/form.js";
import { live } from "../shared/live.js";
import { navigate } from "../shared/router.js";
import { empty, pageHeader } from "../shared/widgets.js";
import { findCustomer } from "./filters.js";
import { appOf, customerFinder, jobTable, jobTitle } from "./jobs.js";
import { pager } from "./listing.js";
import { api, fanOut, href } from "./session.js";

/** @typedef {Parameters<typeof jobTitle>[0]} Job */

const pageSize = 20;

/**
 * Returns all strings within a value.
 * @param {unknown} value
 * @returns {string[]}
 */
function stringsOf(value) {
  if (typeof value === "string") return [value];
  return Object.values(value ?? {}).flatMap(stringsOf);
}

/**
 * Returns the id of the application with a uid or id. Other text is kept, because jobs outlast their application.
 * @param {string} app
 * @returns {Promise<string>}
 */
function findID(app) {
  return fanOut.get(path`/app/${app}`).then(({ id }) => id, (error) => {
    if (error.status !== 404 && error.status !== 422) throw error;
    return app;
  });
}

/** @type {import("../shared/router.js").View} */
export async function jobListView({ query, signal }) {
  const { filter = "", app = "" } = query;
  const start = Number(query.cursor) || 0; // the API has a single page, so the cursor is a position in it
  const withCustomer = customerFinder();
  const appID = app && await findID(app);

  /** @param {Job} job It may name only an endpoint of the application. */
  const isOfApp = async (job) => !appID || (appOf(job) ?? (await withCustomer(job)).customer?.application.id) === appID;

  async function load() {
    /** @type {{data: Job[]}} */
    const { data } = await api.get("/jobs");
    const found = data.filter((job) => stringsOf([jobTitle(job), job]).some((text) => text.toLowerCase().includes(filter.toLowerCase())));
    const ofApp = await Promise.all(found.map(isOfApp));
    const jobs = found.filter((_, i) => ofApp[i]);
    const end = start + pageSize;
    return { rows: await Promise.all(jobs.slice(start, end).map(withCustomer)), next: end < jobs.length && end };
  }
  const nothing = () => (filter || app
    ? empty("No job matches", "The server keeps the newest 100 jobs, and 100 replays of messages.")
    : empty("No jobs yet", "A replay, or a change, cancellation or purge of many deliveries, appears here."));
  const list = await live({
    signal,
    load,
    render: ({ rows, next }, refresh) => [rows.length > 0 ? jobTable(rows, refresh) : nothing(), pager("/jobs", query, next, ["Newest", "Older"])],
  });

  /** @param {Record<string, string>} values */
  async function onSubmit(values) {
    const typed = values.app.trim();
    await navigate(href("/jobs", { filter: values.filter.trim(), app: typed && await findCustomer(typed) }));
  }
  return [
    pageHeader("Jobs", { description: "Newest first. A job continues if you close this page.", actions: list.toggle }),
    form({ onSubmit, class: "stack tight", "aria-label": "Filter" },
      h("div", { class: "filters first" },
        input("ID, kind, destination or label", { name: "filter", type: "search", value: filter }),
        input("Application", { name: "app", value: app, placeholder: "name, UID or ID" }),
        h("div", { class: "row" },
          submitButton("Filter", ""),
          (filter || app) && h("a", { class: "button", href: href("/jobs") }, "Clear")))),
    list.element,
  ];
}
