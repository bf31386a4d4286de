// Fits the portal into a frame. A frame that is as tall as its content may be mostly out of sight,
// so dialogs and notices are placed in the part that the user sees.

import { tellHost } from "./host.js";

const root = document.documentElement;

/** The space above and below a dialog, in pixels. The host may have a fixed bar at its top. */
const dialogMargin = 48;

let visibleTop = 0;
let reported = 0;

const openDialog = () => document.querySelector("dialog[open]");

function reportHeight() {
  const dialog = openDialog();
  const forDialog = dialog ? visibleTop + dialog.scrollHeight + 2 * dialogMargin : 0;
  const height = Math.ceil(Math.max(document.body.getBoundingClientRect().height, forDialog));
  if (height !== reported) tellHost("height", { height });
  reported = height;
}

// The observer works across origins. It reports once whenever it begins to observe.
const sight = new IntersectionObserver(([{ isIntersecting, intersectionRect: { top, bottom } }]) => {
  sight.disconnect();
  if (!isIntersecting || openDialog()) return;
  visibleTop = top;
  root.style.setProperty("--visible-top", `${top + dialogMargin}px`);
  root.style.setProperty("--visible-bottom", `${bottom}px`);
});

/** Finds the part of the frame that the user sees. An open dialog stays where it is. */
export function findVisiblePart() {
  sight.observe(root);
}

/** Scrolls the host if a part of the dialog is out of sight. */
function revealDialog() {
  openDialog()?.scrollIntoView({ block: "nearest" });
}

/** Reports the height that the portal needs to its host, now and after each change. */
export function fitIntoFrame() {
  root.classList.add("framed");
  const sizes = new ResizeObserver(reportHeight);
  const observe = () => {
    sizes.disconnect();
    for (const element of document.querySelectorAll("body, dialog > *")) sizes.observe(element);
  };
  new MutationObserver((changes) => {
    observe();
    if (changes.some(({ addedNodes }) => addedNodes[0] instanceof HTMLDialogElement)) revealDialog();
  }).observe(document.body, { childList: true });
  observe();
  addEventListener("resize", revealDialog);
  for (const type of ["pointerdown", "keydown", "resize"]) addEventListener(type, findVisiblePart, true);
  findVisiblePart();
}
