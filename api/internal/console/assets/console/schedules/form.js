// Creates and changes a schedule.
//
// The API replaces a send as a whole. So the form holds every field of it, those without a control
// of their own as JSON, and applies its edits to the send as that is stored at the time.

import { jsonField, readObject } from "../../portal/fields.js";
import { path } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { changes, changeSaver, guardEdits } from "../../shared/edits.js";
import { checkbox, FieldError, form, input, select, submitButton, textarea } from "../../shared/form.js";
import { refusalOf } from "../../shared/refusal.js";
import { navigate } from "../../shared/router.js";
import { card, empty, pageHeader } from "../../shared/widgets.js";
import { headersField, isHidden, readHeaders, refuseHiddenURL, toastSaved } from "../send-fields.js";
import { api, exactAPI, href, may, session } from "../session.js";
import { timesFields } from "./times-form.js";

/**
 * @typedef {import("./runs.js").Schedule} Schedule
 * @typedef {Record<string, string>} Values
 */

const methods = ["POST", "PUT", "PATCH", "DELETE", "GET"];

/** The fields of a send that have a control. The field "options" has all others. */
const sendNames = ["target", "method", "headers", "body", "queue", "credential", "sign"];
const settingNames = ["id", "description", "cron", "timezone"];

/**
 * Throws an error again, at the field "options" if the refused value has no field of its own.
 * @param {unknown} error
 * @returns {never}
 */
function withFields(error) {
  const refusal = refusalOf(error);
  if (!refusal || [...sendNames, ...settingNames].includes(refusal.name.split(".")[0])) throw error;
  const { name, reason } = refusal;
  throw name === "delivery.timeout_ms" ? new FieldError("timeout", reason) : new FieldError("options", `${name}: ${reason}`);
}

/** @param {Schedule["send"]} send */
function sendFields(send) {
  const { timeout_ms: timeoutMs, attempts_source: isDefault, ...policy } = send.delivery ?? {};
  if (isDefault) delete policy.max_attempts; // saving the number would make it count exactly
  const options = Object.fromEntries(Object.entries(send.delivery ? { ...send, delivery: policy } : send)
    .filter(([name, value]) => !sendNames.includes(name) && value?.length !== 0));
  return [
    input("Target URL", { name: "target", value: send.target, required: true, inputmode: "url", autocapitalize: "off" }),
    input("Timeout (s)", {
      name: "timeout", type: "number", min: 1, step: "any", value: timeoutMs && timeoutMs / 1000, required: Boolean(timeoutMs),
      hint: ["A longer attempt fails, even if the job finishes.", !timeoutMs && " Empty means the account's own, or else 15 minutes or the schedule's shorter interval."],
    }),
    h("div", { class: "fields-row" },
      select("Method", { name: "method", value: send.method, options: methods.map((method) => [method, method]) }),
      input("Queue", { name: "queue", value: send.queue, placeholder: "none", autocapitalize: "off" }),
      input("Credential", { name: "credential", value: send.credential, placeholder: "none", autocapitalize: "off" })),
    headersField("Headers", send.headers, Object.values(send.headers ?? {}).some(isHidden)
      ? "*** hides a credential. It stays, but for another host you must enter it again."
      : "One on each line."),
    textarea("Body", { name: "body", value: send.body, rows: 4, hint: send.body_encoding && "In base64, because it is binary." }),
    checkbox("Sign each request", { name: "sign", checked: send.sign }),
    h("details", {},
      h("summary", {}, "Retries, callbacks and other options"),
      jsonField("Other options", {
        name: "options", value: options, rows: 12,
        placeholder: '{\n  "delivery": {"max_attempts": 3},\n  "failure_callback": {"target": "https://your-app.com/failed"},\n  "labels": ["reports"]\n}',
        hint: "A JSON object with any other field of POST /v1/send.",
      })),
  ];
}

/**
 * @param {string} text
 * @returns {Record<string, any>}
 */
function readOptions(text) {
  const options = readObject("options", text);
  const own = options.delivery?.timeout_ms ? "timeout_ms" : sendNames.find((name) => name in options);
  if (own) throw new FieldError("options", `Remove ${own}, which has its own field above.`);
  return options;
}

/**
 * Returns the send of a form, or throws a FieldError.
 * @param {Values} values
 */
function readSend(values) {
  const [target, headers, options] = [values.target.trim(), readHeaders(values.headers), readOptions(values.options)];
  const [queue, credential] = [values.queue, values.credential].map((name) => name.trim() || undefined);
  const delivery = { ...options.delivery, ...(values.timeout && { timeout_ms: Math.round(Number(values.timeout) * 1000) }) };
  if (delivery.max_attempts) delivery.attempts_source = "account"; // also if the number is the default's
  return { ...options, delivery, target, method: values.method, headers, body: values.body, queue, credential, sign: "sign" in values };
}

/**
 * Throws a FieldError if a URL of a send has a placeholder, and otherwise returns the send.
 * @param {Record<string, any>} send
 */
function withRealURLs(send) {
  refuseHiddenURL("target", send.target);
  for (const callback of [send.callback, send.failure_callback]) refuseHiddenURL("options", callback?.target);
  return send;
}

/**
 * Returns the stored value, with the members that differ between the initial and the edited one.
 * @param {any} stored
 * @param {any} initial
 * @param {any} edited
 * @returns {any}
 */
function applyEdits(stored, initial, edited) {
  if (JSON.stringify(initial) === JSON.stringify(edited)) return stored;
  if (![stored, initial, edited].every((value) => value?.constructor === Object)) return edited;
  const names = Object.keys({ ...stored, ...edited });
  return Object.fromEntries(names.map((name) => [name, applyEdits(stored[name], initial[name], edited[name])]));
}

/**
 * @param {string} id
 * @returns {Promise<Schedule>}
 */
const loadSchedule = (id) => exactAPI.get(path`/schedules/${id}`, { include: session.payloads ? "payload" : null });

/** @param {Values} values */
function readSettings(values) {
  const [description, cron, timezone] = [values.description, values.cron, values.timezone].map((text) => text.trim());
  return { description, cron, timezone, skip_if_pending: "skip_if_pending" in values };
}

/** @param {Values} values */
async function create(values) {
  const id = values.id.trim();
  const request = { ...readSettings(values), send: withRealURLs(readSend(values)) };
  if (!id) return api.post("/schedules", request);
  const route = path`/schedules/${id}`;
  const existing = await api.get(route).catch((error) => {
    if (error.status !== 404) throw error;
  });
  if (existing && !api.isRepeat("PUT", route, request)) throw new FieldError("id", "A schedule with this ID exists already."); // PUT would replace it
  return api.put(route, request);
}

/**
 * Returns the members of an object, and those of the objects in it, by their paths.
 * @param {Record<string, any>} object
 * @returns {Record<string, unknown>}
 */
function flatten(object, prefix = "") {
  return Object.assign({}, ...Object.entries(object).map(([name, value]) =>
    (value?.constructor === Object ? flatten(value, `${prefix}${name}.`) : { [prefix + name]: value })));
}

/**
 * Returns the function that saves only what was edited, which keeps hidden values and the concurrent changes of others.
 * @param {Schedule} schedule
 * @returns {(values: Values, initial: Values) => Promise<Schedule>}
 */
function scheduleSaver(schedule) {
  let current = schedule;
  const save = changeSaver(flatten(schedule), async () => flatten(current = await loadSchedule(schedule.id)));
  return async (values, initial) => {
    /** @param {string[]} names */
    const edited = (...names) => names.some((name) => values[name] !== initial[name]);
    const { description, cron, timezone, skip_if_pending } = readSettings(values);
    const settings = {
      ...(edited("description") && { description }),
      ...(edited("cron") && { cron }),
      ...(edited("timezone", ...(/TZ=/i.test(initial.cron) ? ["cron"] : [])) && { timezone }), // the old cron may have named the zone
      ...(edited("skip_if_pending") && { skip_if_pending }),
    };
    const editsSend = edited(...sendNames, "timeout", "options");
    const [before, after] = editsSend ? [readSend(initial), readSend(values)] : [{}, {}];
    const removed = Object.fromEntries(Object.keys(flatten({ send: before })).map((name) => [name, undefined]));
    const changed = { ...settings, ...changes(flatten({ send: before }), { ...removed, ...flatten({ send: after }) }) };
    return save(changed, () => api.patch(path`/schedules/${schedule.id}`,
      { ...settings, ...(editsSend && { send: withRealURLs(applyEdits(current.send, before, after)) }) }));
  };
}

/**
 * Says why the form cannot hold a schedule's send.
 * @param {Schedule} schedule
 */
function whyFixed({ qstash }) {
  if (qstash) return "This schedule was made through QStash's API, which signs and retries by its own rules. Change its send there.";
  return !session.payloads && "Your key has no access to payloads, so it cannot edit the send. The send stays as it is.";
}

/** @param {Schedule} [schedule] Absent for a new one. */
async function scheduleForm(schedule) {
  const back = schedule
    ? { href: href(path`/schedules/${schedule.id}`), label: schedule.id }
    : { href: href("/schedules"), label: "All schedules" };
  const header = pageHeader(schedule ? "Edit the schedule" : "Create a schedule", { back });
  if (!may("full")) return [header, empty("Your key cannot change schedules", "That needs the scope full.")];

  const save = schedule ? scheduleSaver(schedule) : create;
  /** @param {Values} values */
  async function onSubmit(values) {
    const saved = await save(values, initial).catch(withFields);
    await navigate(href(path`/schedules/${saved.id}`), { replace: true });
    toastSaved("The schedule is saved.", saved);
  }
  const times = await timesFields(schedule ?? { cron: "0 9 * * *", timezone: Intl.DateTimeFormat().resolvedOptions().timeZone });
  const fixed = schedule && whyFixed(schedule);
  const element = guardEdits(form({ onSubmit },
    h("div", { class: "card columns" },
      !schedule && input("ID", {
        name: "id", autocapitalize: "off", hint: "Optional, such as nightly-report. It cannot be changed later.",
      }),
      input("Description", { name: "description", value: schedule?.description, hint: "Optional." })),
    h("div", { class: "columns" },
      card({ title: "When" }, times, checkbox("Skip a run while an earlier one is pending", {
        name: "skip_if_pending", checked: schedule?.skip_if_pending,
      })),
      card({ title: "What each run sends" }, fixed
        ? h("p", {}, fixed)
        : sendFields(schedule?.send ?? { headers: { "Content-Type": "application/json" } }))),
    h("div", { class: "row" },
      submitButton(schedule ? "Save" : "Create"),
      h("a", { class: "button", href: back.href }, "Cancel"))));
  const initial = /** @type {Values} */ (Object.fromEntries(new FormData(element)));
  return [header, element];
}

/** @type {import("../../shared/router.js").View} */
export const newScheduleView = () => scheduleForm();

/** @type {import("../../shared/router.js").View} */
export async function editScheduleView({ params }) {
  return scheduleForm(await loadSchedule(params.id));
}
