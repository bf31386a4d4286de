// Shows an endpoint's payload filter, and what it makes of a message.

import { path } from "../../shared/api.js";
import { warningNotices } from "../../shared/attempts.js";
import { h } from "../../shared/dom.js";
import { card, notice } from "../../shared/widgets.js";
import { app, may } from "../context.js";
import { jsonBlock } from "../json.js";
import { href, link } from "../links.js";
import { operators, toConditions } from "./conditions.js";
import { removeButton, routeOf } from "./setting.js";

/** @typedef {{matches: boolean, field: string | null, reason?: string | null}} Verdict */

/** How many endpoints of a message get the reason for their skip. Each takes a request. */
const maxExplained = 5;

/**
 * Warns if the browser cannot have read the digits of a filter exactly.
 * @param {unknown} filter
 */
export function roundingNotice(filter) {
  return !("rawJSON" in JSON) && /[:,[]-?[\d.]{16}|\de\+/.test(JSON.stringify(filter)) &&
    notice("warn", "This browser rounds the long numbers of a saved filter. Enter them again before you save, or use a newer browser.");
}

/** @param {unknown} filter */
function describe(filter) {
  const form = toConditions(filter);
  if (!form) return jsonBlock("Filter", filter);
  return h("ul", { class: "conditions", "aria-label": "Conditions" }, form.conditions.map(({ field, operator, value }, i) =>
    h("li", {}, i > 0 && (form.any ? "or " : "and "), h("code", {}, field), ` ${operators[operator][0]} `, value && h("code", {}, value))));
}

/** @param {import("./setting.js").Endpoint} endpoint */
export async function filterCard(endpoint) {
  const route = routeOf(endpoint, "filter");
  const { filter, warnings } = await app.get(route);
  /** @param {string} text */
  const open = (text) => link(path`/endpoints/${endpoint.id}/filter`, text, { class: "button" });
  return card({
    title: "Payload filter",
    description: filter ? "The endpoint gets only the messages that match." : "Receive only the messages whose payload meets conditions.",
    actions: may("ManageEndpoint")
      ? [open(filter ? "Edit filter" : "Add filter"),
        filter && removeButton("filter", "The endpoint gets new messages whatever their payload.", () => app.delete(route))]
      : filter && open("Try filter"),
  }, filter && [roundingNotice(filter), warningNotices(warnings), describe(filter)]);
}

/**
 * Names the condition that a message fails, as a sentence.
 * @param {Verdict} verdict
 */
export function failedCondition({ field, reason }) {
  if (reason) return [`It fails because ${reason.replace(/^data\./, "the payload's ")}.`];
  if (!field || field === "$not") return ["It meets a condition under ", h("code", {}, "$not"), "."];
  const inPayload = field.startsWith("data.");
  return ["It fails the condition on ", inPayload && "the payload's ", h("code", {}, field.replace(/^data\./, "")), "."];
}

/**
 * Explains why filters have left a message out. The server stores no reason, so it tries the present filters.
 * @param {string} messageID
 */
export function skipReasons(messageID) {
  /** @type {Map<string, Verdict | null>} */
  const verdicts = new Map();
  return {
    /** @param {{id: string, skipped?: string, deleted?: boolean}[]} endpoints */
    async load(endpoints) {
      const skipped = endpoints.filter((e) => e.skipped === "filter" && !e.deleted && may("ViewPayloads")).slice(0, maxExplained);
      for (const endpoint of skipped.filter(({ id }) => !verdicts.has(id))) {
        // The message's page does without the reason, as when the payload has expired.
        verdicts.set(endpoint.id, await app.post(`${routeOf(endpoint, "filter")}/simulate`, { msgId: messageID }).catch(() => null));
      }
    },
    /** @param {{id: string, skipped?: string, deleted?: boolean}} endpoint */
    show({ id, skipped, deleted }) {
      const verdict = verdicts.get(id);
      return skipped === "filter" && !deleted && h("p", {},
        verdict && (verdict.matches ? "The filter has changed since, and would let it through." : failedCondition(verdict)), " ",
        h("a", { href: href(path`/endpoints/${id}/filter`, { msg: messageID }) }, "Open the filter"));
    },
  };
}
