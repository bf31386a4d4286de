// Protects edits: the user's own from leaving the page, and those of others from being overwritten.

import { APIError } from "./api.js";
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

/** @type {(a: unknown, b: unknown) => boolean} */
const isSame = (a, b) => JSON.stringify(a ?? null) === JSON.stringify(b ?? null);

/**
 * Returns the fields that differ from an object's. Sending only these keeps concurrent edits of others.
 * @param {Record<string, unknown>} old
 * @param {Record<string, unknown>} fields
 */
export function changes(old, fields) {
  return Object.fromEntries(Object.entries(fields)
    .filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(old[name])));
}

const changedMeanwhile = () => "Nothing was saved, because this has been changed since you opened it. " +
  "Load the page again to see that change, or save again to replace it.";

/**
 * Returns the function through which a form saves some fields of an object. It throws once if another person has
 * changed one of those fields meanwhile, so a second submission replaces that change knowingly.
 *
 * The form's own change, whose response was lost, is no conflict. The server may store a list or an object in
 * another form, so after a lost response any new value of such a field counts as the form's own.
 * @param {Record<string, any>} loaded The object as the form has shown it.
 * @param {() => Promise<Record<string, any>>} read Reads it again.
 * @param {(current: Record<string, any>) => string} [explain] Words the conflict.
 * @returns {<T>(changed: Record<string, unknown>, send: () => Promise<T>) => Promise<T>}
 */
export function changeSaver(loaded, read, explain = changedMeanwhile) {
  const known = { ...loaded };
  /** @type {Record<string, unknown>} What a request without a response may have saved. */
  let inDoubt = {};
  /** @type {(name: string, value: unknown) => boolean} */
  const mayBeOwn = (name, value) => name in inDoubt && (inDoubt[name] instanceof Object || isSame(value, inDoubt[name]));
  return async (changed, send) => {
    const current = await read();
    const others = Object.keys(changed).filter((name) =>
      !isSame(current[name], known[name]) && !isSame(current[name], changed[name]) && !mayBeOwn(name, current[name]));
    for (const name of Object.keys(changed)) known[name] = current[name];
    inDoubt = {};
    if (others.length > 0) throw new Error(explain(current));
    try {
      return await send();
    } catch (error) {
      if (error instanceof APIError && error.isInDoubt) inDoubt = changed;
      throw error;
    }
  };
}

/**
 * Like changeSaver, for a form that replaces an object as a whole.
 * @param {unknown} loaded
 * @param {() => Promise<unknown>} read Leave out what changes by itself, such as counts.
 * @returns {<T>(send: () => Promise<T>) => Promise<T>}
 */
export function replacementSaver(loaded, read) {
  const save = changeSaver({ whole: loaded }, async () => ({ whole: await read() }));
  return (send) => save({ whole: { isReplaced: true } }, send);
}

/**
 * Like changeSaver, for an object that GET reads and PATCH changes at one route.
 * @param {{get: Function, patch: Function}} client
 * @param {string} route
 * @param {Record<string, any>} loaded
 * @returns {(changed: Record<string, unknown>) => Promise<any>}
 */
export function patcher(client, route, loaded) {
  const save = changeSaver(loaded, () => client.get(route));
  return (changed) => save(changed, () => client.patch(route, changed));
}
