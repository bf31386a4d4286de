// Modal dialogs. The browser traps the focus, closes on Escape, and gives the focus back.

import { h, uniqueID } from "./dom.js";
import { form, submitButton } from "./form.js";
import { button } from "./widgets.js";

function open(title, content) {
  return new Promise((resolve) => {
    const id = uniqueID();
    const close = (result) => {
      dialog.close();
      dialog.remove();
      resolve(result);
    };
    // A request that is under way cannot be taken back, and its result may be shown only once.
    const busy = () => dialog.querySelector("form[aria-busy]") !== null;
    const dialog = h("dialog", {
      "aria-labelledby": id,
      oncancel: (event) => busy() && event.preventDefault(),
      onclose: () => close(),
    }, h("h2", { id }, title), content(close, () => busy() || close()));
    dialog.append(h("small", { role: "status" }));
    document.body.append(dialog);
    dialog.showModal();
  });
}

/** Shows content, and resolves when the user closes it. */
export function infoDialog(title, ...children) {
  return open(title, (close) => h("div", { class: "stack" },
    children,
    h("div", { class: "row end" }, button("Close", () => close()))));
}

/**
 * Asks for input or confirmation. If onSubmit throws, the dialog stays open and shows the error.
 * @param {{title: string, submit: string, dismiss?: string, danger?: boolean,
 *   onSubmit: (values: Record<string, string>, data: FormData) => unknown}} options
 * @returns {Promise<any>} The result of onSubmit (true if it has none), or undefined on Cancel.
 */
export function formDialog({ title, submit, dismiss = "Cancel", danger, onSubmit }, ...children) {
  return open(title, (close, cancel) => form(
    { onSubmit: async (values, data) => close((await onSubmit(values, data)) ?? true) },
    children,
    h("div", { class: "row end" },
      button(dismiss, cancel),
      submitButton(submit, danger ? "danger" : "primary"))));
}
