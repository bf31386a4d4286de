// Changes or cancels the deliveries that match a filter: first a count, then a job.

import { atField, readNames } from "../portal/fields.js";
import { fill, h } from "../shared/dom.js";
import { checkbox, FieldError, form, input, onlyIf, select, submitButton } from "../shared/form.js";
import { count, duration, number } from "../shared/format.js";
import { live } from "../shared/live.js";
import { timeField } from "../shared/range.js";
import { button, card, empty, facts, notice, pageHeader, toast } from "../shared/widgets.js";
import { describeFilter, readFilter } from "./filters.js";
import { cancelDialog, jobLoader, jobsCard } from "./jobs.js";
import { headersField, readHeaders, refuseHiddenHeaders } from "./send-fields.js";
import { api, href, may, session } from "./session.js";

/** @typedef {{matched: number, as_of: string, skipped: number, skip_reason?: string, warnings?: string[]}} Count */

const defaultRate = 50;

/** @type {Record<string, (string | undefined)[]>} For each status of a list, the status of each job. */
const jobStatuses = {
  "": [undefined],
  pending: [undefined],
  queued: ["queued"],
  retrying: ["retrying"],
  dead: ["dead_letter", "rejected"], // without a status, a job would include the pending deliveries
  dead_letter: ["dead_letter"],
  rejected: ["rejected"],
};

/**
 * Reports whether the session can change any deliveries of a list.
 * @param {Record<string, string>} query
 */
export const canChangeInBulk = ({ status = "" }) => may("support") && Object.hasOwn(jobStatuses, status);

/**
 * Reports whether the session can cancel any deliveries of a list.
 * @param {Record<string, string>} query
 */
export const canCancelInBulk = ({ status = "" }) => may("full") && ["", "pending", "queued", "retrying"].includes(status);

/** @param {number} n */
const deliveries = (n) => count(n, "delivery", "deliveries");

/** @param {Record<string, string>} values */
function readChange({ from = "", to = "", headers = "", removed = "", when, not_before, replay }) {
  const prefix = { from: from.trim(), to: to.trim() };
  if (!prefix.from !== !prefix.to) throw new FieldError(prefix.from ? "to" : "from", "Enter both URLs, or neither.");
  const set = readHeaders(headers);
  refuseHiddenHeaders("headers", set);
  const changed = { ...Object.fromEntries((readNames(removed) ?? []).map((name) => [name, null])), ...set };
  const change = {
    ...(prefix.from && { replace_prefix: prefix }),
    ...(Object.keys(changed).length > 0 && { headers: changed }),
    ...(when === "now" && { delay_ms: 0 }),
    ...(when === "at" && { not_before }),
  };
  if (Object.keys(change).length === 0) throw new Error("Choose what to change first.");
  return { ...change, replay: Boolean(replay) };
}

/**
 * Reports whether a change makes deliveries due, as a move does to a backlog behind a pause. Any other has
 * no rate, because it must reach each delivery before that is sent as it was.
 * @param {Record<string, string>} values
 */
function makesDue({ when, not_before, replay, to }) {
  return when === "at" ? Date.parse(not_before) <= Date.now() : when === "now" || Boolean(replay) || Boolean(to);
}

function receiverFields() {
  const url = { inputmode: "url", autocapitalize: "off" };
  return [
    h("div", { class: "columns" },
      input("Old URL begins with", {
        name: "from", placeholder: "https://old.example.com/v1", ...url,
        hint: "An origin, with or without whole segments of a path. Other URLs are left alone.",
      }),
      input("New URL begins with", {
        name: "to", placeholder: "https://new.example.com/v2", ...url, hint: "Each delivery keeps the rest of its URL.",
      })),
    h("div", { class: "columns" },
      headersField("Set headers", {}, "One on each line."),
      input("Remove headers", {
        name: "removed", hint: "Names, with commas. Authorization and Cookie do not follow to another host: set or remove them.",
      })),
  ];
}

/** @param {string} value */
function timeFields(value) {
  const options = [["", "Unchanged"], ["now", "Now"], ["at", "At a chosen time"]];
  return h("div", { class: "columns" },
    select("Next attempt", { name: "when", value, options, hint: "Also for deliveries that were sent with a delay. A time in the past means now." }),
    onlyIf(({ when }) => when === "at", timeField("Your local time", { name: "not_before", required: true })));
}

/**
 * @param {Count[]} counts
 * @param {number} rate 0 for none.
 * @param {() => Promise<void>} start
 */
function summary(counts, rate, start) {
  const [matched, skipped] = counts.reduce(([m, s], n) => [m + n.matched, s + n.skipped], [0, 0]);
  const changed = matched - skipped;
  const reason = counts.find((n) => n.skip_reason)?.skip_reason;
  const { warnings } = counts[0];
  return notice(changed > 0 && !skipped ? "info" : "warn",
    h("div", {},
      h("p", {}, matched === 0 ? "No delivery matches." : [h("strong", {}, deliveries(changed)), " will be changed."],
        rate > 0 && changed > rate && ` That takes about ${duration((changed / rate) * 1000)}.`),
      skipped > 0 && h("p", {}, `${number(skipped)} will be skipped, such as ${reason}.`),
      warnings && h("p", {}, `The server warns: ${warnings.join("; ")}.`)),
    changed > 0 && button(`Change ${deliveries(changed)}`, start, { class: "primary" }));
}

/** @type {import("../shared/router.js").View} */
export async function bulkChangeView({ query, signal }) {
  const header = pageHeader("Change deliveries in bulk", {
    back: { href: href("/deliveries", query), label: "Deliveries" },
    description: "Each keeps its ID, body and attempts. Later sends are left alone, so update your application first.",
  });
  if (!canChangeInBulk(query)) {
    return [header, empty("These deliveries cannot be changed", "That needs pending deliveries or dead letters, and the scope support or full.")];
  }
  const shown = /** @type {Record<string, string>} */ (readFilter(query));
  const { status = "" } = shown;
  const onlyDead = ["dead", "dead_letter", "rejected"].includes(status);
  const mayMove = may("full") && session.payloads;
  const loadJobs = jobLoader();
  const jobs = await live({ signal, load: () => loadJobs([{}]), render: jobsCard, interval: 1000 });
  const result = h("div", { role: "status" });
  let edits = 0;

  // A count belongs to the values that it was made with.
  function discardCount() {
    edits++;
    fill(result);
  }

  /** @param {string} text */
  async function showJob(text) {
    toast(text);
    await jobs.refresh();
    jobs.element.tabIndex = -1;
    jobs.element.focus();
  }

  async function cancel() {
    if (!(await cancelDialog({ ...shown, status: jobStatuses[status][0] }))) return;
    discardCount();
    await showJob("The cancellation has started.");
  }

  /** @param {Record<string, string>} values */
  async function onSubmit(values) {
    discardCount();
    const [edit, change] = [edits, readChange(values)];
    const rate = () => (makesDue(values) ? Number(values.rate ?? defaultRate) : 0); // the chosen time may pass
    /** @type {(status: string | undefined, options: object) => Promise<Count>} */
    const post = (status, options) => api.post("/deliveries/change", { filter: { ...shown, status }, change, ...options });
    const counts = await Promise.all(jobStatuses[status].map((one) => post(one, { dry_run: true })))
      .catch(atField((name) => name.replace(/^replace_prefix\.?|\..*/, "") || "to"));
    // The count stays until the start has succeeded, so that a repeat is the same request.
    async function start() {
      const parts = counts.map((n, i) => ({ ...n, status: jobStatuses[status][i] })).filter((n) => n.matched > n.skipped);
      for (const part of parts) await post(part.status, { as_of: part.as_of, rate_per_second: Math.ceil(rate() / parts.length) || undefined });
      discardCount();
      await showJob("The change has started.");
    }
    if (edit !== edits) return;
    fill(result, summary(counts, rate(), start));
    result.scrollIntoView({ block: "nearest" });
  }

  const conditions = describeFilter(shown);
  const actions = canCancelInBulk(query) && button("Cancel these deliveries", cancel, { class: "danger" });
  return [
    header,
    form({ onSubmit, oninput: discardCount },
      card({ title: "Which deliveries", description: !status && conditions.length > 0 && "The pending ones that match:", actions },
        conditions.length > 0 ? facts(conditions) : h("p", {}, "All pending deliveries of this account. To choose fewer, filter the list first."),
        onlyDead && [h("p", {}, "They are replayed with the change."), h("input", { type: "hidden", name: "replay", value: "on" })],
        !status && checkbox("Include dead letters", { name: "replay", hint: "They are replayed with the change." })),
      card({ title: "What changes", description: mayMove && "A new URL or header skips the messages of applications: edit their endpoints instead." },
        mayMove && receiverFields(),
        timeFields(mayMove ? "" : "now"),
        onlyIf(makesDue, h("div", { class: "short" }, input("Deliveries per second", {
          name: "rate", type: "number", min: 1, max: 1_000_000, value: defaultRate, required: true,
          hint: "Choose a rate that the receiver can handle.",
        })))),
      h("div", { class: "row" }, submitButton("Count first", ""), h("small", {}, "Counting changes nothing.")),
      result),
    jobs.element,
  ];
}
