// The last restore of the data, and the banner of a copy.

import { hideBanner, watchCopy } from "../shared/banner.js";
import { loadConditions } from "../shared/conditions.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { reload } from "../shared/router.js";
import { time } from "../shared/time.js";
import { button, toast } from "../shared/widgets.js";
import { may, serverAPI, session } from "./session.js";

/**
 * @typedef {object} Restore
 * @property {string} restored_at
 * @property {string} data_until
 * @property {string} [copy] Why the server is a copy.
 */

/**
 * Says when the data was restored, and up to when it reaches.
 * @param {Restore} restore
 */
export function restoreLine({ restored_at: at, data_until: until }) {
  return h("small", {}, "Restored on ", time(at), ", with the data up to ", time(until), ".");
}

async function activate() {
  const onSubmit = () => serverAPI.post("/activate");
  const isDone = await formDialog({ title: "Activate this server?", submit: "Activate", danger: true, onSubmit },
    h("p", {}, "It then delivers what was pending, accepts sends, reads its sources, runs its schedules and makes backups. This cannot be undone."),
    h("p", {}, "Stop the original first, or both deliver the same webhooks and take rows from the same outbox."));
  if (!isDone) return;
  hideBanner();
  toast("The server is active.");
  await reload();
}

/** Shows the banner if the server is a copy. */
export function showCopyBanner() {
  return watchCopy(async () => {
    /** @type {[{restore?: Restore}, {data: {cause: string}[]}]} */
    const [{ restore }, { data: [held] }] = await Promise.all([serverAPI.get("/stats"), loadConditions(serverAPI, { kind: "copy_held" })]);
    if (!held && !restore?.copy) return null;
    const isChecking = restore?.copy?.startsWith("looking");
    return [
      held || !restore
        ? h("p", {}, held.cause)
        : h("p", {}, h("strong", {}, "This restored server does not deliver."), " It has the data up to ", time(restore.data_until), ". ",
          isChecking && "It checks for up to 30 seconds whether another server with this data runs."),
      session.role === "operator" && may("full") && button("Activate", activate, { class: "small" }),
    ];
  });
}
