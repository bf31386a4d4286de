// Whether an endpoint may reach private addresses. Only the sender decides this; a customer is warned.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { reload } from "../shared/router.js";
import { button, card, codeBlock, notice, toast } from "../shared/widgets.js";
import { app, isSender, may } from "./context.js";

/** @typedef {{id: string, url: string, restricted: boolean, needsApproval?: boolean}} Endpoint */

/** @param {Endpoint} endpoint */
async function loadHeaders({ id }) {
  /** @type {{headers: Record<string, string>, sensitive: string[]}} */
  const { headers, sensitive } = await app.get(path`/endpoint/${id}/headers`);
  const pairs = [...Object.entries(headers), ...sensitive.map((name) => [name, "(hidden)"])];
  return pairs.map((pair) => `\n${pair.join(": ")}`).sort().join("");
}

/**
 * Returns the script that chooses the endpoint's requests with its variables, or "".
 * @param {Endpoint} endpoint
 */
async function loadScript({ id }) {
  const script = await app.get(path`/endpoint/${id}/transformation`);
  return script.enabled ? `// webhook.env = ${JSON.stringify(script.variables ?? {})}\n${script.code}` : "";
}

/**
 * The customer can change the endpoint while the dialog is open. So the request repeats the URL that
 * the user has seen, and the headers and the script are read again.
 * @param {Endpoint} endpoint
 */
async function approve(endpoint) {
  const [headers, script] = await Promise.all([loadHeaders(endpoint), loadScript(endpoint)]);
  async function onSubmit() {
    if (await loadHeaders(endpoint) !== headers) {
      throw new Error("The headers have changed meanwhile. Cancel, and review them again.");
    }
    if (await loadScript(endpoint) !== script) throw new Error("The script has changed meanwhile. Cancel, and review it again.");
    await app.patch(path`/endpoint/${endpoint.id}`, { url: endpoint.url, trustUrl: true });
  }
  const done = await formDialog({ title: "Approve this URL?", submit: "Approve", danger: true, onSubmit },
    h("p", {}, "These requests can then reach your own network, as far as the server allows. ",
      "Approve only a URL and headers that you trust."),
    codeBlock("Request", `POST ${endpoint.url}${headers}`),
    script && [h("p", {}, "This script chooses their method, headers and body:"), codeBlock("Script", script)],
    h("p", {}, "If the customer changes any of this, the endpoint is restricted again."));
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
 * Warns a customer before a change that restricts the endpoint.
 * @param {{restricted?: boolean, needsApproval?: boolean}} endpoint
 * @param {string} change The subject of the sentence.
 */
export function restrictionWarning({ restricted, needsApproval }, change) {
  return !isSender && !restricted && !needsApproval && notice("warn", h("strong", {}, `${change} restricts this endpoint to public addresses.`),
    " If its URL is in the sender's own network, it gets no messages until the sender approves it. Undoing the change does not help.");
}

/**
 * The card that shows, lifts or imposes the restriction.
 * @param {Endpoint} endpoint
 */
export function restrictionCard(endpoint) {
  const reason = endpoint.needsApproval ? "because its URL is not approved" : "as every URL from a customer is";
  const [description, label, action] = endpoint.restricted || endpoint.needsApproval
    ? [`Restricted, ${reason}. It reaches only public addresses, and those in --portal-egress-allow.`, "Approve URL", approve]
    : ["Not restricted. It also reaches the private addresses in --egress-allow.", "Restrict", restrict];
  const actions = may("ManageEndpoint") && button(label, () => action(endpoint));
  return card({ title: "Network access", description, actions });
}
