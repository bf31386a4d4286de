// The fields of a schedule's times, with a preview that follows the typing.

import { atField } from "../../portal/fields.js";
import { fill, h } from "../../shared/dom.js";
import { FieldError, input, markField } from "../../shared/form.js";
import { api } from "../session.js";
import { nextTimes, timeWarnings } from "./runs.js";

const typingPauseMs = 250;

/**
 * Returns the fields "cron" and "timezone", with the first preview.
 * @param {{cron: string, timezone: string}} initial
 */
export async function timesFields({ cron, timezone }) {
  const preview = h("div", { class: "stack tight" });
  const fields = h("div", { class: "stack", oninput },
    input("Cron expression", {
      name: "cron", value: cron, required: true, class: "mono", autocapitalize: "off",
      hint: ["Minute, hour, day of month, month and day of week, such as ", h("code", {}, "30 9 * * MON-FRI"),
        " or ", h("code", {}, "*/15 * * * *"), ". Or @hourly, @daily, @weekly, @monthly or @yearly.",
        " You can also paste an expression of Quartz or EventBridge."],
    }),
    input("Time zone", {
      // The server refuses a zone beside another one in the expression.
      name: "timezone", value: /TZ=/i.test(cron) ? "" : timezone, list: "time-zones", autocapitalize: "off",
      hint: "Such as Europe/Berlin. Empty means UTC, or the expression's CRON_TZ.",
    }),
    h("datalist", { id: "time-zones" }, Intl.supportedValuesOf("timeZone").map((value) => h("option", { value }))),
    preview);
  const controls = [...fields.querySelectorAll("input")];
  let edits = 0;

  function oninput() {
    const edit = ++edits;
    setTimeout(() => edit === edits && update(), typingPauseMs);
  }

  async function update() {
    const edit = edits;
    const query = Object.fromEntries(controls.map(({ name, value }) => [name, value.trim()]));
    const result = query.cron && await api.get("/schedule-preview", query).catch(atField((name) => name)).catch((error) => error);
    if (edit !== edits) return result;
    for (const control of controls) {
      markField(control, result instanceof FieldError && result.field === control.name ? result.message : "");
    }
    const excuse = result instanceof Error && !(result instanceof FieldError)
      ? `There is no preview. ${result.message}`
      : "They appear when the expression and the zone are valid.";
    fill(preview,
      h("h3", {}, "Next times"),
      result.in_words && h("p", {}, `It runs ${result.in_words}.`),
      timeWarnings(result),
      result.next_runs ? nextTimes(result.next_runs) : h("p", { class: "muted" }, excuse));
    return result;
  }

  await update();
  return fields;
}
