// Creates, changes and deletes a customer.

import { metadataField, readStrings } from "../../portal/fields.js";
import { path } from "../../shared/api.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { changes, patcher } from "../../shared/edits.js";
import { input } from "../../shared/form.js";
import { navigate } from "../../shared/router.js";
import { toast } from "../../shared/widgets.js";
import { fanOut, href } from "../session.js";

/** @typedef {import("./customer.js").Customer} Customer */

/**
 * @param {{title: string, submit: string, save: (fields: Record<string, unknown>) => Promise<Customer>}} options
 * @param {Partial<Customer>} customer
 * @returns {Promise<Customer | undefined>}
 */
function customerDialog({ title, submit, save }, customer) {
  /** @param {Record<string, string>} values */
  const onSubmit = (values) => save({
    name: values.name,
    uid: values.uid.trim() || null,
    throttleRate: Number(values.throttleRate) || null,
    metadata: readStrings("metadata", values.metadata),
  });
  return formDialog({ title, submit, onSubmit },
    input("Name", {
      name: "name", value: customer.name, required: true, hint: "The customer sees it in the portal.",
    }),
    input("UID", {
      name: "uid",
      value: customer.uid,
      hint: customer.uid
        ? "Programs that use the present one stop finding the application if you change it."
        : "Optional. Your own ID for the customer, such as shop-17. It works in every path and command.",
    }),
    input("Rate limit", {
      name: "throttleRate", type: "number", min: 1, max: 65535, value: customer.throttleRate,
      hint: "Optional. Messages per second, for each endpoint without a limit of its own.",
    }),
    metadataField(customer.metadata));
}

/** Asks for a new customer, and opens it. */
export async function createCustomer() {
  const created = await customerDialog(
    { title: "Create an application", submit: "Create", save: (fields) => fanOut.post("/app", fields) }, {});
  if (created) await navigate(href(path`/apps/${created.id}`));
}

/** @param {Customer} customer */
export async function editCustomer(customer) {
  const patch = patcher(fanOut, path`/app/${customer.id}`, customer);
  const saved = await customerDialog({
    title: "Edit the application",
    submit: "Save",
    save: (fields) => patch(changes(customer, fields)),
  }, customer);
  if (!saved) return;
  await navigate(href(path`/apps/${customer.id}/details`), { replace: true }); // the URL may have the old uid
  toast("The application is saved.");
}

/** @param {Customer} customer One that has moved to another server. */
export async function reopenCustomer({ id }) {
  const onSubmit = () => fanOut.patch(path`/app/${id}`, { movedTo: null });
  const reopened = await formDialog({ title: "Accept messages again?", submit: "Accept messages", onSubmit },
    h("p", {}, "This server then sends to the endpoints as it has them. The other server is not changed, ",
      "and no order holds between the two."));
  if (!reopened) return;
  await navigate(href(path`/apps/${id}/details`), { replace: true });
  toast("The application's messages are accepted again.");
}

/** @param {Pick<Customer, "id" | "uid" | "name" | "provider">} customer It may be an inbox. */
export async function deleteCustomer({ id, uid, name, provider }) {
  const [noun, route, list, access] = provider ? ["inbox", "/inbox", "/inboxes", "its URL"] : ["application", "/app", "/apps", "portal links"];
  const word = uid ?? id; // a name may be impossible to type
  /** @param {Record<string, string>} values */
  function onSubmit({ typed }) {
    if (typed.trim() !== word) throw new Error(`The text does not match ${word}.`);
    return fanOut.delete(route + path`/${id}`);
  }
  const deleted = await formDialog(
    { title: `Delete this ${noun}?`, submit: `Delete ${noun}`, danger: true, onSubmit },
    h("p", {}, "This deletes ", h("strong", {}, name), " with its endpoints and messages, and ends its ",
      `waiting deliveries and ${access}. It cannot be undone.`),
    input(`Type ${word} to confirm`, { name: "typed", required: true }));
  if (!deleted) return;
  await navigate(href(list), { replace: true });
  toast(`The ${noun} is deleted.`);
}
