// The named queues of an account.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { changes, patcher } from "../shared/edits.js";
import { checkbox, FieldError, form, input, submitButton } from "../shared/form.js";
import { count, number } from "../shared/format.js";
import { live } from "../shared/live.js";
import { navigate } from "../shared/router.js";
import { table } from "../shared/table.js";
import { badge, button, empty, notice, pageHeader, toast } from "../shared/widgets.js";
import { pager } from "./listing.js";
import { keyLink } from "./names.js";
import { nextStep } from "./next-step.js";
import { api, href, may } from "./session.js";

/** @typedef {{name: string, parallelism: number, paused: boolean, lag: number, active: number, key_id?: string}} Queue */

const pageSize = 50;

/** @type {(filter?: {key_id?: string}) => Promise<Queue[]>} */
const loadQueues = async (filter = {}) => (await api.get("/queues", filter)).data;

/** @param {number} value */
function parallelismField(value) {
  return input("Parallelism", {
    name: "parallelism", type: "number", min: 1, max: 100, value, required: true,
    hint: "How many deliveries have their turn together. Only 1 keeps them strictly in order.",
  });
}

async function create() {
  /** @param {Record<string, string>} values */
  async function onSubmit(values) {
    const name = values.name.trim();
    const request = { name, parallelism: Number(values.parallelism), paused: "paused" in values };
    // The API would change the existing queue, and could resume it.
    if (!api.isRepeat("POST", "/queues", request) && (await loadQueues()).some((queue) => queue.name === name)) {
      throw new FieldError("name", "This queue exists already.");
    }
    return api.post("/queues", request);
  }
  const created = await formDialog({ title: "Create a queue", submit: "Create", onSubmit },
    input("Name", { name: "name", required: true, hint: "Letters, digits, hyphens, underscores and dots. A send names it in its field queue." }),
    parallelismField(1),
    checkbox("Paused", { name: "paused", hint: "Sends are accepted, and wait until you resume the queue." }));
  if (!created) return;
  await navigate(href("/queues"));
  toast(`Created ${created.name}.`);
}

/** @param {Queue} queue */
function change({ name, parallelism }) {
  const patch = patcher(api, path`/queues/${name}`, { parallelism });
  /** @param {Record<string, string>} values */
  const onSubmit = (values) => patch(changes({ parallelism }, { parallelism: Number(values.parallelism) }));
  return formDialog({ title: `Change ${name}`, submit: "Save", onSubmit },
    parallelismField(parallelism),
    h("p", {}, "A lower value takes effect as the active deliveries finish."));
}

/** @param {Queue} queue */
async function togglePause({ name, paused }) {
  await api.post(path`/queues/${name}/${paused ? "resume" : "pause"}`);
  toast(paused ? `Resumed ${name}.` : `Paused ${name}. Sends are still accepted.`);
}

/** @param {Queue} queue */
async function remove({ name }) {
  const { matched: lag, as_of } = await api.post("/deliveries/cancel", { filter: { queue: name }, dry_run: true });
  const onSubmit = () => api.delete(path`/queues/${name}`, lag > 0 && { cancel: true, as_of }).catch((error) => {
    throw error.status === 409 ? new Error("The queue has received deliveries meanwhile. Close this dialog to see them.") : error;
  });
  const deleted = await formDialog({ title: `Delete ${name}?`, submit: "Delete queue", dismiss: "Keep it", danger: true, onSubmit },
    h("p", {}, "Its finished deliveries stay. A later send or replay creates the queue again, with a parallelism of 1."),
    lag > 0 && checkbox(`Cancel its ${count(lag, "pending delivery", "pending deliveries")}`, {
      name: "cancel", required: true, hint: "Only an empty queue can be deleted.",
    }));
  if (!deleted) return;
  toast(`Deleted ${name}${deleted.canceled > 0 ? `, and canceled ${count(deleted.canceled, "delivery", "deliveries")}` : ""}.`);
}

/**
 * @param {Queue[]} rows
 * @param {() => Promise<void>} refresh
 */
function queueTable(rows, refresh) {
  /** @type {(label: string, action: (queue: Queue) => Promise<unknown>, queue: Queue) => HTMLElement} */
  const control = (label, action, queue) =>
    button(label, () => action(queue).then(refresh), { class: "small", "aria-label": `${label} ${queue.name}` });
  /** @param {Queue} queue */
  const buttons = (queue) => [
    h("a", { class: "button small", href: href("/deliveries", { queue: queue.name }) }, "Show deliveries"),
    may("full") && [
      control(queue.paused ? "Resume" : "Pause", togglePause, queue),
      control("Change", change, queue),
      control("Delete", remove, queue),
    ],
  ];
  /** @param {Queue} queue */
  function lagCell({ name, lag, active, paused }) {
    if (lag === 0) return 0;
    return [
      h("a", { href: href("/deliveries", { queue: name, status: "pending" }) }, `${number(lag)} pending`),
      !paused && h("small", {}, `${number(active)} active`),
    ];
  }
  /** @param {Queue} queue */
  function state({ paused, lag }) {
    if (paused) return badge("info", "Paused");
    return lag > 0 ? badge("good", "Running") : badge("neutral", "Empty");
  }
  return table({
    label: "Queues",
    rows,
    key: (queue) => queue.name,
    columns: [
      { title: "Queue", class: "wide", cell: ({ name }) => h("strong", {}, name) },
      { title: "State", cell: state },
      { title: "Lag", class: "number", cell: lagCell },
      { title: "Parallelism", class: "number", cell: (queue) => queue.parallelism },
      { title: "Created by", cell: ({ key_id: key }) => key && keyLink(key) },
      { title: "Actions", class: "actions", cell: buttons },
    ],
  });
}

/** @type {import("../shared/router.js").View} */
export async function queuesView({ query, signal }) {
  const { name: text = "", cursor = "", key_id: key } = query;
  /**
   * The API returns all queues, so the filter and the pages are the console's own.
   * @param {Queue[]} all
   * @param {() => Promise<void>} refresh
   */
  function render(all, refresh) {
    if (all.length === 0 && !text && !key) {
      return empty("No queues yet", "A queue delivers its sends in order. The first send that names it creates it.", nextStep("queue"));
    }
    const matching = all.filter(({ name }) => name > cursor && name.toLowerCase().includes(text.toLowerCase()))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    const rows = matching.slice(0, pageSize);
    return [
      rows.length > 0 ? queueTable(rows, refresh) : empty("No queue matches"),
      pager("/queues", query, matching.length > pageSize && rows[pageSize - 1].name),
    ];
  }
  const list = await live({ signal, load: () => loadQueues({ key_id: key }), render });
  /** @param {Record<string, string>} values */
  const onSubmit = ({ name }) => navigate(href("/queues", { name: name.trim() }));
  return [
    pageHeader("Queues", {
      description: "The lag counts a queue's pending deliveries. The active ones have their turn, and keep it through retries.",
      actions: [list.toggle, may("full") && button("Create queue", create, { class: "primary" })],
    }),
    form({ onSubmit, class: "one-filter", "aria-label": "Filter" },
      input("Name contains", { name: "name", type: "search", value: text }),
      submitButton("Filter", ""),
      (text || key) && h("a", { class: "button", href: href("/queues") }, "Clear")),
    key && notice("info", `Only queues of the API key ${key}.`),
    list.element,
  ];
}
