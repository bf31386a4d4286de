// Pauses, resumes and limits a destination or one of its URLs.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { changeSaver } from "../shared/edits.js";
import { input } from "../shared/form.js";
import { number } from "../shared/format.js";
import { button, toast } from "../shared/widgets.js";
import { describeQuota, quotaFields, readQuota, resetDialog } from "./quota.js";
import { apiOf, may } from "./session.js";

/**
 * Returns limits in words, or "" if there are none.
 * @param {{rate?: number, parallelism?: number, quota?: import("./quota.js").Limit}} limits
 */
export function describeLimits({ rate, parallelism, quota }) {
  const limits = [
    rate && `${number(rate)} per second`,
    quota && describeQuota(quota),
    parallelism && `${number(parallelism)} at a time`,
  ].filter(Boolean);
  return limits.length > 0 ? `At most ${limits.join(" and ")}` : "";
}

/** Returns the URL of a customer's endpoint, or else the destination's own name. */
export function nameOf({ destination, customer }) {
  return customer?.endpoint.url ?? destination;
}

/** Returns the host of a URL that is listed by itself, and otherwise undefined. */
function hostOf({ kind, destination, account_id }) {
  return kind === "url" ? { account_id, destination: destination.match(/^https?:\/\/[^/]+/)[0] } : undefined;
}

/** Returns the buttons for a destination, or for a URL of the destination parent. */
export function controls(destination, refresh, { parent = hostOf(destination), size } = {}) {
  const name = nameOf(destination);
  const api = apiOf(parent ?? destination);
  const route = path`/destinations/${(parent ?? destination).destination}`;
  const query = parent && { path: name.slice(parent.destination.length) };
  // Only a host's URLs have settings of their own.
  if (!may("full") || query?.path === "/*" || parent?.kind === "flow") return null;

  async function togglePause() {
    const { warnings } = await api.post(`${route}/${destination.paused ? "resume" : "pause"}`, undefined, query);
    if (warnings) toast(`Resumed ${name}, but ${warnings.join("; ")}.`, "warn");
    else toast(destination.paused ? `Resumed ${name}.` : `Paused ${name}. Sends are still accepted.`);
  }
  const control = (label, action, key) =>
    button(label, () => action().then(refresh), { class: size, "data-key": key, "aria-label": `${label} ${name}` });
  // A destination that is no longer known has no limits.
  const read = () => api.get(route, query).then(({ data }) => data[0], (error) => (error.status === 404 ? {} : Promise.reject(error)));
  const save = (change) => api.patch(route, change, query);
  return [
    destination.quota?.used > 0 && (parent || !size) && // a list of destinations has no space for it
      control("Reset quota", () => resetDialog(destination.quota, () => save({ reset_quota: true })), "reset"),
    control(destination.paused ? "Resume" : "Pause", togglePause),
    control("Limit", () => limitDialog(destination, read, save)),
  ];
}

/** Returns the limits of a destination without their use, which changes by itself. */
function limitsOf({ rate, parallelism, quota }) {
  return { rate, parallelism, quota: quota && { limit: quota.limit, period_seconds: quota.period_seconds } };
}

function limitDialog(destination, read, save) {
  const saveChanges = changeSaver(limitsOf(destination), () => read().then(limitsOf));
  // An unchanged limit is not saved: it may come from sends, which could then no longer change it.
  async function onSubmit(values) {
    const changes = ["rate", "parallelism"]
      .map((name) => [name, values[name] === "" ? null : Number(values[name])])
      .filter(([name, value]) => value !== (destination[name] ?? null));
    const quota = readQuota(values);
    if (["limit", "period_seconds"].some((name) => quota?.[name] !== destination.quota?.[name])) {
      changes.push(["quota", quota]);
    }
    const changed = Object.fromEntries(changes);
    if (changes.length > 0) await saveChanges(changed, () => save(changed));
  }
  const field = (label, name, range) =>
    input(label, { name, type: "number", value: destination[name], ...range });
  return formDialog({ title: `Limit ${nameOf(destination)}`, submit: "Save limits", onSubmit },
    h("p", {}, "Deliveries above a limit wait. Leave a field empty to remove its limit."),
    field("Attempts per second", "rate", { min: 0.001, max: 100_000, step: "any" }),
    field("Concurrent attempts", "parallelism", { min: 1, max: 10_000 }),
    quotaFields(destination.quota));
}
