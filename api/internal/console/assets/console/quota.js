// A destination's quota: the attempts that may start in each period.

import { formDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { input, select } from "../shared/form.js";
import { count, number } from "../shared/format.js";
import { fromNow, time } from "../shared/time.js";
import { card } from "../shared/widgets.js";

/**
 * @typedef {{limit: number, period_seconds: number}} Limit
 * @typedef {Limit & {used: number, period_ends_at: string | null}} Quota
 */

/** @type {[string, number][]} */
const units = [["day", 86_400], ["hour", 3600], ["minute", 60], ["second", 1]];

/**
 * Expresses a period in the largest unit that divides it.
 * @param {number} seconds
 */
function inUnits(seconds) {
  const [unit, size] = units.find(([, size]) => seconds % size === 0) ?? ["second", 1];
  return { amount: seconds / size, unit, size };
}

/**
 * Returns words such as "1,000 per day" or "50 per 6 hours".
 * @param {Limit} quota
 */
export function describeQuota({ limit, period_seconds: seconds }) {
  const { amount, unit } = inUnits(seconds);
  return `${number(limit)} per ${amount === 1 ? unit : count(amount, unit)}`;
}

/** @param {Quota} [quota] */
export const isUsedUp = (quota) => quota !== undefined && quota.used >= quota.limit;

/**
 * Says how much of a quota is used.
 * @param {Quota} quota
 */
export const describeUse = ({ used, limit }) => `${number(used)} of ${count(limit, "attempt")} used`;

/** @param {Quota} quota */
export function quotaCard(quota) {
  const { used, limit, period_ends_at: end } = quota;
  return card({ title: "Quota", description: `At most ${describeQuota(quota)}. Retries count too.` },
    h("div", { class: "stack tight" },
      h("progress", { class: "whole", "aria-label": "Use of the quota", max: limit, value: used }),
      h("p", {}, h("strong", {}, describeUse(quota)), ". ",
        end ? ["The period ends ", time(end), ` (${fromNow(end)}).`] : "The next attempt begins a period.")));
}

/**
 * The fields that readQuota reads.
 * @param {Limit} [quota]
 */
export function quotaFields(quota) {
  const { amount, size } = inUnits(quota?.period_seconds ?? 86_400);
  return h("div", { class: "stack tight" },
    input("Quota of attempts", { name: "quota", type: "number", min: 1, max: 1e9, value: quota?.limit }),
    h("div", { class: "fields-row" },
      input("Per period of", { name: "period", type: "number", min: 1, value: amount, required: true }),
      select("Unit", { name: "unit", value: size, options: units.map(([unit, seconds]) => [seconds, `${unit}s`]) })),
    h("small", {}, "A quota's attempts may all start together. Further ones wait for the next period."));
}

/**
 * @param {Record<string, string>} values
 * @returns {Limit | null}
 */
export function readQuota({ quota, period, unit }) {
  return quota ? { limit: Number(quota), period_seconds: Number(period) * Number(unit) } : null;
}

/**
 * Asks before a quota's period is ended.
 * @param {Quota} quota
 * @param {() => Promise<unknown>} onSubmit
 */
export function resetDialog(quota, onSubmit) {
  return formDialog({ title: "Reset the quota?", submit: "Reset", onSubmit },
    h("p", {}, `${describeUse(quota)}. A reset ends the period, so up to ${number(quota.limit)} more can start immediately.`));
}
