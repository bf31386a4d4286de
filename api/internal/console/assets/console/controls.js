// Pauses, resumes and limits a destination or one of its URLs.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { input } from "../shared/form.js";
import { number } from "../shared/format.js";
import { button, toast } from "../shared/widgets.js";
import { apiOf, may } from "./session.js";

/** Returns limits in words, or "" if there are none. */
export function describeLimits({ rate, parallelism }) {
  const limits = [
    rate && `${number(rate)} per second`,
    parallelism && `${number(parallelism)} at a time`,
  ].filter(Boolean);
  return limits.length > 0 ? `At most ${limits.join(" and ")}` : "";
}

/** Returns the URL of a customer's endpoint, or else the destination's own name. */
export function nameOf({ destination, customer }) {
  return customer?.endpoint.url ?? destination;
}

/** Returns the buttons for a destination, or for a URL of the destination parent. */
export function controls(destination, refresh, { parent, size } = {}) {
  const name = nameOf(destination);
  const api = apiOf(parent ?? destination);
  const route = path`/destinations/${(parent ?? destination).destination}`;
  const query = parent && { path: name.slice(parent.destination.length) };
  // Only a host's URLs have settings of their own.
  if (!may("full") || query?.path === "/*" || parent?.kind === "flow") return null;

  async function togglePause() {
    await api.post(`${route}/${destination.paused ? "resume" : "pause"}`, undefined, query);
    toast(destination.paused ? `Resumed ${name}.` : `Paused ${name}. Sends are still accepted.`);
  }
  const control = (label, action) =>
    button(label, () => action().then(refresh), { class: size, "aria-label": `${label} ${name}` });
  return [
    control(destination.paused ? "Resume" : "Pause", togglePause),
    control("Limit", () => limitDialog(destination, (change) => api.patch(route, change, query))),
  ];
}

function limitDialog(destination, save) {
  // An unchanged limit is not saved: it may come from sends, which could then no longer change it.
  async function onSubmit(values) {
    const changes = Object.entries(values)
      .map(([name, value]) => [name, value === "" ? null : Number(value)])
      .filter(([name, value]) => value !== (destination[name] ?? null));
    if (changes.length > 0) await save(Object.fromEntries(changes));
  }
  const field = (label, name, range) =>
    input(label, { name, type: "number", value: destination[name], ...range });
  return formDialog({ title: `Limit ${nameOf(destination)}`, submit: "Save limits", onSubmit },
    h("p", {}, "Deliveries above a limit wait. Leave a field empty to remove its limit."),
    field("Attempts per second", "rate", { min: 0.001, max: 100_000, step: "any" }),
    field("Concurrent attempts", "parallelism", { min: 1, max: 10_000 }));
}
