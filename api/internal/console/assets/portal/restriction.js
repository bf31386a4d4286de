// Whether an endpoint may reach private addresses. Only the sender sees and decides this.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { reload } from "../shared/router.js";
import { button, card, codeBlock, toast } from "../shared/widgets.js";
import { app, may } from "./context.js";

/** @typedef {{id: string, url: string, restricted: boolean}} Endpoint */

/** @param {Endpoint} endpoint */
async function loadHeaders({ id }) {
  /** @type {{headers: Record<string, string>, sensitive: string[]}} */
  const { headers, sensitive } = await app.get(path`/endpoint/${id}/headers`);
  const pairs = [...Object.entries(headers), ...sensitive.map((name) => [name, "(hidden)"])];
  return pairs.map((pair) => `\n${pair.join(": ")}`).sort().join("");
}

/**
 * The customer can change the endpoint while the dialog is open. So the request repeats the URL that
 * the user has seen, and the headers are read again.
 * @param {Endpoint} endpoint
 */
async function approve(endpoint) {
  const headers = await loadHeaders(endpoint);
  async function onSubmit() {
    if (await loadHeaders(endpoint) !== headers) {
      throw new Error("The headers have changed meanwhile. Cancel, and review them again.");
    }
    await app.patch(path`/endpoint/${endpoint.id}`, { url: endpoint.url, trustUrl: true });
  }
  const done = await formDialog({ title: "Approve this URL?", submit: "Approve", danger: true, onSubmit },
    h("p", {}, "These requests can then reach your own network, as far as the server allows. ",
      "Approve only a URL and headers that you trust."),
    codeBlock("Request", `POST ${endpoint.url}${headers}`),
    h("p", {}, "If the customer changes either, the endpoint is restricted again."));
  if (!done) return;
  await reload();
  toast("The URL is approved.");
}

/** @param {Endpoint} endpoint */
async function restrict({ id }) {
  await app.patch(path`/endpoint/${id}`, { restricted: true });
  await reload();
  toast("The endpoint is restricted.");
}

/**
 * The card that shows, lifts or imposes the restriction.
 * @param {Endpoint} endpoint
 */
export function restrictionCard(endpoint) {
  const [description, label, action] = endpoint.restricted
    ? ["Restricted, as every URL from a customer is. It reaches only public addresses, and those in " +
      "--portal-egress-allow.", "Approve URL", approve]
    : ["Not restricted. It also reaches the private addresses in --egress-allow.", "Restrict", restrict];
  const actions = may("ManageEndpoint") && button(label, () => action(endpoint));
  return card({ title: "Network access", description, actions });
}
