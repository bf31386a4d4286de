// The table of attempts, which endpoints and messages share.

import { h } from "../shared/dom.js";
import { duration } from "../shared/format.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { badge, codeBlock } from "../shared/widgets.js";
import { nothingFound } from "./filters.js";
import { pager } from "./paging.js";
import { succeeded } from "./status.js";

const manualTrigger = 1;

function when({ timestamp, triggerType, requestResent }) {
  return [
    time(timestamp),
    triggerType === manualTrigger && h("small", {}, "Sent manually"),
    requestResent && h("small", {}, "Sent twice: the first connection failed"),
  ];
}

function result({ status, response, responseStatusCode: code, responseDurationMs: ms }) {
  if (!code && response.startsWith("canceled: ")) return badge("bad", "Not sent");
  return [
    status === succeeded ? badge("good", "Succeeded") : badge("bad", "Failed"),
    h("small", {}, `${code ? `HTTP ${code}` : "No response"} · ${duration(ms)}`),
  ];
}

function responseBody({ response, responseStatusCode }) {
  if (response === "") return h("span", { class: "muted" }, "Empty body");
  if (response === "EXPUNGED") return h("span", { class: "muted" }, "Deleted by the sender");
  return responseStatusCode ? codeBlock("Response body", response) : response;
}

/** Shows a page of attempts. subject is the column that names their message or endpoint. */
export function attemptTable(page, query, subject, advice) {
  return [
    table({
      label: "Attempts",
      rows: page.data,
      key: (attempt) => attempt.id,
      columns: [
        { title: "Time", cell: when },
        subject,
        { title: "Result", cell: result },
        { title: "Response", class: "wide response", cell: responseBody },
      ],
      empty: nothingFound(query, "attempts", advice),
    }),
    pager(page, query),
  ];
}
