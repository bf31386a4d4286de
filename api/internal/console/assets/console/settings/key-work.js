// The work that outlives a revoked API key.

import { copyable } from "../../shared/copy.js";
import { infoDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { count } from "../../shared/format.js";
import { notice } from "../../shared/widgets.js";
import { accountQuery, api, href } from "../session.js";

/** @typedef {{schedules: number, pending: number, dead: number, queues: number}} Work */

/**
 * Counts a key's work. It throws if the server does not record keys, or does not know the filter.
 * @param {string} id
 * @returns {Promise<Work>}
 */
async function countWork(id) {
  const filter = { key_id: id };
  const { data: queues, warnings } = await api.get("/queues", filter);
  if (warnings) throw new Error(warnings[0]);
  let schedules = 0;
  for (let cursor = ""; ;) {
    const page = await api.get("/schedules", { ...filter, cursor, limit: 100 });
    schedules += page.data.length;
    if (!page.next_cursor) break;
    cursor = page.next_cursor;
  }
  const { matched } = await api.post("/deliveries/cancel", { filter, dry_run: true });
  const dead = await api.delete("/dead-letters", { ...filter, dry_run: true });
  return { schedules, pending: matched, dead: dead.matched, queues: queues.length };
}

/**
 * Shows how to list and end a key's work. Schedules come first, because they add deliveries.
 * @param {string} id
 * @param {Work} [work] Without it, every kind is shown.
 */
export function workCommands(id, work) {
  const filter = { key_id: id };
  const { account_id: account } = accountQuery();
  /** @param {string} words */
  const command = (words) =>
    copyable(`the command ${words}`, `harepost ${words} --key-id ${id}${account ? ` --account-id ${account}` : ""}`);
  /** @type {(n: number | undefined, one: string, many: string, url: string, advice: string, commands: string[]) => unknown} */
  const part = (n, one, many, url, advice, commands) => n !== 0 && h("div", { class: "stack" },
    h("p", {}, n === undefined ? `Its ${many}` : h("a", { href: url, target: "_blank" }, count(n, one, many)), `: ${advice}`),
    commands.map(command));
  return [
    part(work?.schedules, "schedule", "schedules", href("/schedules", filter), "list and delete them.", ["schedules list"]),
    part(work?.pending, "pending delivery", "pending deliveries", href("/deliveries", { ...filter, status: "pending" }),
      "list and cancel them. Expunge a forged message too, or a replay sends it again.",
      ["deliveries list --status pending", "deliveries cancel"]),
    part(work?.dead, "dead letter", "dead letters", href("/deliveries", { ...filter, status: "dead" }),
      "list and purge them, or they can block an order and be replayed.", ["dead-letters list", "dead-letters purge"]),
    part(work?.queues, "queue", "queues", href("/queues", filter), "delete those that no other key uses.", ["queues list"]),
  ];
}

/**
 * Shows what is left of a revoked key's work, if anything.
 * @param {string} id
 */
export async function showWorkLeft(id) {
  const title = "What the revoked key created continues";
  let work;
  try {
    work = await countWork(id);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    await infoDialog(title, notice("warn", `It could not be counted: ${reason}`), workCommands(id));
    return;
  }
  if (work.schedules + work.pending + work.dead + work.queues === 0) return;
  await infoDialog(title, h("p", {}, "If you do not want that, end it in this order."), workCommands(id, work));
}
