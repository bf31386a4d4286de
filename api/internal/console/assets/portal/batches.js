// Shows a long list in parts, so that a page appears quickly whatever the list's length.

import { h } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { button } from "../shared/widgets.js";

/**
 * Renders the first items, and a button that adds the next ones.
 * @template Item
 * @param {Item[]} items
 * @param {number} size
 * @param {(batch: Item[]) => import("../shared/dom.js").Child} render
 * @returns {import("../shared/dom.js").Child}
 */
export function inBatches(items, size, render) {
  const rest = items.slice(size);
  if (rest.length === 0) return render(items);
  const more = h("div", {}, button(`Show more (${number(rest.length)} left)`, () => {
    const next = h("div", { class: "stack tight", tabindex: -1 }, inBatches(rest, size, render));
    more.replaceWith(next);
    next.focus({ preventScroll: true });
  }, { class: "small" }));
  return [render(items.slice(0, size)), more];
}
