// Imports event types from an OpenAPI document, after a preview.

import { formDialog } from "../../shared/dialog.js";
import { fill, h } from "../../shared/dom.js";
import { checkbox, input } from "../../shared/form.js";
import { bytes, count, number } from "../../shared/format.js";
import { refusalOf } from "../../shared/refusal.js";
import { reload } from "../../shared/router.js";
import { badge, codeBlock, notice, toast } from "../../shared/widgets.js";
import { fanOut } from "../session.js";

/**
 * @typedef {{fileName: string, specRaw: string, replaceAll: boolean}} Request
 * @typedef {{created: string[], updated: string[], archived: string[], unchanged: number}} Result
 */

/** A larger file is surely the wrong one, and reading it could stall the page. */
const maxFileBytes = 64 << 20;

/** @type {["created" | "updated" | "archived", import("../../shared/widgets.js").Tone, string][]} */
const kinds = [["created", "good", "Create"], ["updated", "warn", "Replace"], ["archived", "bad", "Archive"]];

/** @param {Result} result */
const changeCount = (result) => kinds.reduce((sum, [kind]) => sum + result[kind].length, 0);

/**
 * @param {FormData} data
 * @returns {Promise<Request>}
 */
async function readRequest(data) {
  const file = /** @type {File} */ (data.get("file"));
  if (file.size === 0) throw new Error(`${file.name} is empty.`);
  if (file.size > maxFileBytes) throw new Error(`${file.name} has ${bytes(file.size)}, which is too large to import.`);
  return { fileName: file.name, specRaw: await file.text(), replaceAll: data.has("replaceAll") };
}

/**
 * @param {Request} request
 * @param {boolean} dryRun
 * @returns {Promise<Result>}
 */
async function send({ fileName, ...body }, dryRun) {
  const { data } = await fanOut.post("/event-type/import/openapi", { ...body, dryRun }).catch((error) => {
    const refusal = refusalOf(error);
    throw refusal ? new Error(`${fileName}: ${refusal.reason}`) : error;
  });
  return data;
}

/** @param {Result} result */
function preview(result) {
  if (changeCount(result) === 0) {
    return notice("info", `Nothing would change: the catalog has the file's ${count(result.unchanged, "event type")}.`);
  }
  return [
    h("strong", {}, "The import would:"),
    kinds.map(([kind, tone, verb]) => result[kind].length > 0 && h("div", { class: "stack tight" },
      h("div", {}, badge(tone, `${verb} ${number(result[kind].length)}`)),
      codeBlock(verb, result[kind].join(", ")))),
    result.updated.length > 0 &&
      h("small", {}, "A replaced type loses the feature flags and schema versions that the file lacks."),
    result.unchanged > 0 && h("small", {}, `Unchanged: ${count(result.unchanged, "event type")}.`),
  ];
}

/** Asks for a file, shows what it would change, and imports it. */
export async function importEventTypes() {
  const outcome = h("div", { class: "stack tight", role: "status" });
  /** @type {Request | null} The request whose preview is shown. */
  let previewed = null;
  let shown = ""; // the result in that preview, as JSON
  let latest = 0;

  /** @param {Result} result */
  function show(result) {
    shown = JSON.stringify(result);
    fill(outcome, preview(result));
  }

  /** @param {{target: {form: HTMLFormElement}}} event */
  async function onchange({ target: { form } }) {
    const turn = ++latest;
    previewed = null;
    fill(form.querySelector(".form-error"));
    const hasFile = form.checkValidity();
    fill(outcome, hasFile && h("p", { class: "muted" }, "Reading the file…"));
    if (!hasFile) return;
    try {
      const request = await readRequest(new FormData(form));
      const result = await send(request, true);
      if (turn !== latest) return;
      previewed = request;
      show(result);
    } catch (error) {
      if (turn === latest) fill(outcome, notice("bad", /** @type {Error} */ (error).message));
    }
  }

  // Otherwise the browser reports no change when the same file is chosen again after a repair.
  /** @param {{target: HTMLInputElement & {form: HTMLFormElement}}} event */
  function onclick(event) {
    event.target.value = "";
    onchange(event);
  }

  async function onSubmit() {
    if (!previewed) throw new Error("Nothing is imported until a preview shows what would change.");
    const [request, confirmed] = [previewed, shown];
    show(await send(request, true));
    if (shown !== confirmed) throw new Error("Nothing was imported, because the catalog has changed. Check the new preview.");
    return send(request, false);
  }

  /** @type {Result | undefined} */
  const result = await formDialog({ title: "Import from OpenAPI", submit: "Import", onSubmit },
    input("OpenAPI file", {
      name: "file", type: "file", required: true, accept: ".json,.yaml,.yml", onchange, onclick,
      hint: "JSON or YAML. Each entry of its webhooks or x-webhooks becomes an event type.",
    }),
    checkbox("Archive the event types that the file lacks", { name: "replaceAll", onchange }),
    outcome);
  if (!result) return;
  await reload();
  toast(`The import has changed ${count(changeCount(result), "event type")}.`);
}
