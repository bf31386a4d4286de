// What has arrived at an inbox: its newest messages, and the requests that made none.

import { afterDialog } from "../../portal/advanced/setting.js";
import { link } from "../../portal/links.js";
import { messageTable } from "../../portal/messages.js";
import { receivedHead } from "../../portal/received.js";
import { path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { bytes, count, sentence } from "../../shared/format.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { badge, button, card, codeBlock, idText, notice } from "../../shared/widgets.js";
import { fanOut, may, session } from "../session.js";

/**
 * @typedef {object} Entry A request that made no message.
 * @property {string} timestamp
 * @property {"refused" | "duplicate" | "handshake"} outcome
 * @property {number} status
 * @property {string} [address]
 * @property {string} [node]
 * @property {string} [code]
 * @property {string} [reason]
 * @property {boolean} [lost]
 * @property {string} [msgId]
 * @property {string} [eventId]
 * @property {import("../../portal/received.js").Head & {body: string, bodyBytes: number}} [request]
 *
 * @typedef {{data: Entry[], refused: number, duplicates: number}} Journal The newest entry first.
 * @typedef {import("../../portal/names.js").Message & {timestamp: string, delivery: object}} Message
 */

const maxAccepted = 5;
const sampleBytes = 2048; // of a refused request's body

/** @param {Entry} entry */
const reasonOf = ({ reason }) => sentence(reason ?? "the server gave no reason");

/**
 * Says that the newest request was refused, or that none has arrived.
 * @param {Journal} journal
 * @param {Message} [message] The newest that was received.
 */
export function arrival({ data: [entry] }, message) {
  const isNewest = entry && (!message || new Date(entry.timestamp) > new Date(message.timestamp));
  const isRefused = isNewest && entry.outcome === "refused";
  return [
    isRefused && notice("bad", h("strong", {}, "The last request was refused, at ", time(entry.timestamp), ". "), reasonOf(entry)),
    !message && !isRefused && notice("info", isNewest && entry.outcome === "handshake" && "The provider's handshake has succeeded. ",
      h("strong", {}, "Waiting for the first request…"), " Most providers can send a test event."),
  ];
}

/**
 * The card with the newest accepted requests, if there are any.
 * @param {Message[]} messages
 */
export function acceptedCard(messages) {
  const actions = link("/messages", "Show all", { class: "button small" });
  return messages.length > 0 && card({ title: "Accepted requests", actions }, messageTable(messages.slice(0, maxAccepted), null));
}

/** @param {Entry} entry */
function refusalItem(entry) {
  const { timestamp, status, code, lost, address, node, request } = entry;
  return h("li", { class: "bad", "data-key": `${timestamp} ${node}` },
    h("details", {},
      h("summary", {},
        h("strong", {}, sentence((code ?? "refused").replaceAll("_", " ").replace("url", "URL")).slice(0, -1)), " ",
        badge("bad", `HTTP ${status}`), " ", lost && [badge("warn", "May be lost"), " "], time(timestamp)),
      h("div", { class: "stack tight" },
        h("p", {}, reasonOf(entry), lost && " The provider may not send it again by itself."),
        request
          ? h("div", { class: "columns" },
            receivedHead(request),
            request.body ? codeBlock("Received body", request.body) : h("p", { class: "muted" }, "No body was kept."))
          : h("p", { class: "muted" }, session.payloads ? "Its headers and body were not kept." : "Your access does not include its headers and body."),
        h("small", {}, address && `From ${address}. `, node && `At the node ${node}. `,
          request?.body && request.bodyBytes > sampleBytes && `The body had ${bytes(request.bodyBytes)}; only its start is kept.`))));
}

/** @param {Entry[]} rows */
function duplicateTable(rows) {
  return table({
    label: "Duplicates and handshakes",
    rows,
    columns: [
      { title: "Time", cell: ({ timestamp }) => time(timestamp) },
      { title: "Request", cell: ({ outcome }) => badge("neutral", outcome === "duplicate" ? "Duplicate" : "Handshake") },
      { title: "Key", class: "wide", cell: ({ eventId }) => eventId },
      { title: "Repeats", class: "wide", cell: ({ msgId }) => msgId && link(path`/messages/${msgId}`, idText(msgId), {}) },
    ],
  });
}

/** @param {string} id */
function clear(id) {
  const onSubmit = () => fanOut.delete(path`/inbox/${id}/request`);
  return afterDialog(formDialog({ title: "Clear these requests?", submit: "Clear", onSubmit },
    h("p", {}, "This forgets the refusals, duplicates and handshakes, and ends the inbox's conditions. Its messages stay.")),
  "The requests are cleared.");
}

/**
 * The card with the refusals, duplicates and handshakes, if there are any.
 * @param {string} id The inbox's.
 * @param {Journal} journal
 */
export function journalCard(id, { data, refused, duplicates }) {
  const refusals = data.filter(({ outcome }) => outcome === "refused");
  const others = data.filter(({ outcome }) => outcome !== "refused");
  return data.length > 0 && card({
    title: "Requests that made no message",
    description: `${count(refused, "refusal")} and ${count(duplicates, "duplicate")}. The newest are kept for 7 days, or until the server restarts.`,
    actions: may("support") && button("Clear requests", () => clear(id)),
  },
  refusals.length > 0 && h("ol", { class: "timeline", "aria-label": "Refused requests" }, refusals.map(refusalItem)),
  others.length > 0 && duplicateTable(others));
}
