// The words for the results of attempts. A code that is not known here is shown as it is.

/** @type {Record<string, string>} The name of each cause of a failed attempt. */
export const causes = {
  http_status: "HTTP error",
  timeout: "Timeout",
  dns_failure: "DNS failure",
  connection_refused: "Connection refused",
  connection_reset: "Connection reset",
  tls_failure: "TLS failure",
  invalid_response: "Invalid response",
  address_blocked: "Address blocked",
  expired: "Expired",
  canceled: "Not sent",
};

/**
 * Names the result of an attempt: "HTTP 503", "Timeout".
 * @param {string} cause
 * @param {number | null} httpStatus
 */
export function resultName(cause, httpStatus) {
  if (httpStatus && (!cause || cause === "http_status")) return `HTTP ${httpStatus}`;
  return causes[cause] ?? cause;
}

/**
 * Splits an attempt's error into its cause and its message.
 * @param {string | null} error
 */
export function splitError(error) {
  const [cause, ...rest] = (error ?? "").split(": ");
  return { cause, message: rest.join(": ") };
}
