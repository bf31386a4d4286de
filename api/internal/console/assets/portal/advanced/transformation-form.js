// The page that edits an endpoint's script, and previews it.

import { APIError, path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { fill, h } from "../../shared/dom.js";
import { guardEdits, replacementSaver } from "../../shared/edits.js";
import { checkbox, FieldError, form, markField, submitButton, textarea } from "../../shared/form.js";
import { button, card, empty, notice } from "../../shared/widgets.js";
import { app, isSender, may } from "../context.js";
import { jsonField, readStrings } from "../fields.js";
import { restrictionWarning } from "../restriction.js";
import { numberLines } from "./line-numbers.js";
import { errorLine, failureView, previewView, selectLine } from "./preview.js";
import { readyScripts, startingScript } from "./ready-scripts.js";
import { sampleFields, sampleNames, tryButton, withSample } from "./sample.js";
import { advancedLink, editorHeader, leaveEditor, routeOf } from "./setting.js";
import { explainDisabled } from "./transformation.js";

/** @typedef {Record<string, string>} Values */

/** @param {Values} values */
function readScript({ code, variables }) {
  if (!/\bhandler\b/.test(code)) throw new FieldError("code", "The script must define a function named handler.");
  return { code, variables: readStrings("variables", variables) };
}

/**
 * The buttons that put a ready script into the editor. They ask before they replace the user's own.
 * @param {HTMLTextAreaElement} editor
 */
function readyButtons(editor) {
  /** @param {string} name */
  async function use(name) {
    const isOwn = !["", startingScript, ...Object.values(readyScripts)].includes(editor.value);
    if (isOwn && !(await formDialog({ title: `Use the script for ${name}?`, submit: "Replace", onSubmit: () => true },
      h("p", {}, "It replaces the text in the editor. The saved script stays until you save.")))) return;
    editor.value = readyScripts[name];
    markField(editor, "");
    editor.dispatchEvent(new Event("input", { bubbles: true }));
  }
  return h("div", { class: "row", role: "group", "aria-label": "Ready scripts" },
    h("span", { class: "muted" }, "Start from a script for"),
    Object.keys(readyScripts).map((name) => button(name, () => use(name), { class: "small" })));
}

/**
 * Warns that saving changes the script's author, and with that what its URLs get.
 * @param {import("./transformation.js").Script} script
 */
function authorWarning({ byCustomer }) {
  return byCustomer === isSender && notice("warn", isSender
    ? [h("strong", {}, "Saving makes this script yours."), " It counts as a customer's, so review its code and variables: " +
      "any path that it chooses on the endpoint's origin then gets your headers and credentials, also in your own network."]
    : [h("strong", {}, "A change makes the sender's script yours."),
      " If it changes the URL, its requests then lack the sender's credentials and hidden headers."]);
}

/** @type {import("../../shared/router.js").View} */
export async function transformationView({ params, query }) {
  const endpoint = await app.get(path`/endpoint/${params.id}`);
  const header = editorHeader(endpoint, "Transformation");
  if (!may("ManageTransformations")) return [header, empty("Your access does not allow you to edit scripts")];
  const route = routeOf(endpoint, "transformation");
  const [script, sample] = await Promise.all([app.get(route), sampleFields(endpoint, query.msg)]);
  const codeField = textarea("Script", {
    name: "code", value: script.code ?? startingScript, rows: 20, wrap: "off", autocapitalize: "off", class: "editor",
    hint: "JavaScript without network or modules. If it throws, the attempt fails, and nothing is sent.",
  });
  const editor = /** @type {HTMLTextAreaElement} */ (codeField.querySelector("textarea"));
  const shownCode = editor.value; // a text area changes line ends, which is no edit
  const replace = replacementSaver(script, () => app.get(route));
  const markLine = numberLines(editor);
  const result = h("div", { class: "stack", role: "status" });
  const outdated = h("p", { class: "muted", hidden: true }, "This preview is from before your last change.");

  /** @param {Values} values */
  async function preview(values) {
    fill(result);
    markLine();
    outdated.hidden = true;
    const { code, variables } = readScript(values);
    try {
      const members = { code: JSON.stringify(code), variables: JSON.stringify(variables) };
      fill(result, previewView(await withSample(`${route}/simulate`, values, members)));
    } catch (error) {
      if (!(error instanceof APIError) || error.body?.code !== "transformation_failed") throw error;
      markLine(errorLine(error.message));
      fill(result, failureView(error.message, editor));
    }
  }

  /** @param {Values} values */
  async function save(values) {
    const { code, variables } = readScript(values);
    // Code and variables are saved together, because saving decides their author.
    const fields = { code: code === shownCode ? script.code ?? code : code, variables, enabled: "enabled" in values };
    await replace(() => app.patch(route, fields).catch((error) => {
      markLine(errorLine(error.message));
      selectLine(editor, error.message);
      throw error;
    }));
    await leaveEditor(endpoint, "The script is saved.");
  }

  /** @param {Values} values */
  const onSubmit = (values) => (values.try ? preview : save)(values).catch(explainDisabled);
  const warnings = [restrictionWarning(endpoint, "Saving a script that runs"), authorWarning(script)];
  return [header, warnings, guardEdits(form({ onSubmit, oninput: () => (outdated.hidden = !result.hasChildNodes()) },
    h("div", { class: "columns editing" },
      h("div", { class: "card stack" },
        readyButtons(editor),
        codeField,
        jsonField("Variables", {
          name: "variables", value: script.variables, rows: 3, placeholder: '{"CHANNEL": "orders"}',
          hint: ["Optional. A JSON object of strings, which the script reads as webhook.env. ",
            isSender ? "Your customer cannot read those that you save." : "The sender's values show as ***. To change the code, replace or remove them all."],
        }),
        checkbox("Run the script before each attempt", { name: "enabled", checked: script.enabled || !script.code })),
      card({ title: "Preview", description: "Nothing is sent or saved." }, sample, tryButton("Preview"), outdated, result)),
    h("div", { class: "row" }, submitButton("Save script"), advancedLink(endpoint, "Cancel", { class: "button" }))), sampleNames)];
}
