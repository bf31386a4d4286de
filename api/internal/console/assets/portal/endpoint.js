// One endpoint, with tabs for its messages, attempts and settings.

import { path } from "../shared/api.js";
import { remedies } from "../shared/causes.js";
import { h, patch } from "../shared/dom.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { shortTime, time } from "../shared/time.js";
import { button, notice, pageHeader } from "../shared/widgets.js";
import { advancedCards } from "./advanced/cards.js";
import { certificateNotice } from "./advanced/credentials.js";
import { blockedNotice, loadOrder } from "./advanced/order.js";
import { attemptTable } from "./attempts.js";
import { app, isSender, may } from "./context.js";
import {
  filterForm, listParams, messageFields, nothingFound, resultFields, statusField,
} from "./filters.js";
import { headersCard } from "./headers.js";
import { dayCard, stateLine, stateReason, states, withHealth } from "./health.js";
import { href, tabs } from "./links.js";
import { messageColumns } from "./messages.js";
import { shownURL } from "./names.js";
import { pager } from "./paging.js";
import { enableButton, recoverDialog, replayDialog, resendButton } from "./resend.js";
import { restrictionCard } from "./restriction.js";
import { secretCard } from "./secret.js";
import { settingsCard, stopCard } from "./settings.js";
import { deliveryStatus } from "./status.js";
import { loadTasks, taskTable } from "./tasks.js";
import { testEventDialog } from "./test-event.js";

const advice = "A message appears here as soon as the sender creates it for this endpoint.";

const loadEndpoint = (id) => app.get(path`/endpoint/${id}`, { with_health: true }).then(withHealth);

/** Says what the endpoint's state means for its messages, and what helps. */
function consequence({ state, cause, lastSuccessAt, waitingFor, disabledReason }) {
  const mayRecover = may("CreateAttempts");
  switch (state) {
    case "disabled":
      return ["This endpoint is disabled and receives nothing. ",
        !disabledReason && "If that was not intended, check its attempts for failures. ",
        mayRecover && "Once it is enabled, you can send what it missed."];
    case "failing":
      if (remedies[cause?.error]) return remedies[cause.error];
      if (waitingFor === "order") return "Repair the server, then retry or skip the message that blocks the order.";
      return mayRecover && "Repair the server, then recover the failed messages to get them without waiting.";
    case "paused":
      return "Its messages wait until the sender resumes it.";
    case "idle":
      return "Nothing was sent to it in the last 24 hours.";
    case "healthy":
      return ["Last success: ", time(lastSuccessAt, shortTime) ?? "none yet", ".",
        waitingFor === "due" && mayRecover && " Recover the messages that wait for a retry to get them now."];
    default:
      return null;
  }
}

function stateNotice(endpoint) {
  const { health } = endpoint;
  const reason = stateReason(endpoint, true);
  const box = notice(endpoint.disabled ? "warn" : states[health.state][0],
    h("div", {},
      h("p", { class: "state" }, stateLine(health)),
      reason && h("p", {}, reason),
      h("p", {}, consequence(health))),
    endpoint.disabled && may("ManageEndpoint") && enableButton(endpoint));
  box.removeAttribute("role"); // a screen reader would announce every second of the countdown
  return box;
}

function heading(endpoint, tab) {
  const route = path`/endpoints/${endpoint.id}`;
  const isFailing = endpoint.health.state === "failing";
  return [
    pageHeader(shownURL(endpoint), {
      back: { href: href("/"), label: "All endpoints" },
      description: endpoint.description,
      actions: may("CreateAttempts") && !endpoint.disabled && [
        button("Recover failed messages", () => recoverDialog(endpoint), { class: isFailing && "primary" }),
        button("Replay messages", () => replayDialog(endpoint)),
        may("SendTestEvents") &&
          button("Send test event", () => testEventDialog(endpoint), { class: !isFailing && "primary" }),
      ],
    }),
    stateNotice(endpoint),
    tabs("Endpoint", [
      [route, "Overview"], [`${route}/attempts`, "Attempts"], [`${route}/settings`, "Settings"], [`${route}/advanced`, "Advanced"],
    ], route + tab),
  ];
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
export async function endpointMessagesView({ params: { id }, query, signal }) {
  const top = h("div", { class: "stack" });
  const [fields, list] = await Promise.all([messageFields(query), live({
    signal,
    load: () => Promise.all([
      loadEndpoint(id),
      app.get(path`/endpoint/${id}/msg`, { ...listParams(query), with_content: false }),
    ]).then(([endpoint, page]) => Promise.all([
      endpoint, page, loadTasks(endpoint.id), endpoint.features?.includes("order") && loadOrder(endpoint),
      certificateNotice(endpoint),
    ])),
    render([endpoint, page, tasks, order, expiry], refresh) {
      patch(top, heading(endpoint, ""), order && blockedNotice(endpoint, order, refresh), expiry,
        taskTable(tasks, refresh), dayCard(endpoint.health));
      return [messageTable(endpoint, page, query), pager(page, query)];
    },
  })]);
  return [top, listHeading("Messages", list), filterForm(query, statusField(query), fields), list.element];
}

/** @type {import("../shared/router.js").View} */
export async function endpointAttemptsView({ params: { id }, query, signal }) {
  const top = h("div", { class: "stack" });
  const [fields, list] = await Promise.all([messageFields(query), live({
    signal,
    load: () => Promise.all([
      loadEndpoint(id),
      app.get(path`/attempt/endpoint/${id}`, { ...listParams(query), with_msg: true }),
    ]),
    render([endpoint, page]) {
      patch(top, heading(endpoint, "/attempts"));
      return attemptTable(page, query);
    },
  })]);
  return [top, listHeading("Attempts", list), filterForm(query, resultFields(query), fields), list.element];
}

/** @type {import("../shared/router.js").View} */
export async function endpointSettingsView({ params: { id } }) {
  const endpoint = await loadEndpoint(id);
  return [
    heading(endpoint, "/settings"),
    settingsCard(endpoint),
    isSender && restrictionCard(endpoint),
    secretCard(endpoint),
    await headersCard(endpoint),
    may("ManageEndpoint") && stopCard(endpoint),
  ];
}

/** @type {import("../shared/router.js").View} */
export async function endpointAdvancedView({ params: { id }, signal }) {
  const endpoint = await loadEndpoint(id);
  return [heading(endpoint, "/advanced"), await advancedCards(endpoint, signal)];
}
