// The replays of an endpoint: their progress, and canceling them.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { replayOutcome, replayResult } from "../shared/replays.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { badge, button, toast } from "../shared/widgets.js";
import { api, may } from "./context.js";
import { href } from "./links.js";
import { failed, retrying } from "./status.js";

/**
 * @typedef {object} Task
 * @property {string} id
 * @property {"running" | "finished" | "failed"} status
 * @property {keyof typeof names} task
 * @property {{messagesMatched: number | null, messagesSent: number, messagesSkipped: number,
 *   queued: boolean, throttled: boolean, error: string | null, since: string, until: string | null,
 *   createdAt: string, endpointId: string, attempts?: import("../shared/replays.js").Attempts}} data
 */

const recentTasks = 3;

const names = {
  "endpoint.recover": "Failed messages",
  "endpoint.replay": "Missed messages",
  "endpoint.bulk-replay": "Sent messages",
};

/**
 * Loads an endpoint's unfinished and most recent tasks.
 * @param {string} endpointID
 * @returns {Promise<Task[]>}
 */
export async function loadTasks(endpointID) {
  /** @type {{data: Task[]}} */
  const page = await api.get("/background-task", { endpoint_id: endpointID, limit: 100 });
  return page.data.filter((task, i) => i < recentTasks || task.status === "running");
}

/** @param {Task} task */
function state({ status, data }) {
  if (status === "finished") return badge(...replayOutcome(data.attempts, data.messagesSent));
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
function result({ task, data: { endpointId, createdAt, messagesSent, attempts } }) {
  if (!attempts) return null;
  return h("small", {}, replayResult(attempts, messagesSent, {
    failed: href(path`/endpoints/${endpointId}/attempts`, { status: failed, since: createdAt }),
    // Missed messages are queued or retrying, and an endpoint's list has no filter for both.
    waiting: task === "endpoint.replay"
      ? href("/messages", { status: "pending" })
      : href(path`/endpoints/${endpointId}`, { status: retrying }),
  }));
}

/**
 * A recovery selects by the times of failed attempts, and the other tasks by the times of messages.
 * @param {Task} task
 */
function period({ task, data: { since, until } }) {
  return [task === "endpoint.recover" ? "Failed since " : "Created since ", time(since), until && h("small", {}, "until ", time(until))];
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
        { title: "Period", class: "wide", cell: period },
        { title: "Status", cell: state },
        { title: "Progress", class: "wide", cell: (task) => [progress(task), result(task)] },
        { title: "Actions", class: "actions", cell: cancelButton },
      ],
    }),
  ];
}
