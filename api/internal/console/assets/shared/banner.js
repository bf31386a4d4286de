// The banner above every view of a server that was restored as a copy.

import { APIError } from "./api.js";
import { h, patch } from "./dom.js";
import { notice } from "./widgets.js";

/** @typedef {import("./dom.js").Child} Child */

/** Milliseconds between the checks whether a copy has been activated. */
const interval = 5000;

const banner = h("aside", { class: "banner", "aria-label": "Restored server" });

/** Counts the calls of watchCopy and hideBanner, each of which ends the earlier watch. */
let turn = 0;

/** Removes the banner, and ends its updates. */
export function hideBanner() {
  turn++;
  banner.remove();
}

/**
 * Shows the banner for as long as the server is a copy. Only a restart makes a copy of an active
 * server, so that one is asked once.
 * @param {() => Promise<Child>} load Returns the banner's content, or nothing for an active server.
 */
export async function watchCopy(load) {
  const own = ++turn;
  while (own === turn) {
    try {
      const content = await load();
      if (own !== turn) return;
      if (!content) return hideBanner();
      patch(banner, notice("warn", content));
      if (!banner.isConnected) document.querySelector("main")?.before(banner);
    } catch (error) {
      if (!(error instanceof APIError)) throw error;
      if (!banner.isConnected) return; // the view reports the failure
    }
    await new Promise((resolve) => setTimeout(resolve, interval));
  }
}
