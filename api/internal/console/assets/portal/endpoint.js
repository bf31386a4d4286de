// One endpoint, with tabs for its messages, attempts and settings.

import { path } from "../shared/api.js";
import { h, patch } from "../shared/dom.js";
import { number, percent } from "../shared/format.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { button, figures, notice, pageHeader } from "../shared/widgets.js";
import { attemptTable } from "./attempts.js";
import { app, isSender, may } from "./context.js";
import { shownURL } from "./endpoints.js";
import {
  filterForm, listParams, messageFields, nothingFound, resultFields, statusField,
} from "./filters.js";
import { headersCard } from "./headers.js";
import { href, link, tabs } from "./links.js";
import { messageColumns } from "./messages.js";
import { pager } from "./paging.js";
import { recoverDialog, replayDialog, resendButton } from "./resend.js";
import { restrictionCard } from "./restriction.js";
import { secretCard } from "./secret.js";
import { enableButton, settingsCard, stopCard } from "./settings.js";
import { deliveryStatus } from "./status.js";
import { loadTasks, taskTable } from "./tasks.js";
import { testEventDialog } from "./test-event.js";

const disabledReasons = {
  failing: "Its attempts kept failing.",
  receiver: "Your server asked for that with the response header webhook-delivery: disable.",
};

const statsIntervalMs = 10_000;
const advice = "A message appears here as soon as the sender creates it for this endpoint.";

function heading(endpoint, tab) {
  const route = path`/endpoints/${endpoint.id}`;
  return [
    pageHeader(shownURL(endpoint), {
      back: { href: href("/"), label: "All endpoints" },
      description: endpoint.description,
      actions: may("CreateAttempts") && !endpoint.disabled && [
        button("Recover failed messages", () => recoverDialog(endpoint)),
        button("Replay messages", () => replayDialog(endpoint)),
        button("Send test event", () => testEventDialog(endpoint), { class: "primary" }),
      ],
    }),
    endpoint.disabled && notice("warn",
      h("span", {}, "This endpoint is disabled and receives nothing. ",
        disabledReasons[endpoint.disabledReason]
          ?? "If you did not disable it, check its attempts for repeated failures."),
      may("ManageEndpoint") && enableButton(endpoint)),
    tabs("Endpoint",
      [[route, "Overview"], [`${route}/attempts`, "Attempts"], [`${route}/settings`, "Settings"]],
      route + tab),
  ];
}

/** Statistics cost the server more than a page of messages, so they are loaded less often. */
function statsLoader(route) {
  let last = { at: 0 };
  return async () => {
    if (Date.now() - last.at > statsIntervalMs) {
      last = { stats: await app.get(`${route}/stats`), at: Date.now() };
    }
    return last.stats;
  };
}

function statistics({ success, fail, pending, sending }) {
  const total = success + fail;
  return figures([
    { label: "Succeeded", value: number(success) },
    { label: "Failed", value: number(fail) },
    { label: "Success rate", value: percent(total > 0 ? success / total : null) },
    { label: "Waiting", value: number(pending + sending), note: "messages" },
  ]);
}

const listHeading = (title, list) =>
  h("div", { class: "row spread" }, h("h2", {}, title), list.toggle);

function messageTable(endpoint, page, query) {
  return table({
    label: "Messages",
    rows: page.data,
    key: (message) => message.id,
    columns: [
      ...messageColumns,
      { title: "Status", cell: (message) => deliveryStatus(message, endpoint) },
      { title: "Actions", class: "actions", cell: (m) => resendButton(m, endpoint) },
    ],
    empty: nothingFound(query, "messages", advice),
  });
}

/** @type {import("../shared/router.js").View} */
export async function endpointMessagesView({ params, query, signal }) {
  const route = path`/endpoint/${params.id}`;
  const [endpoint, fields] = await Promise.all([app.get(route), messageFields(query)]);
  const stats = h("div");
  const tasks = h("div", { class: "stack" });
  const loadStats = statsLoader(route);
  const list = await live({
    signal,
    load: () => Promise.all([
      app.get(`${route}/msg`, { ...listParams(query), with_content: false }),
      loadStats(),
      loadTasks(endpoint.id),
    ]),
    render([page, counts, recent], refresh) {
      patch(tasks, taskTable(recent, refresh));
      tasks.hidden = recent.length === 0;
      patch(stats, statistics(counts));
      return [messageTable(endpoint, page, query), pager(page, query)];
    },
  });
  return [
    heading(endpoint, ""),
    h("h2", {}, "Attempts in the last 28 days"),
    stats,
    tasks,
    listHeading("Messages", list),
    filterForm(query, statusField(query), fields),
    list.element,
  ];
}

/** @type {import("../shared/router.js").View} */
export async function endpointAttemptsView({ params: { id }, query, signal }) {
  const [endpoint, fields] =
    await Promise.all([app.get(path`/endpoint/${id}`), messageFields(query)]);
  const subject = {
    title: "Message",
    cell: ({ msgId }) => link(path`/messages/${msgId}`, h("code", {}, msgId)),
  };
  const list = await live({
    signal,
    load: () => app.get(path`/attempt/endpoint/${id}`, listParams(query)),
    render: (page) => attemptTable(page, query, subject,
      "Each request to this endpoint appears here with its response."),
  });
  return [
    heading(endpoint, "/attempts"),
    listHeading("Attempts", list),
    filterForm(query, resultFields(query), fields),
    list.element,
  ];
}

/** @type {import("../shared/router.js").View} */
export async function endpointSettingsView({ params: { id } }) {
  const endpoint = await app.get(path`/endpoint/${id}`);
  return [
    heading(endpoint, "/settings"),
    settingsCard(endpoint),
    isSender && restrictionCard(endpoint),
    secretCard(endpoint),
    await headersCard(endpoint),
    may("ManageEndpoint") && stopCard(endpoint),
  ];
}
