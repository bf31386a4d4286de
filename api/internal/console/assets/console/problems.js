// The top of the overview, which says whether anything is wrong.

import { h } from "../shared/dom.js";
import { bytes, count, number } from "../shared/format.js";
import { shortTime, time } from "../shared/time.js";
import { notice } from "../shared/widgets.js";
import { backupProblems } from "./backups.js";
import { certificateProblems } from "./certificates.js";
import { isFailing } from "./health.js";
import { destinationLink, endpointLink } from "./names.js";
import { rankingLength } from "./rankings.js";
import { href } from "./session.js";
import { sourceProblems } from "./sources.js";

/**
 * @typedef {import("../shared/dom.js").Child} Child
 * @typedef {["bad" | "warn", ...Child[]]} Problem Its tone, and the parts of its sentence.
 *
 * @typedef {object} Disk
 * @property {boolean} full
 * @property {number} data_bytes
 * @property {number | null} limit_bytes
 * @property {number | null} free_bytes
 * @property {number | null} total_bytes
 *
 * @typedef {{leader_id: string | null, nodes: {node_id: string, reachable: boolean | null}[]}} Cluster
 * @typedef {{destination: string, failing_since: string, success_ratio: number | null, customer?: object}} Destination
 *
 * @typedef {object} Findings
 * @property {{detail: string, since: string}[]} outages
 * @property {Disk | null} disk Only the operator knows it, and the cluster.
 * @property {Cluster | null} cluster
 * @property {import("./backups.js").Backups} [backups]
 * @property {import("./rankings.js").Row[]} endpoints Those that fail most.
 * @property {{data: Destination[], next_cursor: string | null}} destinations Those that fail now.
 * @property {import("./sources.js").Source[]} sources
 * @property {import("./certificates.js").Expiring} certificates
 * @property {number} failed Dead letters of the last 24 hours.
 * @property {string} failedHref Their list.
 */

/** The share of the disk, or of the data's limit, from which the overview warns. */
const nearlyFull = 0.9;

/**
 * @param {Disk} disk
 * @returns {Problem[]}
 */
function diskProblems({ full, data_bytes: data, limit_bytes: limit, free_bytes: free, total_bytes: total }) {
  if (full) return [["bad", "Sends are refused, because the disk is full or the data is at its limit."]];
  if (limit && data > nearlyFull * limit) return [["warn", `The data is near its limit of ${bytes(limit)}.`]];
  return total && free !== null && total - free > nearlyFull * total
    ? [["warn", `The disk is nearly full: ${bytes(free)} of ${bytes(total)} are free.`]]
    : [];
}

/**
 * @param {Cluster} cluster
 * @returns {Problem[]}
 */
function clusterProblems({ leader_id: leader, nodes }) {
  if (!leader) return [["bad", "The cluster has no leader."]];
  return nodes.filter((node) => node.reachable === false)
    .map((node) => ["bad", `The cluster's node ${node.node_id} is unreachable.`]);
}

/**
 * Names one of the things that fail, and counts the others.
 * @param {Child} name
 * @param {string | null} since
 * @param {Child} others
 * @returns {Problem}
 */
const failing = (name, since, others) =>
  ["bad", name, " has been failing since ", time(since, shortTime), ".", others && [" ", others, "."]];

/**
 * @param {number} total
 * @param {boolean} isPartial
 * @param {string} noun
 */
function more(total, isPartial, noun) {
  const others = count(total - 1, `other ${noun} is`, `other ${noun}s are`);
  return total > 1 && `${isPartial ? "At least " : ""}${others} failing too`;
}

/**
 * @param {Findings} findings
 * @returns {Problem[]}
 */
function receiverProblems({ endpoints, destinations }) {
  const down = endpoints.filter((row) => row.failing_since);
  const sends = destinations.data.filter((row) => !row.customer && isFailing(row));
  const others = more(sends.length, destinations.next_cursor !== null, "destination");
  return [
    ...down.slice(0, 1).map((row) => failing(
      ["The endpoint ", endpointLink(row), ` of ${row.customer.application.name}`],
      row.failing_since, more(down.length, down.length === rankingLength, "endpoint"))),
    ...sends.slice(0, 1).map((row) => failing(
      ["The destination ", destinationLink(row)],
      row.failing_since, others && h("a", { href: href("/destinations", { state: "failing" }) }, others))),
  ];
}

/**
 * Lists what needs attention, or says that nothing does.
 * @param {Findings} findings
 */
export function problemsNotice(findings) {
  const { outages, disk, cluster, failed, failedHref } = findings;
  /** @type {Problem[]} */
  const problems = [
    ...outages.map(({ detail, since }) =>
      /** @type {Problem} */ (["bad", "Deliveries have been waiting since ", time(since), `: ${detail}.`])),
    ...(disk ? diskProblems(disk) : []),
    ...(cluster ? clusterProblems(cluster) : []),
    ...backupProblems(findings.backups),
    ...sourceProblems(findings.sources),
    ...receiverProblems(findings),
    ...certificateProblems(findings.certificates),
  ];
  if (failed > 0) {
    problems.push(["warn", h("a", { href: failedHref }, count(failed, "delivery", "deliveries")), " failed for good in the last 24 hours."]);
  }
  if (problems.length === 0) {
    return notice("good", h("strong", {}, "Nothing is wrong."), " No receiver is failing, and no delivery has failed for good.",
      disk && " The disk has space.", cluster && ` All ${number(cluster.nodes.length)} nodes are up.`);
  }
  return notice(problems.some(([tone]) => tone === "bad") ? "bad" : "warn",
    h("strong", {}, "Needs attention"),
    h("ul", { class: "problems" }, problems.map(([, ...sentence]) => h("li", {}, sentence))));
}
