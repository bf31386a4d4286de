// The timeline of a delivery's attempts, each with its request, response and timing.

import { h } from "../shared/dom.js";
import { time } from "../shared/time.js";
import { timingView } from "../shared/timing.js";
import { badge, codeBlock } from "../shared/widgets.js";
import { bodyView, readBody } from "../shared/body.js";
import { session } from "./session.js";
import { resultName, splitError } from "./words.js";

const headerLines = (headers = {}) =>
  Object.entries(headers).map(([name, value]) => `${name}: ${value}`);

const pane = (title, ...children) =>
  h("div", { class: "stack tight" }, h("h3", {}, title), children);

const barred = (what) => h("p", { class: "muted" }, `Your key is barred from ${what}.`);

/** Lists attempts in the given order, with the first one open. */
export function timeline(request, attempts) {
  return h("ol", { class: "timeline" }, attempts.map((attempt, i) => {
    const tone = attempt.outcome === "delivered" ? "good" : "bad";
    return h("li", { class: tone, "data-key": attempt.attempt },
      h("details", { open: i === 0 },
        h("summary", {},
          h("strong", {}, `Attempt ${attempt.attempt}${attempt.manual ? ", manual" : ""}`), " ",
          badge(tone, resultName(splitError(attempt.error).cause, attempt.http_status)), " ",
          time(attempt.started_at ?? attempt.created_at)),
        h("div", { class: "stack" },
          h("div", { class: "columns" },
            requestPane({ ...request, target: attempt.target ?? request.target }),
            responsePane(attempt)),
          attempt.started_at && timingPane(attempt))));
  }));
}

/** Shows a delivery's request. Its content is the result of readBody. */
export function requestPane({ method, target, headers, content, body_dropped: dropped }) {
  const lines = [`${method} ${target}`, ...headerLines(headers)];
  const head = codeBlock("Request headers", lines.join("\n"));
  if (!session.payloads) return pane("Request", head, barred("payloads"));
  return pane("Request",
    head,
    dropped
      ? h("p", {}, "The body is no longer retained, so this delivery cannot be replayed.")
      : bodyView("Request body", content),
    h("small", {},
      "Harepost's own headers and signatures are not stored. Credentials appear as ***."));
}

function responsePane(attempt) {
  const { cause, message } = splitError(attempt.error);
  if (!attempt.http_status) {
    return pane("Response",
      h("p", {}, attempt.started_at ? "There was no response:" : "Nothing was sent:"),
      codeBlock("Error", message || cause));
  }
  const status = `HTTP ${cause === "http_status" ? message : attempt.http_status}`;
  const lines = [status, ...headerLines(attempt.response_headers)];
  const head = codeBlock("Response headers", lines.join("\n"));
  if (!session.payloads) return pane("Response", head, barred("receivers' responses"));
  const body = readBody(attempt.response_body, attempt.response_body_encoding);
  return pane("Response",
    head,
    attempt.outcome !== "delivered" && bodyView("Response body", body),
    h("small", {},
      attempt.response_body_truncated && "The response was longer; only its start is kept. ",
      "Response bodies are kept for failed attempts only."));
}

function timingPane({ timing, latency_ms: latency, remote_ip: address }) {
  return pane("Timing", timingView({
    ...timing,
    dnsMs: timing.dns_ms,
    connectMs: timing.connect_ms,
    tlsMs: timing.tls_ms,
    firstByteMs: timing.first_byte_ms,
  }, latency, address));
}
