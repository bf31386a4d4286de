// Protects edits: the user's own from leaving the page, and those of others from being overwritten.

import { formDialog } from "./dialog.js";
import { h } from "./dom.js";

/** @type {{element: HTMLFormElement, ignored: string[], initial: string} | undefined} */
let guarded;

/** @type {(element: HTMLFormElement, ignored: string[]) => string} */
const contentOf = (element, ignored) => JSON.stringify([...new FormData(element)].filter(([name]) => !ignored.includes(name)));

/**
 * Makes the page ask before it leaves a form whose values have changed. The form's own submission
 * may leave without a question.
 * @param {HTMLElement} form It has its initial values, and leaves the view when it has saved.
 * @param {string[]} [ignored] The names of fields that the form does not save.
 */
export function guardEdits(form, ignored = []) {
  const element = /** @type {HTMLFormElement} */ (form);
  guarded = { element, ignored, initial: contentOf(element, ignored) };
  return element;
}

/** Reports whether leaving the view would lose an edit. */
export function hasUnsavedEdits() {
  if (!guarded?.element.isConnected || guarded.element.ariaBusy) return false;
  return contentOf(guarded.element, guarded.ignored) !== guarded.initial;
}

/** Asks whether to give up the unsaved edits, and resolves to true if so. */
export function discardEdits() {
  function onSubmit() {
    guarded = undefined;
  }
  return formDialog({ title: "Discard your changes?", submit: "Discard", dismiss: "Keep editing", danger: true, onSubmit },
    h("p", {}, "The changes on this page are not saved."));
}

addEventListener("beforeunload", (event) => hasUnsavedEdits() && event.preventDefault());

/**
 * Returns a function that reports whether an object differs from the one that it has seen last.
 * @param {unknown} loaded The first one.
 * @returns {(current: unknown) => boolean}
 */
export function changeDetector(loaded) {
  let known = JSON.stringify(loaded);
  return (current) => {
    const previous = known;
    known = JSON.stringify(current);
    return known !== previous;
  };
}

/**
 * Returns the check that a form runs before it replaces an object as a whole. The check throws once
 * for each change that was saved meanwhile, so a second submission replaces it knowingly.
 * @param {unknown} loaded The object as the form has shown it.
 * @param {() => Promise<unknown>} read Reads it again. Leave out what changes by itself, such as counts.
 */
export function conflictCheck(loaded, read) {
  const hasChanged = changeDetector(loaded);
  return async () => {
    if (!hasChanged(await read())) return;
    throw new Error("Nothing was saved, because this has been changed since you opened it. " +
      "Load the page again to see that change, or save again to replace it.");
  };
}
