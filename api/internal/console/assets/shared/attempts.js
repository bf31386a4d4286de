// The timeline of attempts, of a send or of a message: each with its response, request and timing.

import { bodyView, readBody } from "./body.js";
import { remedies, resultName, splitError } from "./causes.js";
import { h } from "./dom.js";
import { duration, sentence } from "./format.js";
import { time } from "./time.js";
import { timingView } from "./timing.js";
import { badge, codeBlock, notice } from "./widgets.js";

/**
 * @typedef {import("./dom.js").Child} Child
 *
 * @typedef {object} Attempt
 * @property {string | number} key
 * @property {number} [number] Release 0.2.0 did not store it for messages.
 * @property {boolean} [open] Whether it is unfolded at first.
 * @property {boolean} manual
 * @property {boolean} delivered
 * @property {boolean} [canceled] By a person or the endpoint's script, which is no failure.
 * @property {boolean} sent False if it ended before a request was tried.
 * @property {string} at
 * @property {Child} request
 * @property {string | null} error Its cause, a colon and a message.
 * @property {string[]} [warnings]
 * @property {number | null} status The response's status.
 * @property {Record<string, string>} [headers] The response's headers.
 * @property {Child} body What to show below them.
 * @property {Child} [remedyLink] Leads to the setting that the remedy of its cause is about.
 * @property {import("./timing.js").Timing} [timing]
 * @property {number} latency
 * @property {string | null} address
 */

/**
 * Shows the first line and the headers of a request or response.
 * @param {string} label
 * @param {string} first
 * @param {Record<string, string>} [headers]
 */
export function headBlock(label, first, headers = {}) {
  return codeBlock(label, [first, ...Object.entries(headers).map((pair) => pair.join(": "))].join("\n"));
}

/**
 * Shows a response's body as the API has encoded it.
 * @param {string | null} text
 * @param {string} [encoding]
 * @param {boolean} [truncated]
 */
export function responseBody(text, encoding, truncated) {
  return [
    bodyView("Response body", readBody(text, encoding)),
    truncated && h("small", {}, "The response was longer; only its start is kept."),
  ];
}

/** @type {(title: string, ...children: Child[]) => HTMLElement} */
export const pane = (title, ...children) =>
  h("div", { class: "stack tight" }, h("h3", {}, title), children);

/**
 * Shows the server's warnings about an attempt or a preview.
 * @param {string[] | null} [warnings]
 */
export const warningNotices = (warnings) => warnings?.map((text) => notice("warn", `${text.charAt(0).toUpperCase()}${text.slice(1)}.`));

/** @param {Attempt} attempt */
const wasSent = ({ sent, error }) => sent && !remedies[splitError(error).cause];

/** @param {Attempt} attempt */
function responsePane(attempt) {
  const { error, status, headers, body } = attempt;
  const { cause, message } = splitError(error);
  if (attempt.canceled) {
    return pane("Response", h("p", {}, message.includes("transformation")
      ? "The endpoint's script canceled this request, so nothing was sent."
      : sentence(message), " No retry follows."));
  }
  if (!status) {
    const title = attempt.timing?.firstByteMs ? "Incomplete response" : "No response";
    return pane(wasSent(attempt) ? title : "Nothing was sent",
      codeBlock("Error", message || cause),
      remedies[cause] && h("p", {}, remedies[cause], " ", attempt.remedyLink));
  }
  return pane("Response",
    headBlock("Response headers", `HTTP ${cause === "http_status" ? message : status}`, headers),
    error && cause !== "http_status" && codeBlock("Error", message || cause),
    body);
}

/**
 * Lists attempts in the given order.
 * @param {Attempt[]} attempts
 */
export function timeline(attempts) {
  return h("ol", { class: "timeline" }, attempts.map((attempt) => {
    const { key, number, manual, timing } = attempt;
    const tone = attempt.delivered ? "good" : attempt.canceled ? "neutral" : "bad";
    return h("li", { class: tone, "data-key": key },
      h("details", { open: attempt.open },
        h("summary", {},
          h("strong", {}, `Attempt${number ? ` ${number}` : ""}${manual ? ", manual" : ""}`), " ",
          badge(tone, attempt.canceled ? "Canceled" : resultName(splitError(attempt.error).cause, attempt.status)), " ",
          attempt.warnings && [badge("warn", "Warning"), " "],
          time(attempt.at), " ",
          wasSent(attempt) && h("span", { class: "latency" }, `took ${duration(attempt.latency)}`)),
        h("div", { class: "stack" },
          warningNotices(attempt.warnings),
          h("div", { class: "columns" }, responsePane(attempt), attempt.request),
          wasSent(attempt) && timing && pane("Timing", timingView(timing, attempt.latency, attempt.address)))));
  }));
}
