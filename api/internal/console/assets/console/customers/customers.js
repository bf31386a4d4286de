// The list of an account's customers, which the API calls applications.

import { path } from "../../shared/api.js";
import { conditionBox, failureNotice, isComplete, loadConditions, toneOf } from "../../shared/conditions.js";
import { h } from "../../shared/dom.js";
import { form, input, submitButton } from "../../shared/form.js";
import { navigate } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { badge, button, empty, idText, notice, pageHeader } from "../../shared/widgets.js";
import { pager, shorten } from "../listing.js";
import { nextStep } from "../next-step.js";
import { api, fanOut, href, may } from "../session.js";
import { createCustomer } from "./form.js";

/** @typedef {Pick<import("./customer.js").Customer, "id" | "uid" | "name" | "createdAt">} Row */

const pageSize = 50;

/**
 * Shows each kind of a customer's conditions once, with their number.
 * @param {Row} row
 * @param {import("../../shared/conditions.js").List} list
 */
export function conditionsCell({ id }, list) {
  const own = list.data.filter(({ subject }) => subject.application?.id === id);
  if (own.length === 0) return h("span", { class: "muted" }, isComplete(list) ? "None" : "Unknown");
  return h("span", { class: "row" }, [...new Set(own.map(({ kind }) => kind))].map((kind) => {
    const [first, ...others] = own.filter((condition) => condition.kind === kind);
    return badge(toneOf(first), first.title + (others.length > 0 ? ` (${others.length + 1})` : ""));
  }));
}

/**
 * @param {Row[]} rows
 * @param {Node} nothing
 */
async function customerTable(rows, nothing) {
  if (rows.length === 0) return nothing;
  const list = await loadConditions(api, { app_id: rows.map(({ id }) => id).join() });
  const ofServer = list.data.filter(({ subject }) => !subject.application);
  return [failureNotice(list), ofServer.map((condition) => conditionBox(condition)), table({
    label: "Applications",
    rows,
    columns: [
      {
        title: "Application",
        class: "wide",
        cell: ({ id, name }) => h("a", { href: href(path`/apps/${id}`) }, shorten(name)),
      },
      { title: "Conditions", class: "wide", cell: (row) => conditionsCell(row, list) },
      { title: "UID", class: "wide", cell: ({ uid }) => uid && h("code", {}, uid) },
      { title: "ID", class: "muted", cell: ({ id }) => idText(id) },
      { title: "Created", cell: (row) => time(row.createdAt) },
    ],
  })];
}

/** @param {Record<string, string>} query */
async function newest(query) {
  const page = await fanOut.get("/app", { order: "descending", limit: pageSize, iterator: query.cursor });
  const nothing = query.cursor
    ? empty("No older applications")
    : empty("No applications yet", "Create one for each customer. It has its own endpoints, messages and portal.", nextStep("customer"));
  return [await customerTable(page.data, nothing), pager("/apps", query, !page.done && page.iterator, ["Newest", "Older"])];
}

/** @param {string} text */
async function matching(text) {
  /** @type {{data: {application: Row, created_at: string, provider?: string}[], complete: boolean, more: boolean}} */
  const { data, complete, more } = await api.get("/search", { q: text, kind: "application", limit: pageSize });
  const rows = data.filter(({ provider }) => !provider).map(({ application, created_at }) => ({ ...application, createdAt: created_at }));
  return [
    await customerTable(rows, empty("No application matches", "Try the start of a word in the name, the UID or the ID.")),
    (more || !complete) && notice("info", "More applications may match. Type more of the name or UID."),
  ];
}

/** @type {import("../../shared/router.js").View} */
export async function customersView({ query }) {
  /** @param {Record<string, string>} values */
  const onSubmit = ({ filter }) => navigate(href("/apps", { filter: filter.trim() }));
  const list = await (query.filter ? matching(query.filter) : newest(query)).catch((error) => {
    if (error.status !== 400) throw error;
    return notice("bad", error.message);
  });
  return [
    pageHeader("Applications", {
      description: `${query.filter ? "Best match" : "Newest"} first.`,
      actions: may("full") && button("Create application", createCustomer, { class: "primary" }),
    }),
    form({ onSubmit, class: "one-filter", "aria-label": "Filter" },
      input("Name, UID or ID", { name: "filter", type: "search", value: query.filter }),
      submitButton("Filter", ""),
      query.filter && h("a", { class: "button", href: href("/apps") }, "Clear")),
    list,
  ];
}
