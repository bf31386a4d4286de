// One inbox. Its overview leads from the URL to the first request; its other views are an application's.

import { link } from "../../portal/links.js";
import { applicationRoutes } from "../../portal/routes.js";
import { path } from "../../shared/api.js";
import { conditionList, failureNotice, loadConditions } from "../../shared/conditions.js";
import { copyable } from "../../shared/copy.js";
import { h } from "../../shared/dom.js";
import { sentence } from "../../shared/format.js";
import { live } from "../../shared/live.js";
import { time } from "../../shared/time.js";
import { card, notice, pageHeader } from "../../shared/widgets.js";
import { framed, inboxKind } from "../customers/frame.js";
import { api, fanOut, may } from "../session.js";
import { inboxesView, newInboxView } from "./list.js";
import { loadProviders, providerOf } from "./providers.js";
import { acceptedCard, arrival, journalCard } from "./requests.js";
import { inboxSettingsView, secretCard } from "./settings.js";

/**
 * @typedef {import("./requests.js").Message} Message
 * @typedef {import("../../shared/conditions.js").List} List
 *
 * @typedef {object} Inbox As the API has it.
 * @property {string} id
 * @property {string | null} uid
 * @property {string} name
 * @property {string | null} url Null without full access.
 * @property {string} provider
 * @property {import("./providers.js").Rules} [rules]
 * @property {boolean} ready
 * @property {boolean} [secretIsPlaceholder]
 * @property {string} [oldSecretExpiresAt]
 * @property {string} [oldUrlExpiresAt]
 * @property {string | null} lastReceivedAt
 * @property {string[]} [warnings]
 * @property {string} createdAt
 */

/** How many messages are read to find the last received ones. Test events may be newer. */
const maxExamined = 16;

/**
 * @param {string} id
 * @returns {Promise<[Inbox, import("./requests.js").Journal, {data: Message[]}, {data: unknown[]}, List]>}
 */
function loadOverview(id) {
  return Promise.all([
    fanOut.get(path`/inbox/${id}`),
    fanOut.get(path`/inbox/${id}/request`),
    fanOut.get(path`/app/${id}/msg`, { limit: maxExamined, with_status: true, with_content: false }),
    fanOut.get(path`/app/${id}/endpoint`, { limit: 1 }),
    loadConditions(api, { app_id: id }),
  ]);
}

/**
 * @param {Inbox} inbox
 * @param {import("./providers.js").Provider} provider
 */
function urlCard({ url, oldUrlExpiresAt }, { setup }) {
  return card({ title: "URL", description: setup },
    url ? copyable("the URL", url) : h("p", {}, "Your access does not include the URL."),
    oldUrlExpiresAt && notice("info", "The old URL also works until ", time(oldUrlExpiresAt), ". The provider needs the new one by then."));
}

/** @param {import("../../shared/conditions.js").Condition} condition */
function endpointExtras({ subject: { type, id } }) {
  return { actions: type === "endpoint" && link(path`/endpoints/${id}`, "Open endpoint", { class: "button small" }) };
}

/** @type {import("../customers/frame.js").InnerView} */
async function overviewView({ signal }, customer) {
  const [{ id }, providers] = await Promise.all([customer, loadProviders()]);
  const view = await live({
    signal,
    load: () => loadOverview(id),
    render([inbox, journal, messages, endpoints, conditions]) {
      const provider = providerOf(providers, inbox);
      const received = messages.data.filter(({ test }) => !test);
      const setup = [urlCard(inbox, provider), secretCard(inbox, provider)];
      const requests = [
        h("div", { class: "stack tight", role: "status", "data-key": "arrival" }, arrival(journal, received[0])),
        acceptedCard(received),
        journalCard(id, journal),
      ];
      return [
        failureNotice(conditions),
        h("div", { class: "stack tight", "data-key": "conditions" },
          conditionList(conditions, endpointExtras),
          inbox.warnings && notice("warn", h("div", { class: "stack tight" }, inbox.warnings.map((text) => h("p", {}, sentence(text))))),
          endpoints.data.length === 0 && notice("info", h("span", {}, "It has no endpoint, so it only stores what arrives."),
            may("full") && link("/endpoints/new", "Add endpoint", { class: "button small" }))),
        received.length > 0 ? [requests, setup] : [setup, requests],
      ];
    },
  });
  return [pageHeader("Overview", { actions: view.toggle }), view.element];
}

/** The views of inboxes, by their routes in the console. */
export const inboxRoutes = {
  "/inboxes": inboxesView,
  "/inboxes/-/new": newInboxView, // "new" can be a uid
  "/inboxes/:app": framed(inboxKind, "/overview", overviewView),
  "/inboxes/:app/details": framed(inboxKind, "/details", inboxSettingsView),
  ...Object.fromEntries(Object.entries(applicationRoutes)
    .map(([route, view]) => [`/inboxes/:app${route === "/" ? "/endpoints" : route}`, framed(inboxKind, route, view)])),
};
