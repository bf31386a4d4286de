// An endpoint's signing secret. It is loaded only when the user asks for it.

import { path } from "../shared/api.js";
import { copyButton } from "../shared/copy.js";
import { formDialog } from "../shared/dialog.js";
import { fill, h, patch } from "../shared/dom.js";
import { input, select } from "../shared/form.js";
import { fromNow, time } from "../shared/time.js";
import { button, card, notice, toast } from "../shared/widgets.js";
import { app, may } from "./context.js";
import { verifyingCode } from "./verify.js";

/** The choices for how long an old secret still signs. */
export const gracePeriods = [
  ["3600", "In 1 hour"], ["86400", "In 24 hours"], ["604800", "In 7 days"], ["0", "Immediately"],
];

function rotateDialog(route) {
  const onSubmit = ({ grace, key }) =>
    app.post(`${route}/rotate`, { gracePeriodSeconds: Number(grace), key: key.trim() || null });
  return formDialog({ title: "Rotate the signing secret", submit: "Rotate", onSubmit },
    h("p", {}, "Until the old secret expires, each request is signed with both secrets. ",
      "The receiving server needs the new one in that time."),
    select("The old secret expires", { name: "grace", value: "86400", options: gracePeriods }),
    input("New secret", {
      name: "key", placeholder: "whsec_…", hint: "Optional. Leave it empty to generate one.",
    }));
}

/** Says until when the old secret signs, and shows the code for the endpoint's kind of key. */
function signing({ keyType, oldKeyExpiresAt }) {
  return [
    keyType === "ed25519" && h("small", {}, "Requests are signed with Ed25519, so this is a public key."),
    oldKeyExpiresAt && notice("info", "The old secret also signs until ", time(oldKeyExpiresAt),
      ` (${fromNow(oldKeyExpiresAt)}). The receiving server needs the new one by then.`),
    verifyingCode(keyType !== "ed25519"),
  ];
}

/**
 * A value that is loaded and shown only on request.
 * @param {string} name
 * @param {() => Promise<string>} load
 */
export function secretBox(name, load) {
  const element = h("div", { class: "copyable secret" });
  const reveal = async () => show(await load());
  const hide = () => show();

  function show(text) {
    const toggle = { class: "small", "data-key": "toggle" };
    patch(element,
      h("code", { "aria-hidden": !text && "true" }, text ?? "•".repeat(16)),
      text && copyButton(`Copy ${name}`, text),
      text ? button(`Hide ${name}`, hide, toggle) : button(`Reveal ${name}`, reveal, toggle));
  }

  hide();
  return { element, reveal, hide };
}

/** The card that reveals and rotates the secret. */
export function secretCard(endpoint) {
  const route = path`/endpoint/${endpoint.id}/secret`;
  const usage = h("div", { class: "stack" }, signing(endpoint));
  const box = secretBox("secret", async () => (await app.get(route)).key);

  async function rotate() {
    if (!(await rotateDialog(route))) return;
    box.hide(); // the old secret must disappear even if the new one fails to load
    fill(usage, signing(await app.get(path`/endpoint/${endpoint.id}`)));
    if (may("ViewEndpointSecret")) await box.reveal();
    toast("The secret is rotated.");
  }

  return card({
    title: "Signing secret",
    description: "The receiving server uses it to tell real requests from forged ones.",
    actions: may("ManageEndpointSecret") && button("Rotate secret", rotate),
  }, may("ViewEndpointSecret") ? box.element : h("p", {}, "Your access does not include the secret."), usage);
}
