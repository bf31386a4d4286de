// The table of attempts, which endpoints and messages share.

import { h } from "../shared/dom.js";
import { duration } from "../shared/format.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { timingView } from "../shared/timing.js";
import { badge, codeBlock, facts } from "../shared/widgets.js";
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

function details(attempt) {
  const headers = Object.entries(attempt.responseHeaders ?? {}).map((pair) => pair.join(": "));
  return h("details", {},
    h("summary", {}, "Details"),
    h("div", { class: "stack tight" },
      facts([
        ["Attempt", attempt.attempt],
        ["Error", attempt.responseStatusCode > 0 && attempt.error],
        ["Started", time(attempt.startedAt)],
        ["Retry planned for", attempt.nextAttempt && time(attempt.nextAttempt)],
      ]),
      headers.length > 0 && codeBlock("Response headers", headers.join("\n")),
      timingView(attempt.timing, attempt.responseDurationMs, attempt.remoteIp)));
}

function response(attempt) {
  return h("div", { class: "stack tight" },
    attempt.location && h("p", {},
      "Redirects are not followed. If this URL is the right one, use it for the endpoint: ",
      h("code", {}, attempt.location)),
    responseBody(attempt),
    attempt.responseEncoding && h("small", {}, "The body is not text, and is shown in base64."),
    attempt.responseTruncated && h("small", {}, "The response was longer; only its start is kept."),
    attempt.timing && details(attempt));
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
        { title: "Response", class: "wide response", cell: response },
      ],
      empty: nothingFound(query, "attempts", advice),
    }),
    pager(page, query),
  ];
}
