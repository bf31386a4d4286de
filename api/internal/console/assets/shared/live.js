// A part of a view that keeps itself up to date.

import { h, patch } from "./dom.js";
import { button, notice } from "./widgets.js";

function hasSelection(element) {
  const selection = getSelection();
  return !selection.isCollapsed && selection.containsNode(element, true);
}

/**
 * Loads and renders data, now and at intervals. It holds still while it is paused, the tab is
 * hidden, a dialog is open, or text in it is selected. An error of the first load is thrown. After
 * a later one, the last data stays visible below a warning, and updates obey a Retry-After.
 * @template Data
 * @param {object} options
 * @param {AbortSignal} options.signal Ends the updates.
 * @param {() => Promise<Data>} options.load
 * @param {(data: Data, refresh: () => Promise<void>) => unknown} options.render See patch in
 *   dom.js. Forms belong outside.
 * @param {number} [options.interval] Milliseconds between loads.
 * @param {boolean} [options.paused] Whether to start paused.
 * @param {string} [options.holdOn] A selector. Updates also wait while any content matches it.
 * @returns {Promise<{element: HTMLElement, toggle: HTMLElement, refresh: () => Promise<void>}>}
 *   toggle has the pause button. refresh updates immediately, even while paused.
 */
export async function live({ signal, load, render, interval = 2000, paused = false, holdOn }) {
  const problem = h("div");
  const content = h("div", { class: "stack" });
  const toggle = h("div", { class: "row" });
  let started = 0;
  let shown = 0;
  let retryAt = 0;

  const inUse = () => hasSelection(content) || (holdOn && content.querySelector(holdOn));
  const held = () => paused || inUse() || document.hidden || document.querySelector("dialog[open]");
  const refresh = () => update(true);

  async function update(forced) {
    const turn = ++started;
    let data;
    try {
      data = await load();
    } catch (error) {
      retryAt = performance.now() + (error.retryAfterMs ?? 0);
      patch(problem, notice("bad", `This view may be out of date. ${error.message}`));
      renderToggle();
      return;
    }
    if (turn < shown || signal.aborted || (!forced && held())) return;
    shown = turn;
    retryAt = 0;
    patch(problem);
    renderToggle();
    patch(content, render(data, refresh));
  }

  async function tick() {
    if (signal.aborted) return;
    renderToggle();
    if (!held() && performance.now() >= retryAt) await update(false);
    setTimeout(tick, interval);
  }

  function renderToggle() {
    let state = "Live";
    if (inUse()) state = "Holding still";
    if (paused || problem.hasChildNodes()) state = "Not updating";
    patch(toggle,
      h("span", { class: state === "Live" ? "live" : "live paused" }, state),
      button(paused ? "Resume updates" : "Pause updates", () => {
        paused = !paused;
        renderToggle();
        if (!paused) refresh();
      }));
  }

  patch(content, render(await load(), refresh));
  renderToggle();
  setTimeout(tick, interval);
  return { element: h("div", { class: "stack" }, problem, content), toggle, refresh };
}
