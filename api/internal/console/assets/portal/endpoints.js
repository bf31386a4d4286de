// The list of endpoints.

import { path } from "../shared/api.js";
import { fill, h } from "../shared/dom.js";
import { count, percent } from "../shared/format.js";
import { table } from "../shared/table.js";
import { badge, empty, pageHeader } from "../shared/widgets.js";
import { app, may } from "./context.js";
import { link } from "./links.js";
import { pager, pageSize } from "./paging.js";

/** Returns an endpoint's URL without its password, for places where others may see the screen. */
export function shownURL({ url }) {
  return url.replace(/^(\w+:\/\/)[^/]*@/, "$1***@");
}

/** A link to an endpoint's view, with its description. */
export function endpointLink(endpoint) {
  return [
    link(path`/endpoints/${endpoint.id}`, shownURL(endpoint)),
    h("small", {}, endpoint.description),
  ];
}

function subscription({ eventTypes, channels }) {
  const brief = (names) =>
    (names.length > 3 ? `${names[0]} and ${names.length - 1} more` : names.join(", "));
  return [
    eventTypes ? brief(eventTypes) : "All event types",
    channels && h("small", {}, `Channels: ${brief(channels)}`),
  ];
}

function successRate(stats) {
  if (!stats) return h("span", { class: "muted" }, "Unknown");
  const total = stats.success + stats.fail;
  if (total === 0) return h("span", { class: "muted" }, "No attempts");
  return [`${percent(stats.success / total)} succeeded`, h("small", {}, count(total, "attempt"))];
}

// The list is useful without statistics, so it neither waits for them nor fails with them. They
// are loaded one after another, which leaves the browser's other connections to the next view.
function statsColumn(signal) {
  let queue = Promise.resolve();
  function cell({ id }) {
    // The blank line reserves the height of a success rate, so that most rows keep their place.
    const element = h("div", {}, h("span", { class: "muted" }, "Loading…"), h("small", {}, "\u00a0"));
    queue = queue.then(async () => {
      if (signal.aborted) return;
      fill(element, successRate(await app.get(path`/endpoint/${id}/stats`).catch(() => null)));
    });
    return element;
  }
  return { title: "Last 28 days", cell };
}

/** @type {import("../shared/router.js").View} */
export async function endpointsView({ query, signal }) {
  const page = await app.get("/endpoint", { limit: pageSize, iterator: query.iterator });
  const state = (e) => (e.disabled ? badge("neutral", "Disabled") : badge("good", "Enabled"));
  return [
    pageHeader("Endpoints", {
      description: "The URLs on your servers that receive webhooks.",
      actions: may("ManageEndpoint") &&
        link("/endpoints/new", "Add endpoint", { class: "button primary" }),
    }),
    table({
      label: "Endpoints",
      rows: page.data,
      columns: [
        { title: "Endpoint", class: "wide unlabelled", cell: endpointLink },
        { title: "Receives", class: "wide", cell: subscription },
        statsColumn(signal),
        { title: "State", cell: state },
      ],
      empty: empty("No endpoints yet", may("ManageEndpoint")
        ? "Add an endpoint, and each new event is sent to it as a signed POST request."
        : "Your access does not allow adding one."),
    }),
    pager(page, query),
  ];
}
