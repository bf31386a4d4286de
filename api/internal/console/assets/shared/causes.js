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
  script_error: "Script error",
  oauth_failure: "No OAuth2 token",
  credential_error: "Credential unusable",
  expired: "Expired",
  canceled: "Not sent",
};

/** @type {Record<string, string>} What helps with the causes that end an attempt before its request. */
export const remedies = {
  script_error: "The endpoint's script failed, and the original payload is never sent in its place. " +
    "Preview the script on the message, and correct it. A retry uses the new script.",
  oauth_failure: "The token server gave no access token, so the receiver was not called. " +
    "Check that it is up, and check the token URL, client ID, secret and scopes. A refresh token may have expired.",
  credential_error: "The token or certificate is not allowed for this URL, or its credential was deleted. " +
    "Save it again with the URL's origin, or change the URL back.",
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
