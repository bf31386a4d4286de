// Finds the conditions that follow from another, so that the overview shows one line for each cause.
//
// A scheduled job that times out raises three: its destination fails, its schedule fails, and its
// runs become dead letters.

import { path } from "../shared/api.js";
import { without } from "../shared/conditions.js";
import { apiOf, session } from "./session.js";

/** @typedef {import("../shared/conditions.js").Condition} Condition */

/** Each failing schedule costs a request at every update, so further ones keep their own line. */
const maxSchedules = 5;

/**
 * Returns the origin of a URL, which leaves out a default port. Other text is returned as it is.
 * @param {string} name
 */
const originOf = (name) => (/^https?:/.test(name) && URL.canParse(name) ? new URL(name).origin : name);

/**
 * Returns the failing destination to which a schedule sends.
 * @param {Condition} condition The schedule's.
 * @param {Condition[]} failing
 */
async function causeOfSchedule({ subject: { id, account } }, failing) {
  if (failing.length === 0) return undefined;
  const client = apiOf({ account_id: session.role === "operator" ? account?.id : undefined });
  const schedule = await client.get(path`/schedules/${id}`).catch(() => null); // it then keeps its own line
  if (!schedule) return undefined;
  const destination = schedule.send.flow_key ? `flow:${schedule.send.flow_key}` : originOf(schedule.target);
  return failing.find(({ subject }) => originOf(subject.id ?? "") === destination);
}

/**
 * Returns the only one of some failures, unless there were dead letters before it began.
 * @param {Condition} condition The dead letters'.
 * @param {Condition[]} failing
 */
function causeOfDeadLetters({ since }, failing) {
  return failing.length === 1 && new Date(failing[0].since) <= new Date(since) ? failing[0] : undefined;
}

/**
 * Moves each condition that follows from another into the effects of that other condition.
 * @param {import("../shared/conditions.js").List} list
 */
export async function groupByCause(list) {
  /** @param {string} kind */
  const ofKind = (kind) => list.data.filter((condition) => condition.kind === kind && condition.owner !== "customer");
  /** @type {(kind: string, other: Condition) => Condition[]} */
  const inAccountOf = (kind, other) => ofKind(kind).filter(({ subject }) => subject.account?.id === other.subject.account?.id);
  /** @type {Map<Condition, Condition | undefined>} */
  const causes = new Map();
  for (const schedule of ofKind("schedule_failing").slice(0, maxSchedules)) {
    causes.set(schedule, await causeOfSchedule(schedule, inAccountOf("destination_failing", schedule)));
  }
  for (const dead of ofKind("dead_letters")) {
    // A destination's condition ends ten minutes after its last attempt, while a schedule's lasts.
    const schedules = inAccountOf("schedule_failing", dead).filter((schedule) => !causes.get(schedule));
    causes.set(dead, causeOfDeadLetters(dead, [...inAccountOf("destination_failing", dead), ...schedules]));
  }
  const rest = without(list, (condition) => causes.get(condition));
  const data = rest.data.map((cause) => ({ ...cause, effects: [...causes.keys()].filter((effect) => causes.get(effect) === cause) }));
  return { ...rest, data };
}
