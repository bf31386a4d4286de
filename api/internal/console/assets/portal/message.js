// One message: its payload, and its status and attempts at each endpoint.

import { path } from "../shared/api.js";
import { h, patch } from "../shared/dom.js";
import { live } from "../shared/live.js";
import { time } from "../shared/time.js";
import { badge, button, card, facts, idText, notice, pageHeader } from "../shared/widgets.js";
import { skipReasons } from "./advanced/filter.js";
import { advancedLink } from "./advanced/setting.js";
import { messageTimeline } from "./attempts.js";
import { app, isInbox, may } from "./context.js";
import { jsonCard } from "./json.js";
import { href } from "./links.js";
import { endpointLink, endpointName, messageName } from "./names.js";
import { pager } from "./paging.js";
import { receiptLog } from "./polling/receipts.js";
import { loadRequest, receivedBody, receivedHead } from "./received.js";
import { enableButton, replayButton, sendToDialog } from "./resend.js";
import { explainDelivery, failed, messageStatus } from "./status.js";
import { refusedTestNotice } from "./test-event.js";

const limit = 50;

const isExpired = ({ payload }) => payload.expired === true && Object.keys(payload).length === 1;

/** Loads a message with its payload. That of an inbox is in `request`, since it need not be JSON. */
async function loadMessage(id) {
  if (!isInbox || !may("ViewPayloads")) return app.get(path`/msg/${id}`);
  const [message, request] = await Promise.all([app.get(path`/msg/${id}`, { with_content: false }), loadRequest(id)]);
  return request ? { ...message, request } : { ...message, payload: { expired: true } };
}

function receivedCard({ request, test }) {
  return request && !test && card({
    title: "Received request",
    description: `${request.verifiedBy ? "The inbox has verified it." : "The inbox has not verified it."} Signatures, cookies and credentials are not shown.`,
  }, receivedHead(request));
}

function payloadCard(message) {
  if (message.request) return card({ title: "Payload" }, receivedBody(message.request));
  const reason = !may("ViewPayloads") ? "Your access does not include payloads."
    : isExpired(message) && "The payload has expired or was deleted, so the message cannot be replayed.";
  return reason ? card({ title: "Payload" }, h("p", {}, reason)) : jsonCard("Payload", message.payload);
}

function summary(message, status) {
  return h("div", { class: "columns message" },
    card({ title: "Details" }, facts([
      ["Status", status],
      ["Message ID", idText(message.id)],
      ["Created", time(message.timestamp)],
      ["Event ID", message.eventId],
      ["Content type", message.contentType],
      ["Channels", message.channels?.join(", ")],
      ["Tags", message.tags?.join(", ")],
    ])),
    payloadCard(message));
}

function unmatchedNotice(message, { exact }) {
  return notice("warn",
    h("span", {}, h("strong", {}, "This message matched no endpoint. "),
      "When it was accepted, no ", exact === false && "enabled ",
      "endpoint subscribed to its event type", message.channels && " in its channels", "."),
    may("CreateAttempts") && !isExpired(message) && button("Send to an endpoint", () => sendToDialog(message)));
}

/**
 * Collects a message's attempts. One request has the newest at all endpoints, which usually are
 * all that there are. An endpoint's earlier ones are loaded on request.
 */
function attemptLog(messageID) {
  const route = path`/attempt/msg/${messageID}`;
  const byID = new Map();
  const lastPages = new Map(); // by endpoint
  let complete = false;
  const add = (attempts) => attempts.forEach((attempt) => byID.set(attempt.id, attempt));
  return {
    async loadNewest() {
      const page = await app.get(route, { limit });
      add(page.data);
      complete = page.done;
    },
    async loadEarlier(endpoint) {
      const page = await app.get(route, { limit, endpoint_id: endpoint, iterator: lastPages.get(endpoint)?.iterator });
      add(page.data);
      lastPages.set(endpoint, page);
    },
    loadOne: async (id) => add([await app.get(path`/msg/${messageID}/attempt/${id}`)]),
    hasMore: (endpoint) => !complete && !lastPages.get(endpoint)?.done,
    at: (endpoint) => [...byID.values()].filter(({ endpointId }) => endpointId === endpoint)
      .sort((a, b) => new Date(b.timestamp) - new Date(a.timestamp)),
  };
}

function actions(message, endpoint) {
  if (endpoint.deleted) return badge("neutral", "Endpoint deleted");
  if (endpoint.disabled) {
    return [badge("neutral", "Endpoint disabled"), may("ManageEndpoint") && enableButton(endpoint)];
  }
  return !isExpired(message) && replayButton(message, endpoint);
}

/** Shows what has become of the message at an endpoint, which has the fields of its status too. */
function endpointSection(message, endpoint, attempts, openID, more, skipReason) {
  const [tone, name, ...lines] =
    explainDelivery(endpoint.deleted ? { ...endpoint, nextAttempt: null } : endpoint, endpoint);
  return h("section", { class: "card stack", "aria-label": `${endpointName(endpoint)}, ${endpoint.id}`, "data-key": endpoint.id },
    h("div", { class: "card-header" },
      h("div", {},
        h("h2", {}, endpoint.deleted ? endpointName(endpoint) : endpointLink(endpoint)),
        h("p", { class: "muted" }, endpoint.description)),
      h("div", { class: "row" }, actions(message, endpoint))),
    h("p", {}, badge(tone, name), lines.map((line) => [" ", line, "."])),
    skipReason,
    refusedTestNotice(message, endpoint, attempts[0]),
    endpoint.waitingFor === "order" && !endpoint.deleted && h("p", {}, advancedLink(endpoint, "Show what it waits for")),
    attempts.length > 0 && messageTimeline(message, attempts, openID),
    more && h("div", {}, button("Show more attempts", more, { class: "small" })));
}

/** Lists a page of the message's endpoints. The one that the query names is first, and unfolded. */
function endpointSections(message, endpoints, log, skips, query, refresh) {
  const isWanted = (endpoint) => endpoint.id === query.endpoint;
  return endpoints.toSorted((a, b) => isWanted(b) - isWanted(a)).map((endpoint) => {
    const attempts = log.at(endpoint.id);
    const unfold = isWanted(endpoint) || endpoints.length === 1 || attempts[0]?.status === failed;
    const linked = attempts.find(({ id }) => id === query.attempt);
    const more = !endpoint.skipped && log.hasMore(endpoint.id) &&
      (() => log.loadEarlier(endpoint.id).then(refresh));
    return endpointSection(message, endpoint, attempts, unfold && (linked ?? attempts[0])?.id, more, skips.show(endpoint));
  });
}

/** @type {import("../shared/router.js").View} */
export async function messageView({ params: { id }, query, signal }) {
  const route = path`/msg/${id}`;
  const log = attemptLog(id);
  const skips = skipReasons(id);
  const receipts = receiptLog(id);
  const status = h("div");
  const warning = h("div");
  // The payload can be large, so it is loaded once.
  const once = Promise.all([loadMessage(id), query.attempt && log.loadOne(query.attempt)]);
  const deliveries = await live({
    signal,
    load: () => Promise.all([
      once,
      app.get(route, { with_status: true, with_content: false }),
      app.get(`${route}/endpoint`, { with_skipped: true, limit, iterator: query.iterator })
        .then((page) => skips.load(page.data).then(() => page)),
      log.loadNewest(),
      receipts.load(),
    ]),
    render([[message], current, page], refresh) {
      patch(status, messageStatus(current, { withWait: false })); // each endpoint's section has its own
      patch(warning, current.delivery.status === "unmatched" && unmatchedNotice(message, current.delivery));
      return [
        !query.iterator && receipts.show(),
        endpointSections(message, page.data, log, skips, query, refresh),
        pager(page, query, ["First endpoints", "More endpoints"]),
      ];
    },
  });
  const [message] = await once;
  return [
    pageHeader(messageName(message), {
      back: { href: href("/messages"), label: "All messages" },
      actions: deliveries.toggle,
    }),
    warning,
    summary(message, status),
    receivedCard(message),
    deliveries.element,
  ];
}
