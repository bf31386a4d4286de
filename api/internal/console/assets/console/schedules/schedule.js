// One schedule: its times, its runs and its send.

import { path } from "../../shared/api.js";
import { readBody } from "../../shared/body.js";
import { loadConditions } from "../../shared/conditions.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { duration, number } from "../../shared/format.js";
import { live } from "../../shared/live.js";
import { navigate } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { fromNow, time } from "../../shared/time.js";
import { badge, breakableURL, button, card, facts, figures, idText, notice, pageHeader, toast } from "../../shared/widgets.js";
import { requestPane } from "../attempts.js";
import { ofSubject, subjectConditions } from "../conditions.js";
import { describeLimits } from "../controls.js";
import { credentialLink, keyLink, queueLink } from "../names.js";
import { api, href, may, session } from "../session.js";
import { nextTimes, runResult, stateOf, timeWarnings, zonedTime } from "./runs.js";

/** @typedef {import("./runs.js").Schedule} Schedule */

/** @param {Schedule} schedule */
async function runNow({ id }) {
  await api.post(path`/schedules/${id}/run`);
  toast("A run is queued, besides the planned ones.");
}

/** @param {Schedule} schedule */
async function togglePause({ id, paused }) {
  await api.post(path`/schedules/${id}/${paused ? "resume" : "pause"}`);
  toast(paused ? "Resumed. The times of the pause are not made up." : "Paused. Pending deliveries continue.");
}

/** @param {Schedule} schedule */
async function remove({ id }) {
  const onSubmit = () => api.delete(path`/schedules/${id}`);
  const deleted = await formDialog({ title: `Delete ${id}?`, submit: "Delete schedule", dismiss: "Keep it", danger: true, onSubmit },
    h("p", {}, "No further run is made. The deliveries of earlier runs stay, and pending ones continue. It cannot be undone."));
  if (!deleted) return;
  await navigate(href("/schedules"), { replace: true });
  toast("The schedule is deleted.");
}

/**
 * @param {Schedule} schedule
 * @param {boolean} hasMissed A support key may only make up for a missed run.
 * @param {() => Promise<void>} refresh
 */
function header(schedule, hasMissed, refresh) {
  return pageHeader(schedule.id, {
    back: { href: href("/schedules"), label: "All schedules" },
    description: schedule.description,
    actions: [
      may(hasMissed ? "support" : "full") && button("Run now", () => runNow(schedule).then(refresh)),
      may("full") && [
        button(schedule.paused ? "Resume" : "Pause", () => togglePause(schedule).then(refresh)),
        h("a", { class: "button", href: href(path`/schedules/${schedule.id}/edit`) }, "Edit"),
        button("Delete", () => remove(schedule), { class: "danger" }),
      ],
    ],
  });
}

/** @param {Schedule} schedule */
function state(schedule) {
  const [tone, name, reason] = stateOf(schedule);
  return notice(tone, h("p", { class: "state" },
    badge(tone, name), " ", reason ?? ["The next run is ", time(schedule.next_run_at, fromNow), "."]));
}

/** @param {import("./runs.js").Run} run */
function runDetails({ outcome, manual, reason, status, queue_id: id = "" }) {
  if (outcome === "skipped") return "The delivery of an earlier run was still pending.";
  if (outcome === "missed") {
    return `Because ${reason}.`;
  }
  return [
    status ? h("a", { href: href(path`/deliveries/${id}`) }, idText(id)) : "Its delivery is no longer kept.",
    manual && h("small", {}, "Started with Run now"),
  ];
}

/** @param {import("./runs.js").Run} run */
function plannedFor({ planned_at: at, planned_local: local, count }) {
  return [zonedTime({ at, local }), count > 1 && h("small", {}, "and later")];
}

/** @param {Schedule} schedule */
function recentRuns({ id, timezone, recent_runs: rows }) {
  return card({
    title: "Recent runs",
    description: rows.length > 0 && `Newest first, in ${timezone}.`,
    actions: rows.length > 0 && h("a", { class: "button", href: href("/deliveries", { schedule_id: id }) }, "Show all deliveries"),
  }, table({
    label: "Recent runs",
    rows,
    key: (run) => run.queue_id ?? run.planned_at,
    columns: [
      { title: "Planned for", cell: plannedFor },
      { title: "Result", cell: runResult },
      { title: "Details", class: "wide", cell: runDetails },
    ],
    empty: h("p", { class: "muted" }, "It has not run yet."),
  }));
}

/** @param {Schedule} schedule */
function timesCard({ cron, timezone, in_words: words, next_runs: times, skip_if_pending: skips }) {
  return card({ title: "Next runs", description: [h("code", {}, cron), ` in ${timezone}`] },
    h("p", {}, `It runs ${words}.`),
    times.length > 0 ? nextTimes(times) : h("p", { class: "muted" }, "No run is planned."),
    skips && h("small", {}, "A run is skipped while the delivery of an earlier one is pending."));
}

/**
 * @param {Schedule} schedule
 * @param {Parameters<typeof requestPane>[0]} request
 */
function sendCard({ send, qstash, key_id: key, updated_at: changed }, request) {
  const { delivery: policy, callback, failure_callback: failureCallback } = send;
  return card({ title: "Each run sends" },
    requestPane(request),
    facts([
      ["Signed", qstash ? "Yes, in QStash's form" : send.sign ? "Yes" : "No"],
      ["Attempts allowed", policy.attempts_source
        ? `5, and up to ${policy.max_attempts} while the receiver is unavailable, until the next run` : policy.max_attempts],
      ["Timeout", [duration(policy.timeout_ms),
        qstash && h("small", {}, "To raise it, store the schedule again with Upstash-Timeout. Above 15 min, the server needs --max-timeout.")]],
      ["Retry delay in ms", send.retry_delay && h("code", {}, send.retry_delay)],
      ["Delay", send.delay_ms ? duration(send.delay_ms) : null],
      ["Queue", send.queue && queueLink(send.queue)],
      ["Credential", send.credential && credentialLink({}, send.credential)],
      ["Ordering key", send.ordering_key],
      ["Flow", send.flow_key && [send.flow_key, h("small", {}, describeLimits(send))]],
      ["Labels", send.labels.join(", ")],
      ["Callback", callback && breakableURL(callback.target)],
      ["Failure callback", failureCallback && breakableURL(failureCallback.target)],
      ["API key", key && keyLink(key)],
      ["Last changed", time(changed)],
    ]));
}

/** @type {import("../../shared/router.js").View} */
export async function scheduleView({ params, signal }) {
  const route = path`/schedules/${params.id}`;
  /** @type {{version: string, request: Parameters<typeof requestPane>[0]}} */
  let payload;

  // The payload can be large, so it is read again only after a change.
  /** @returns {Promise<Schedule>} */
  async function load() {
    let schedule = payload && await api.get(route);
    if (schedule && schedule.updated_at === payload.version) return schedule;
    schedule = await api.get(route, { include: session.payloads ? "payload" : null }).catch((error) => {
      if (error.status === 404) error.message = "This account has no such schedule. It may have been deleted.";
      throw error;
    });
    const { send } = schedule;
    payload = { version: schedule.updated_at, request: { ...send, content: readBody(send.body, send.body_encoding) } };
    return schedule;
  }

  /** @type {(loaded: [Schedule, import("../../shared/conditions.js").List], refresh: () => Promise<void>) => unknown} */
  const render = ([schedule, conditions], refresh) => [
    header(schedule, ofSubject(conditions, "schedule", schedule.id).some(({ kind }) => kind === "schedule_missed"), refresh),
    subjectConditions(conditions, ofSubject(conditions, "schedule", schedule.id)),
    state(schedule),
    timeWarnings(schedule),
    figures([
      { label: "Runs made", value: number(schedule.runs.made), note: ["since ", time(schedule.created_at)] },
      { label: "Skipped", value: number(schedule.runs.skipped), note: "while an earlier run was pending" },
      { label: "Missed", value: number(schedule.runs.missed), note: "during downtime, or at a limit" },
    ]),
    recentRuns(schedule),
    h("div", { class: "columns" }, timesCard(schedule), sendCard(schedule, payload.request)),
  ];
  return (await live({ signal, load: () => Promise.all([load(), loadConditions(api)]), render })).element;
}
