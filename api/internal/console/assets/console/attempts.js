// The request and the attempts of a delivery.

import { headBlock, pane, responseBody, timeline } from "../shared/attempts.js";
import { bodyView } from "../shared/body.js";
import { h } from "../shared/dom.js";
import { session } from "./session.js";

const withheld = (what) => h("p", { class: "muted" }, `Your key has no access to ${what}.`);

/** Lists attempts in the given order, with the first one open. */
export function deliveryTimeline(request, attempts) {
  return timeline(attempts.map(({ timing, ...attempt }, i) => ({
    key: attempt.attempt,
    number: attempt.attempt,
    open: i === 0,
    manual: attempt.manual,
    delivered: attempt.outcome === "delivered",
    sent: Boolean(attempt.started_at),
    at: attempt.started_at ?? attempt.created_at,
    request: requestPane({ ...request, target: attempt.target ?? request.target }),
    error: attempt.error,
    warnings: attempt.warnings,
    status: attempt.http_status,
    headers: attempt.response_headers,
    body: response(attempt, Boolean(request.customer)),
    timing: timing && {
      ...timing,
      dnsMs: timing.dns_ms,
      connectMs: timing.connect_ms,
      tlsMs: timing.tls_ms,
      firstByteMs: timing.first_byte_ms,
    },
    latency: attempt.latency_ms,
    address: attempt.remote_ip,
  })));
}

/**
 * Shows the request of a delivery or a schedule.
 * @param {{method: string, target: string, headers?: Record<string, string>, body_dropped?: boolean, customer?: object,
 *   content: import("../shared/body.js").Body | null}} request
 */
export function requestPane({ method, target, headers, content, body_dropped: dropped, customer }) {
  const head = headBlock("Request headers", `${method} ${target}`, headers);
  if (!session.payloads) return pane("Request", head, withheld("payloads"));
  return pane("Request",
    head,
    dropped
      ? h("p", {}, "The body is no longer retained, so this delivery cannot be replayed.")
      : bodyView("Request body", content),
    h("small", {},
      "Harepost's own headers and signatures are not stored. Credentials appear as ***.",
      customer && " If the endpoint has a script, the message's page shows what that sent."));
}

function response(attempt, isMessage) {
  if (!session.payloads) return withheld("receivers' responses");
  if (attempt.outcome === "delivered") {
    return h("small", {}, isMessage ? "The message's page shows the response body." : "Response bodies are kept for failed attempts only.");
  }
  return responseBody(attempt.response_body, attempt.response_body_encoding, attempt.response_body_truncated);
}
