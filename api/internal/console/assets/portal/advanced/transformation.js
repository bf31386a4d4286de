// Shows an endpoint's script, and turns it on and off.

import { APIError, path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { time } from "../../shared/time.js";
import { badge, button, card, codeBlock } from "../../shared/widgets.js";
import { app, isSender, may } from "../context.js";
import { link } from "../links.js";
import { restrictionWarning } from "../restriction.js";
import { afterDialog, removeButton, routeOf } from "./setting.js";

/**
 * @typedef {object} Script
 * @property {string | null} code
 * @property {boolean} enabled
 * @property {Record<string, string> | null} variables
 * @property {string} [updatedAt]
 * @property {boolean} [byCustomer] Absent without a script.
 * @property {boolean} [hidden] The caller may read neither code nor variables.
 */

const unchanged = "The endpoint then gets each payload as it is, with any fields that the script leaves out.";

/**
 * Throws an error again. If the server runs no scripts, it says who can change that.
 * @param {unknown} error
 * @returns {never}
 */
export function explainDisabled(error) {
  if (!(error instanceof APIError) || error.body?.code !== "transformations_disabled") throw error;
  throw new Error(isSender
    ? "This server runs no scripts. Its operator can allow them with --script-processes."
    : "The sender has turned transformations off. Ask the sender to allow them.");
}

/**
 * @param {import("./setting.js").Endpoint} endpoint
 * @param {Script} script
 */
function switchButton(endpoint, { enabled }) {
  const route = routeOf(endpoint, "transformation");
  const [label, state] = enabled ? ["Turn off", "off"] : ["Turn on", "on"];
  const onSubmit = () => app.patch(route, { enabled: !enabled }).catch(explainDisabled);
  const ask = () => formDialog({ title: `${label} the script?`, submit: label, onSubmit },
    !enabled && restrictionWarning(endpoint, "Turning the script on"),
    h("p", {}, enabled ? unchanged : "It runs before each attempt, also for the messages that wait for a retry."));
  return button(label, () => afterDialog(ask(), `The script is ${state}.`), { "aria-label": `${label} the script` });
}

/** @param {import("./setting.js").Endpoint} endpoint */
export async function transformationCard(endpoint) {
  const route = routeOf(endpoint, "transformation");
  /** @type {Script} */
  const script = await app.get(route);
  const { code, enabled, hidden } = script;
  const names = Object.keys(script.variables ?? {});
  return card({
    title: "Transformation",
    description: "A script changes or cancels each request, for example to post to Slack, Discord or Teams.",
    actions: may("ManageTransformations") && [
      link(path`/endpoints/${endpoint.id}/transformation`, code ? "Edit script" : "Add script", { class: "button" }),
      code && [
        switchButton(endpoint, script),
        removeButton("script", `Its variables are deleted too. ${unchanged}`,
          () => app.patch(route, { code: null, variables: null, enabled: false })),
      ],
    ],
  }, (code || hidden) && [
    h("p", {}, enabled ? badge("good", "On") : badge("neutral", "Off"),
      script.updatedAt && [" Last changed ", time(script.updatedAt), "."],
      script.byCustomer !== undefined && ` It counts as ${script.byCustomer ? "a customer" : "the sender"}'s.`,
      names.length > 0 && [" Variables: ", h("code", {}, names.join(", ")), "."],
      hidden && " Your access does not include the script."),
    code && h("details", {}, h("summary", {}, "Show the script"), codeBlock("Script", code)),
  ]);
}
