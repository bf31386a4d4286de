// A polling endpoint's consumers, and the messages that they get next.

import { path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { count, number } from "../../shared/format.js";
import { timeField } from "../../shared/range.js";
import { table } from "../../shared/table.js";
import { fromNow, shortTime, time } from "../../shared/time.js";
import { badge, button, empty, toast } from "../../shared/widgets.js";
import { app, may } from "../context.js";
import { here, link } from "../links.js";
import { messageColumns } from "../messages.js";

/**
 * @typedef {object} Consumer As the API has it.
 * @property {string} name
 * @property {number} offset
 * @property {number} waiting
 * @property {number} missed
 * @property {string | null} oldestAt
 * @property {string | null} dropsAt
 * @property {string | null} confirmedAt
 *
 * @typedef {object} Backlog
 * @property {Consumer[]} consumers
 * @property {Consumer} [chosen] Absent if there is no consumer.
 * @property {number} waiting For the chosen consumer, or else for a new one.
 * @property {{id: string, eventId: string | null}[]} messages The first of those.
 */

const maxNextMessages = 10;

/**
 * Returns a function that loads the consumers, and the next messages of the named or else the slowest one.
 * @param {string} id The endpoint's.
 * @param {string} [name]
 * @returns {() => Promise<Backlog>}
 */
export function backlogLoader(id, name) {
  let last = { key: "", messages: [] };
  return async () => {
    /** @type {{data: Consumer[], stored: number}} */
    const { data: consumers, stored } = await app.get(path`/polling-endpoint/${id}/consumer`);
    const chosen = consumers.find((consumer) => consumer.name === name) ?? consumers.toSorted((a, b) => b.waiting - a.waiting).at(0);
    const waiting = chosen?.waiting ?? stored;
    // A poll returns whole payloads, so it is repeated only if its result can differ.
    const key = `${chosen?.offset} ${chosen?.oldestAt} ${Math.min(waiting, maxNextMessages)}`;
    if (key !== last.key) {
      const page = waiting > 0 && may("ViewPayloads") &&
        await app.get(path`/poller/${id}`, { iterator: chosen?.offset, limit: maxNextMessages });
      last = { key, messages: page ? page.data : [] };
    }
    return { consumers, chosen, waiting, messages: last.messages };
  };
}

/**
 * @param {string} id
 * @param {string} name
 */
function moveDialog(id, name) {
  /** @param {Record<string, string>} values */
  const onSubmit = ({ after }) => app.post(path`/poller/${id}/consumer/${name}/seek`, { after });
  return formDialog({ title: `Move ${name}`, submit: "Move", onSubmit },
    h("p", {}, "It continues with the first message from this time on. It gets confirmed messages again, and skips all earlier ones."),
    timeField("Continue from", { name: "after", required: true }));
}

/**
 * @param {string} id
 * @param {string} name
 */
function deleteDialog(id, name) {
  const onSubmit = () => app.delete(path`/polling-endpoint/${id}/consumer/${name}`);
  return formDialog({ title: `Delete ${name}?`, submit: "Delete", danger: true, onSubmit },
    h("p", {}, "Its position is lost, so stop its program first. If it polls again, it starts as a new consumer, by default with the oldest message."));
}

/** @param {Consumer} consumer */
function lagCell({ waiting, missed, oldestAt }) {
  return [
    waiting > 0 ? count(waiting, "message") : badge("good", "Up to date"),
    oldestAt && h("small", {}, "The oldest is from ", time(oldestAt, shortTime)),
    missed > 0 && h("div", {}, badge("warn", `Missed ${number(missed)}`), h("small", {}, "Retention dropped them unread")),
  ];
}

/**
 * @param {string} id The endpoint's.
 * @param {Backlog} backlog
 * @param {() => Promise<void>} refresh
 */
function consumerTable(id, { consumers }, refresh) {
  /** @type {(name: string, label: string, dialog: typeof moveDialog, result: string) => HTMLElement} */
  const action = (name, label, dialog, result) => button(label, async () => {
    if (!(await dialog(id, name))) return;
    await refresh();
    toast(`The consumer is ${result}.`);
  }, { class: "small", "aria-label": `${label} ${name}` });
  return table({
    label: "Consumers",
    rows: consumers,
    key: ({ name }) => name,
    columns: [
      { title: "Consumer", class: "wide", cell: ({ name }) => h("a", { href: here({ consumer: name }) }, name) },
      { title: "Waiting", class: "wide", cell: lagCell },
      { title: "Retention may drop", cell: ({ dropsAt }) => time(dropsAt, (at) => (new Date(at) > new Date() ? fromNow(at) : "now")) },
      { title: "Last confirmed", cell: ({ confirmedAt }) => time(confirmedAt) ?? "Never" },
      {
        title: "Actions",
        class: "actions",
        cell: ({ name }) => may("CreateAttempts") && [action(name, "Move", moveDialog, "moved"), action(name, "Delete", deleteDialog, "deleted")],
      },
    ],
    empty: empty("No consumers yet", "A consumer appears here with its first poll that returns a message.",
      link(path`/endpoints/${id}/settings`, "Show the token and code", { class: "button" })),
  });
}

/**
 * Shows the consumers and the next messages.
 * @param {string} id The endpoint's.
 * @param {Backlog} backlog
 * @param {() => Promise<void>} refresh
 */
export function backlogTables(id, backlog, refresh) {
  const { chosen, waiting, messages } = backlog;
  const nothing = waiting > 0 && !may("ViewPayloads")
    ? empty(`${count(waiting, "message waits", "messages wait")}`, "Listing them needs access to payloads.")
    : empty("No message waits", "A message appears here until the consumer confirms it.");
  return [
    consumerTable(id, backlog, refresh),
    h("h2", {}, `Next messages for ${chosen?.name ?? "a new consumer"}`),
    table({ label: "Next messages", rows: messages, key: (message) => message.id, columns: messageColumns, empty: nothing }),
    messages.length > 0 && waiting > messages.length && h("small", {}, `These are the first of ${number(waiting)}.`),
  ];
}
