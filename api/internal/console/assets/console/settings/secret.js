// An account's signing secret. It is fetched only when the user asks for it.

import { copyable } from "../../shared/copy.js";
import { formDialog, infoDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { input, select } from "../../shared/form.js";
import { time } from "../../shared/time.js";
import { button, card } from "../../shared/widgets.js";
import { api } from "../session.js";

const hour = 3600;
const day = 24 * hour;

/** The choices for how long an old secret still signs. */
export const overlaps = [
  [0, "Immediately"],
  [hour, "In 1 hour"],
  [day, "In 24 hours"],
  [7 * day, "In 7 days"],
  [30 * day, "In 30 days"],
];

/** Offers to reveal and to rotate the secret. */
export function secretCard() {
  return card({
    title: "Signing secret",
    description: "Receivers use it to verify that a webhook comes from you.",
    actions: [button("Reveal secret", reveal), button("Rotate secret", rotate)],
  });
}

async function reveal() {
  const { signing_secret: secret } = await api.get("/signing-secret");
  await infoDialog("Signing secret", copyable("signing secret", secret));
}

async function rotate() {
  const onSubmit = ({ overlap, signing_secret: own }) => own.trim()
    ? api.put("/signing-secret", { signing_secret: own.trim(), overlap_seconds: Number(overlap) })
    : api.post("/signing-secret/rotate", { overlap_seconds: Number(overlap) });
  const rotation = await formDialog(
    { title: "Rotate the signing secret", submit: "Rotate", onSubmit },
    select("The current secret expires", {
      name: "overlap",
      value: day,
      options: overlaps,
      hint: "Until then, webhooks are signed with both secrets, so receivers have time to switch.",
    }),
    input("Your own secret (optional)", {
      name: "signing_secret",
      placeholder: "whsec_...",
      hint: "Give several servers the same one, so that they sign alike. Leave it empty to generate one.",
    }));
  if (!rotation) return;
  await infoDialog("New signing secret",
    copyable("signing secret", rotation.signing_secret),
    h("p", {}, "Give it to your receivers. The previous secret is used until ",
      time(rotation.previous_expire_at), "."));
}
