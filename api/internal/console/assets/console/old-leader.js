// Explains what a leader of an older release cannot do, while a cluster is upgraded.

import { APIError } from "../shared/api.js";
import { notice, pageHeader } from "../shared/widgets.js";
import { serverAPI } from "./session.js";

/** The error for a feature that the leader lacks. */
export class OldLeaderError extends Error {}

/**
 * Throws an OldLeaderError if the leader's release is too old. Its sessions then have no scope.
 * @param {string} feature Completes "cannot".
 */
export async function requireNewLeader(feature) {
  if ((await serverAPI.get("/session")).scope) return;
  throw new OldLeaderError(
    `The cluster's leader runs an older release, which cannot ${feature}. Try again when all nodes are upgraded.`);
}

/**
 * Returns a function that throws an error again, or its explanation if the leader lacks the route.
 * @param {string} feature
 * @returns {(error: unknown) => Promise<never>}
 */
export function explainOldLeader(feature) {
  return async (error) => {
    if (error instanceof APIError && (error.status === 404 || error.status === 405)) await requireNewLeader(feature);
    throw error;
  };
}

/**
 * Returns a view that says so if the leader lacks its routes.
 * @param {string} title The name of the section.
 * @param {import("../shared/router.js").View} view
 * @returns {import("../shared/router.js").View}
 */
export function needsNewLeader(title, view) {
  return (visit) => view(visit).catch(explainOldLeader(`serve ${title.toLowerCase()}`)).catch((error) => {
    if (!(error instanceof OldLeaderError)) throw error;
    return [pageHeader(title), notice("warn", error.message)];
  });
}

/**
 * Returns a list, or throws if it could not be filtered by key: an older leader ignores the filter, and an
 * upgraded server may not record keys yet.
 * @template {{warnings?: string[]}} T
 * @param {{key_id?: string}} filter
 * @param {T} list
 */
export function checkKeyFilter(filter, list) {
  const warning = filter.key_id && list.warnings?.find((text) => text.includes("key_id"));
  if (warning) throw new OldLeaderError(`The server cannot filter by API key: ${warning}`);
  return list;
}
