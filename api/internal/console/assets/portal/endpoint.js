// One endpoint, with tabs for its messages, attempts and settings.

import { path } from "../shared/api.js";
import { remedies } from "../shared/causes.js";
import { conditionBox, failureNotice, loadConditions, ofEndpoint } from "../shared/conditions.js";
import { h, patch } from "../shared/dom.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { shortTime, time } from "../shared/time.js";
import { trafficCard } from "../shared/traffic.js";
import { badge, button, empty, pageHeader } from "../shared/widgets.js";
import { advancedCards } from "./advanced/cards.js";
import { firstInLine, loadOrder } from "./advanced/order.js";
import { attemptTable } from "./attempts.js";
import { app, isSender, may } from "./context.js";
import {
  filterForm, isFiltered, listParams, messageFields, nothingFound, resultFields, statusField,
} from "./filters.js";
import { headersCard } from "./headers.js";
import { backlog, plainState, stateReason } from "./health.js";
import { href, link, tabs } from "./links.js";
import { messageColumns } from "./messages.js";
import { endpointName } from "./names.js";
import { pager } from "./paging.js";
import { backlogLoader, backlogTables } from "./polling/consumers.js";
import { connectionCards } from "./polling/token.js";
import { enableButton, missedLoader, replayButton, replayDialog } from "./resend.js";
import { restrictionCard } from "./restriction.js";
import { secretCard } from "./secret.js";
import { settingsCard, stopCard } from "./settings.js";
import { deliveryStatus } from "./status.js";
import { loadTasks, taskTable } from "./tasks.js";
import { testEventDialog } from "./test-event.js";

const advice = "A message appears here as soon as the sender creates it for this endpoint, unless the endpoint is disabled.";

/** Loads an endpoint with its health, and its application's conditions. */
async function loadEndpoint(id) {
  const [endpoint, conditions] = await Promise.all([app.get(path`/endpoint/${id}`, { with_health: true }), loadConditions(app)]);
  return { ...endpoint, conditions };
}

/**
 * Loads an endpoint's traffic. A short range spares the server the route's other counts.
 * @type {(id: string, period: string) => Promise<import("../shared/traffic.js").Stats | undefined>}
 */
const loadTraffic = async (id, period) =>
  (await app.get(path`/endpoint/${id}/stats`, { period, since: new Date(Date.now() - 60_000).toISOString() })).traffic;

/** Says what the endpoint's plain state means for its messages, and what helps. */
function consequence({ state, lastSuccessAt, waitingFor }) {
  const mayReplay = may("CreateAttempts");
  switch (state) {
    case "disabled":
      return ["It receives nothing. ", mayReplay && "Once it is enabled, you can replay what it missed."];
    case "paused":
      return "Its messages wait until the sender resumes it.";
    case "idle":
      return "No attempt was made in the last 24 hours.";
    case "unknown":
      return null;
    default:
      return ["Last success: ", time(lastSuccessAt, shortTime) ?? "none yet", ".",
        waitingFor === "due" && mayReplay && " Replay the messages that wait for a retry to get them now."];
  }
}

/** Is consequence for a polling endpoint. */
function pollingConsequence({ state, lastSuccessAt }) {
  return state === "disabled"
    ? "It gets no new messages."
    : ["Last confirmation by a consumer: ", time(lastSuccessAt, shortTime) ?? "none yet", "."];
}

/** Returns the link to a condition's next step, if that is on another tab. */
function stepLink({ id }, { kind }) {
  const style = { class: "button small" };
  if (kind === "endpoint_filtered" || kind === "filter_never_matches") return link(path`/endpoints/${id}/filter`, "Open the filter", style);
  return kind === "certificate_expiring" && link(path`/endpoints/${id}/advanced`, "Show certificates", style);
}

/** The kinds of conditions whose cause the endpoint's health gives too, with a link to the attempt. */
const kindsInHealth = ["endpoint_failing", "endpoint_blocked", "endpoint_disabled"];

/** Shows the endpoint's conditions, or its plain state. The first box also has the facts about its messages. */
function stateBoxes(endpoint, first) {
  const { health, conditions } = endpoint;
  const plain = plainState(endpoint, health.state, conditions);
  const isInHealth = ({ kind }) => kindsInHealth.includes(kind);
  const own = ofEndpoint(conditions, endpoint).toSorted((a, b) => isInHealth(b) - isInHealth(a));
  const reason = stateReason(endpoint, true);
  const sentences = [reason, backlog(health), remedies[health.cause?.error]].filter(Boolean);
  const facts = first || (sentences.length > 0 && h("p", {}, sentences.map((sentence) => [sentence, " "])));
  const enable = endpoint.disabled && may("ManageEndpoint") && enableButton(endpoint);
  function explanation(condition) {
    if (condition.kind === "destination_paused") return null; // its cause counts the waiting messages
    return isInHealth(condition) && (first || reason) ? facts : [h("p", {}, condition.cause), facts];
  }
  return [
    failureNotice(conditions),
    plain && h("div", { class: `notice stack tight ${plain[0]}` },
      h("p", { class: "state" }, badge(...plain), " ", endpoint.polling ? pollingConsequence(health) : consequence(health)),
      facts,
      enable && h("div", {}, enable)),
    own.map((condition, i) => conditionBox(condition, {
      explanation: i === 0 && !plain && explanation(condition),
      actions: condition.kind === "endpoint_disabled" ? enable : stepLink(endpoint, condition),
    })),
  ];
}

/** The top of each tab. first describes the message that holds up an order. */
function heading(endpoint, tab, first) {
  const route = path`/endpoints/${endpoint.id}`;
  const shouldReplay = endpoint.health.state === "failing";
  return [
    pageHeader(endpointName(endpoint), {
      back: { href: href("/"), label: "All endpoints" },
      description: endpoint.description,
      actions: may("CreateAttempts") && !endpoint.disabled && [
        !endpoint.polling && button("Replay", () => replayDialog(endpoint), { class: shouldReplay && "primary" }),
        may("SendTestEvents") &&
          button("Send test event", () => testEventDialog(endpoint), { class: !shouldReplay && "primary" }),
      ],
    }),
    stateBoxes(endpoint, first),
    tabs("Endpoint", [
      [route, "Overview"], !endpoint.polling && [`${route}/attempts`, "Attempts"],
      [`${route}/settings`, "Settings"], [`${route}/advanced`, "Advanced"],
    ].filter(Boolean), route + tab),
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
      { title: "Actions", class: "actions", cell: (m) => replayButton(m, endpoint) },
    ],
    empty: isFiltered(query) ? nothingFound(query, "messages") : empty("No message was sent to it yet", advice),
  });
}

/** @type {import("../shared/router.js").View} */
export async function endpointOverview(visit) {
  const { polling } = await app.get(path`/endpoint/${visit.params.id}`);
  return (polling ? consumersView : messagesView)(visit);
}

/** @type {import("../shared/router.js").View} */
async function consumersView({ params: { id }, query, signal }) {
  const top = h("div", { class: "stack" });
  const loadBacklog = backlogLoader(id, query.consumer);
  const list = await live({
    signal,
    load: () => Promise.all([loadEndpoint(id), loadBacklog()]),
    render([endpoint, loaded], refresh) {
      patch(top, heading(endpoint, ""));
      return backlogTables(endpoint.id, loaded, refresh);
    },
  });
  return [top, listHeading("Consumers", list), list.element];
}

/** @type {import("../shared/router.js").View} */
async function messagesView({ params: { id }, query, signal }) {
  const loadMissed = missedLoader();
  const top = h("div", { class: "stack" });
  const [fields, traffic, list] = await Promise.all([messageFields(query), trafficCard(signal, (period) => loadTraffic(id, period)), live({
    signal,
    async load() {
      const [endpoint, page] = await Promise.all([
        loadEndpoint(id),
        app.get(path`/endpoint/${id}/msg`, { ...listParams(query), with_content: false }),
      ]);
      const [tasks, order] = await Promise.all([loadTasks(endpoint.id), endpoint.features?.includes("order") && loadOrder(endpoint)]);
      return [endpoint, page, tasks, order, await loadMissed(endpoint, tasks)];
    },
    render([endpoint, page, tasks, order, missed], refresh) {
      patch(top, heading(endpoint, "", order && firstInLine(endpoint, order, refresh)), missed, taskTable(tasks, refresh));
      return [messageTable(endpoint, page, query), pager(page, query)];
    },
  })]);
  return [top, traffic, listHeading("Messages", list), filterForm(query, statusField(query), fields), list.element];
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
    await settingsCard(endpoint),
    endpoint.polling
      ? await connectionCards(endpoint)
      : [isSender && restrictionCard(endpoint), secretCard(endpoint), await headersCard(endpoint)],
    may("ManageEndpoint") && stopCard(endpoint),
  ];
}

/** @type {import("../shared/router.js").View} */
export async function endpointAdvancedView({ params: { id }, signal }) {
  const endpoint = await loadEndpoint(id);
  return [heading(endpoint, "/advanced"), await advancedCards(endpoint, signal)];
}
