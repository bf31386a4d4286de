// The list of an account's inboxes, and the form that adds one.

import { path } from "../../shared/api.js";
import { failureNotice, loadConditions } from "../../shared/conditions.js";
import { h } from "../../shared/dom.js";
import { guardEdits } from "../../shared/edits.js";
import { form, input, onlyIf, submitButton } from "../../shared/form.js";
import { live } from "../../shared/live.js";
import { navigate } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { badge, empty, pageHeader } from "../../shared/widgets.js";
import { conditionsCell } from "../customers/customers.js";
import { pager, shorten } from "../listing.js";
import { api, fanOut, href, may } from "../session.js";
import { loadProviders, providerField, providerOf, readRules, ruleFields } from "./providers.js";

/** @typedef {import("./inbox.js").Inbox} Inbox */

const pageSize = 50;

/**
 * @param {string} [cursor]
 * @returns {Promise<[{data: Inbox[], done: boolean, iterator: string}, import("../../shared/conditions.js").List]>}
 */
async function loadPage(cursor) {
  const page = await fanOut.get("/inbox", { order: "descending", limit: pageSize, iterator: cursor });
  const ids = page.data.map((/** @type {Inbox} */ { id }) => id).join();
  return [page, ids ? await loadConditions(api, { app_id: ids }) : { data: [], kinds: [] }];
}

/** @type {import("../../shared/router.js").View} */
export async function inboxesView({ query, signal }) {
  const providers = await loadProviders();
  const list = await live({
    signal,
    interval: 5000,
    load: () => loadPage(query.cursor),
    render: ([page, conditions]) => [
      failureNotice(conditions),
      table({
        label: "Inboxes",
        rows: page.data,
        key: ({ id }) => id,
        columns: [
          { title: "Inbox", class: "wide", cell: ({ id, name }) => h("a", { href: href(path`/inboxes/${id}`) }, shorten(name)) },
          { title: "Provider", cell: (inbox) => providerOf(providers, inbox).title },
          { title: "State", cell: ({ ready, secretIsPlaceholder }) => (ready && !secretIsPlaceholder ? "Set up" : badge("warn", "Needs its secret")) },
          { title: "Conditions", class: "wide", cell: (inbox) => conditionsCell(inbox, conditions) },
          { title: "Last received", cell: ({ lastReceivedAt }) => time(lastReceivedAt) ?? "Nothing yet" },
        ],
        empty: empty("No inboxes yet", "Add one for each service that sends you webhooks, such as Stripe or GitHub. They then wait while your handler is down."),
      }),
      pager("/inboxes", query, !page.done && page.iterator, ["Newest", "Older"]),
    ],
  });
  return [
    pageHeader("Inboxes", {
      description: "An inbox verifies a provider's webhooks, stores them, and forwards them to your handler.",
      actions: [list.toggle, may("full") && h("a", { class: "button primary", href: href("/inboxes/-/new") }, "Add inbox")],
    }),
    list.element,
  ];
}

/** @param {Record<string, string>} values */
async function create(values) {
  const { provider, uid, forwardTo } = values;
  const { id } = await fanOut.post("/inbox", {
    provider, uid: uid.trim(), ...(forwardTo.trim() && { forwardTo }), ...(provider === "custom" && { rules: readRules(values) }),
  });
  await navigate(href(path`/inboxes/${id}`), { replace: true });
}

/** @type {import("../../shared/router.js").View} */
export async function newInboxView() {
  const header = pageHeader("New inbox", {
    back: { href: href("/inboxes"), label: "All inboxes" },
    description: "The next page has its URL, and asks for the provider's secret.",
  });
  if (!may("full")) return [header, empty("Your access does not allow this")];
  return [header, guardEdits(form({ onSubmit: create, class: "card stack endpoint-form" },
    providerField(await loadProviders()),
    onlyIf(({ provider }) => provider === "custom", ruleFields()),
    input("Name", { name: "uid", required: true, autocapitalize: "off", placeholder: "stripe-live", hint: "Letters, digits, periods, hyphens and underscores." }),
    input("Forward to", {
      name: "forwardTo", inputmode: "url", autocapitalize: "off", placeholder: "https://example.com/webhooks",
      hint: "Optional. Your handler's URL, which becomes the inbox's first endpoint. You can add others later, also to poll.",
    }),
    h("div", { class: "row" }, submitButton("Add inbox"), h("a", { class: "button", href: href("/inboxes") }, "Cancel"))))];
}
