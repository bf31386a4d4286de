// The replays of an endpoint: their progress, and canceling them.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { count, number } from "../shared/format.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { badge, button, toast } from "../shared/widgets.js";
import { api, app, may } from "./context.js";
import { href } from "./links.js";
import { failed } from "./status.js";

/**
 * @typedef {object} Task
 * @property {string} id
 * @property {"running" | "finished" | "failed"} status
 * @property {keyof typeof names} task
 * @property {{messagesMatched: number | null, messagesSent: number, messagesSkipped: number,
 *   queued: boolean, throttled: boolean, error: string | null, since: string,
 *   createdAt: string, endpointId: string}} data
 * @property {{data: {status: number}[], done: boolean}} [attempts] The newest since it was created.
 */

const recentTasks = 3;
const recentMs = 3_600_000;

const names = {
  "endpoint.recover": "Failed messages",
  "endpoint.replay": "Missed messages",
  "endpoint.bulk-replay": "Sent messages",
};

/**
 * Loads an endpoint's unfinished and most recent tasks. A task ends when its messages are queued,
 * so the newest that has started gets the attempts that have followed it.
 * @param {string} endpointID
 * @returns {Promise<Task[]>}
 */
export async function loadTasks(endpointID) {
  /** @type {{data: Task[]}} */
  const page = await api.get("/background-task", { endpoint_id: endpointID, limit: 100 });
  const newest = page.data.find((task) => !task.data.queued);
  if (newest && Date.now() - Date.parse(newest.data.createdAt) < recentMs) {
    const before = new Date(Date.now() + recentMs).toISOString();
    newest.attempts = await app.get(path`/attempt/endpoint/${endpointID}`,
      { after: newest.data.createdAt, before, limit: 100, with_content: false });
  }
  return page.data.filter((task, i) => i < recentTasks || task.status === "running");
}

/** @param {Task} task */
function state({ status, data }) {
  if (status === "finished") return badge("good", "Done");
  if (status === "running") return data.queued ? badge("neutral", "Queued") : badge("info", "Running");
  if (data.error === "canceled") return badge("neutral", "Canceled");
  return [badge("bad", "Stopped"), h("small", {}, `Because ${data.error}.`)];
}

/** @param {Task} task */
function progress({ status, data }) {
  const { messagesMatched: matched, messagesSent: sent, messagesSkipped: skipped } = data;
  if (data.queued) return h("small", {}, "Waiting for the one before");
  if (matched === null) return h("small", {}, status === "running" ? "Counting…" : "Not started");
  return [
    status === "running" &&
      h("progress", { "aria-label": "Progress", max: matched, value: sent + skipped }),
    h("small", {}, `${number(sent)} of ${number(matched)} queued for sending`,
      skipped > 0 && `, ${number(skipped)} skipped: already on their way, delivered or without a payload`,
      data.throttled && ". Slowed down, because many messages were replayed lately. " +
        "If your endpoint fails, repair it: failed messages then continue within minutes, " +
        "or sooner after a test event. Otherwise ask the sender to do this for you."),
  ];
}

/** @param {Task} task */
function result({ data: { endpointId, createdAt }, attempts }) {
  if (!attempts?.data.length) return null;
  const failures = attempts.data.filter(({ status }) => status === failed).length;
  const url = href(path`/endpoints/${endpointId}/attempts`, { status: failed, since: createdAt });
  return h("small", {},
    attempts.done ? "Since its start, " : `Of the last ${attempts.data.length}, `,
    `${count(attempts.data.length - failures, "attempt")} succeeded, `,
    failures > 0 ? h("a", { href: url }, `${number(failures)} failed`) : "none failed");
}

/**
 * Shows tasks, or nothing if there are none.
 * @param {Task[]} tasks
 * @param {() => Promise<void>} refresh
 */
export function taskTable(tasks, refresh) {
  /** @param {Task} task */
  const cancelButton = ({ id, status }) => status === "running" && may("CreateAttempts") &&
    button("Cancel", async () => {
      await api.post(path`/background-task/${id}/cancel`);
      toast("Canceled. Messages that were already queued are still sent.");
      await refresh();
    }, { class: "small danger" });
  return tasks.length > 0 && [
    h("h2", {}, "Replays"),
    table({
      label: "Replays",
      rows: tasks,
      key: (task) => task.id,
      columns: [
        { title: "Selection", class: "wide", cell: (task) => names[task.task] },
        { title: "Messages from", cell: (task) => time(task.data.since) },
        { title: "Status", cell: state },
        { title: "Progress", class: "wide", cell: (task) => [progress(task), result(task)] },
        { title: "Actions", class: "actions", cell: cancelButton },
      ],
    }),
  ];
}
