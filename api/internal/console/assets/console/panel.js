// Opens the items of a list beside it, and steps through them.
//
// While the panel is open, the URL and the account are the item's. So its address can be shared,
// and its view works as on a page of its own. Using anything but the list closes the panel.

import { fill, h } from "../shared/dom.js";
import { errorView, setURL } from "../shared/router.js";
import { button } from "../shared/widgets.js";
import { selectAccount } from "./session.js";

/** A narrower screen follows the link instead. */
const wide = matchMedia("(width >= 60rem)");

/** Matches the link whose item is open. */
export const openItem = "a[data-item][aria-current]";

/**
 * Makes each link of a list that has `data-item` open in a panel. The list must hold still while
 * it has an openItem.
 * @param {object} options
 * @param {string} options.label Names an item.
 * @param {{element: HTMLElement, refresh?: () => Promise<void>}} options.list
 * @param {import("../shared/router.js").View} options.view Gets `data-item` as the parameter id.
 * @param {AbortSignal} options.signal Aborted when the list is left.
 */
export function sidePanel({ label, list, view, signal }) {
  /** @type {{link: HTMLAnchorElement, controller: AbortController} | null} */
  let shown = null;
  const listURL = location.href;
  const links = () => /** @type {HTMLAnchorElement[]} */ ([...list.element.querySelectorAll("a[data-item]")]);

  const position = h("span", { class: "muted", role: "status" });
  /** @type {(text: string, key: string, action: () => unknown) => HTMLElement} */
  const control = (text, key, action) => button([text, h("kbd", { "aria-hidden": "true" }, key.slice(0, 3))], action,
    { class: "small", "aria-keyshortcuts": key });
  /** @type {Record<string, () => unknown>} */
  const keys = { k: () => step(-1), j: () => step(1), Escape: leave };
  const [previous, next] = [control("Previous", "k", keys.k), control("Next", "j", keys.j)];
  const content = h("div", { class: "stack" });
  const panel = h("aside", { class: "panel", "aria-label": label, tabindex: -1 },
    h("div", { class: "row" }, previous, next, position, control("Close", "Escape", leave)),
    content);

  /** @param {HTMLAnchorElement} link */
  async function open(link) {
    setURL(link.href, { replace: shown !== null });
    release();
    const controller = new AbortController();
    shown = { link, controller };
    const [index, count] = [links().indexOf(link), links().length];
    link.ariaCurrent = "true";
    fill(position, `${index + 1} of ${count}`);
    previous.ariaDisabled = String(index === 0);
    next.ariaDisabled = String(index === count - 1);
    if (!panel.isConnected) document.body.append(panel);
    link.scrollIntoView({ block: "nearest" }); // after the panel has changed the rows' height
    if (document.activeElement !== previous && document.activeElement !== next) panel.focus();

    content.inert = true; // the old item's buttons would act in the new one's account
    const visit = { params: { id: link.dataset.item ?? "" }, query: {}, signal: controller.signal };
    const loaded = await selectAccount().then(() => view(visit)).catch(errorView);
    if (controller.signal.aborted) return;
    fill(content, loaded);
    content.inert = false;
    panel.scrollTop = 0;
    if (document.activeElement === panel) content.querySelector("h1")?.focus();
  }

  /** @param {number} by */
  function step(by) {
    const link = shown && links()[links().indexOf(shown.link) + by];
    if (link) open(link);
  }

  function release() {
    shown?.controller.abort();
    shown?.link.removeAttribute("aria-current");
    shown = null;
  }

  function remove() {
    release();
    panel.remove();
    fill(content);
  }

  function close() {
    remove();
    setURL(listURL);
    return selectAccount();
  }

  /** Returns to the item's row, which its actions may have changed. */
  async function leave() {
    const link = shown?.link;
    const closed = close();
    link?.focus(); // scrolls to the row, which has moved
    await closed;
    await list.refresh?.();
  }

  list.element.addEventListener("click", (event) => {
    const link = links().find((item) => event.composedPath().includes(item));
    if (!link || !wide.matches || signal.aborted || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    open(link);
  });
  addEventListener("keydown", (event) => {
    const isTaken = event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]");
    if (shown && !isTaken) keys[event.key]?.();
  }, { signal });
  /** @param {Event} event */
  function closeIfOutside({ type, target }) {
    if (!shown || !(target instanceof Element) || !target.matches("body *")) return;
    // Closing moves the page, so a pressed link or button would be gone before its click.
    if (type === "focusin" && !target.matches(":focus-visible")) return;
    if (!target.closest(".panel, tbody, dialog, .toasts")) close();
  }
  for (const type of ["click", "focusin"]) addEventListener(type, closeIfOutside, { signal, capture: true });
  signal.addEventListener("abort", remove);
}
