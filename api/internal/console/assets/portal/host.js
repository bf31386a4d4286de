// Exchanges messages with the page that embeds the portal, if the server allows that page's origin.

/** The values of --portal-frame-ancestors. The first label and the port may be "*". */
const allowed = document.documentElement.dataset.hosts?.toLowerCase().split(" ") ?? [];

/**
 * Matches an origin as the directive frame-ancestors does, which the browser has already applied
 * unless a proxy has removed it.
 * @param {string} origin
 */
function isAllowed(origin) {
  return allowed.some((source) => {
    const pattern = source
      .replace(/^(http:.*):80$|^(https:.*):443$/, "$1$2")
      .replace("http:", "https?:")
      .replaceAll(".", "\\.")
      .replace(/:\*$/, "(:\\d+)?")
      .replace("*", "[^:]+");
    return new RegExp(`^${pattern}$`).test(origin);
  });
}

/** The host's origin if the browser tells it, and else each origin that the host may have. */
function hostOrigins() {
  const told = [location.ancestorOrigins?.[0], document.referrer && new URL(document.referrer).origin];
  const known = told.find((origin) => origin && isAllowed(origin));
  return known ? [known] : allowed.filter((source) => !source.includes("*"));
}

/**
 * Sends a message to the host, if there is one.
 * @param {string} type
 * @param {object} fields
 */
export function tellHost(type, fields) {
  if (parent === window) return;
  for (const origin of hostOrigins()) parent.postMessage({ type: `harepost:${type}`, ...fields }, origin);
}

/**
 * Calls handle with each message of a type that the host sends.
 * @param {string} type
 * @param {(message: any) => void} handle
 */
export function listenToHost(type, handle) {
  addEventListener("message", ({ source, origin, data }) => {
    if (source === parent && source !== window && isAllowed(origin) && data?.type === `harepost:${type}`) handle(data);
  });
}
