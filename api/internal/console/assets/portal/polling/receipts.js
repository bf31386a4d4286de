// Whether the consumers of a message's polling endpoints have confirmed it.

import { path } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { badge } from "../../shared/widgets.js";
import { app } from "../context.js";
import { endpointLink, endpointName } from "../names.js";
import { loadAll } from "../paging.js";

/**
 * @typedef {{endpointId: string, consumers: {name: string, confirmed: boolean}[]}} Receipt
 * @typedef {{id: string, uid: string | null}} Destination A polling endpoint.
 */

/**
 * @param {Receipt} receipt
 * @param {Destination} [destination] Absent if it is deleted.
 */
function receiptSection({ endpointId: id, consumers }, destination) {
  const endpoint = { id, uid: destination?.uid, polling: true };
  return h("section", { class: "card stack", "aria-label": `${endpointName(endpoint)}, ${id}`, "data-key": `polled ${id}` },
    h("div", { class: "card-header" },
      h("h2", {}, destination ? endpointLink(endpoint) : endpointName(endpoint)),
      !destination && badge("neutral", "Endpoint deleted")),
    destination && consumers.length === 0 && h("p", {}, badge("info", "Pending"), " No consumer has polled this endpoint yet."),
    destination && consumers.length > 0 && h("ul", { class: "receipts stack tight", "aria-label": "Consumers" },
      consumers.map(({ name, confirmed }) =>
        h("li", {}, confirmed ? badge("good", "Confirmed") : badge("info", "Not confirmed"), " ", name))));
}

/**
 * Collects a message's receipts. Its polling endpoints are chosen when it is accepted, so a message
 * without any costs one request.
 * @param {string} messageID
 */
export function receiptLog(messageID) {
  /** @type {Receipt[] | undefined} */
  let receipts;
  /** @type {Destination[] | undefined} */
  let destinations;
  return {
    async load() {
      if (receipts?.length === 0) return;
      /** @type {{data: Receipt[]}} */
      const { data } = await app.get(path`/msg/${messageID}/consumer`);
      if (data.length > 0) destinations ??= await loadAll(app, "/destination");
      receipts = data;
    },
    show: () => receipts?.map((receipt) => receiptSection(receipt, destinations?.find(({ id }) => id === receipt.endpointId))),
  };
}
