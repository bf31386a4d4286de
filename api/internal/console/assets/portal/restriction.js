// Whether an endpoint may reach private addresses. Only the sender sees and decides this.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { reload } from "../shared/router.js";
import { button, card, codeBlock, toast } from "../shared/widgets.js";
import { app, may } from "./context.js";
import { shownURL } from "./endpoints.js";

/** @typedef {{id: string, url: string, restricted: boolean}} Endpoint */

/**
 * The request repeats the URL that the user has seen, because the customer can change the stored one.
 * @param {Endpoint} endpoint
 */
async function approve(endpoint) {
  const route = path`/endpoint/${endpoint.id}`;
  const { headers, sensitive } = await app.get(`${route}/headers`);
  const lines = [
    ...Object.entries(headers).map((pair) => pair.join(": ")),
    ...sensitive.map((/** @type {string} */ name) => `${name}: (hidden)`),
  ];
  const onSubmit = () => app.patch(route, { url: endpoint.url, trustUrl: true });
  const done = await formDialog({ title: "Approve this URL?", submit: "Approve", danger: true, onSubmit },
    h("p", {}, "These requests can then reach your own network, as far as the server allows. ",
      "Approve only a URL and headers that you trust."),
    codeBlock("Request", [`POST ${shownURL(endpoint)}`, ...lines].join("\n")),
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
