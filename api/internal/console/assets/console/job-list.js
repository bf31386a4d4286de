// All jobs that the server keeps of an account.

import { h } from "../shared/dom.js";
import { form, input, submitButton } from "../shared/form.js";
import { live } from "../shared/live.js";
import { navigate } from "../shared/router.js";
import { empty, pageHeader } from "../shared/widgets.js";
import { customerFinder, jobTable, jobTitle } from "./jobs.js";
import { pager } from "./listing.js";
import { api, href } from "./session.js";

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

/** @type {import("../shared/router.js").View} */
export async function jobListView({ query, signal }) {
  const { filter = "" } = query;
  const start = Number(query.cursor) || 0; // the API has a single page, so the cursor is a position in it
  const withCustomer = customerFinder();

  async function load() {
    /** @type {{data: Parameters<typeof jobTitle>[0][]}} */
    const { data } = await api.get("/jobs");
    const jobs = data.filter((job) => stringsOf([jobTitle(job), job]).some((text) => text.toLowerCase().includes(filter.toLowerCase())));
    const end = start + pageSize;
    return { rows: await Promise.all(jobs.slice(start, end).map(withCustomer)), next: end < jobs.length && end };
  }
  const nothing = () => (filter
    ? empty("No job matches", "The server keeps the newest 100 jobs, and 100 replays of messages.")
    : empty("No jobs yet", "A replay, or a change, cancellation or purge of many deliveries, appears here."));
  const list = await live({
    signal,
    load,
    render: ({ rows, next }, refresh) => [rows.length > 0 ? jobTable(rows, refresh) : nothing(), pager("/jobs", query, next, ["Newest", "Older"])],
  });

  /** @param {Record<string, string>} values */
  const onSubmit = (values) => navigate(href("/jobs", { filter: values.filter.trim() }));
  return [
    pageHeader("Jobs", { description: "Newest first. A job continues if you close this page.", actions: list.toggle }),
    form({ onSubmit, class: "one-filter", "aria-label": "Filter" },
      input("ID, kind, destination or label", { name: "filter", type: "search", value: filter }),
      submitButton("Filter", ""),
      filter && h("a", { class: "button", href: href("/jobs") }, "Clear")),
    list.element,
  ];
}
