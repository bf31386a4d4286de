// The operator's part of the overview: the disk and the nodes of the cluster.

import { h } from "../shared/dom.js";
import { bytes, count, duration } from "../shared/format.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { badge, card, facts } from "../shared/widgets.js";
import { backupFacts, backUpButton } from "./backups.js";

function usage(label, used, total) {
  return [label, total && [
    `${bytes(used)} of ${bytes(total)} used`,
    h("progress", { "aria-label": label, value: used, max: total }),
  ]];
}

/** @param {{measured_seconds: number, bytes_per_day: number, level_bytes: number, full_at: string | null}} [forecast] */
function growth(forecast) {
  if (!forecast) return "Not measured yet";
  const { bytes_per_day: perDay, level_bytes: level, full_at: fullAt } = forecast;
  const measured = `in the last ${duration(forecast.measured_seconds * 1000)}`;
  if (perDay === 0 && !fullAt) return `None ${measured}`;
  return [`${bytes(perDay)} a day ${measured}`,
    h("small", {}, `It levels off at ${bytes(level)}, `, fullAt ? ["but the disk would be full at ", time(fullAt), "."] : "which fits.")];
}

/** Shows the disk and the backups of a response of GET /v1/stats. */
export function diskCard(disk, backups, isCopy, refresh) {
  return card({ title: "Disk", actions: backups && !isCopy && backUpButton(refresh) }, facts([
    ["Data of all accounts", bytes(disk.data_bytes)],
    ["Free space", bytes(disk.free_bytes)],
    ["Growth", growth(disk.forecast)],
    usage("File system", disk.total_bytes - disk.free_bytes, disk.total_bytes),
    usage("Data limit", disk.data_bytes, disk.limit_bytes),
    ...backupFacts(backups, isCopy),
  ]));
}

function contact(node) {
  if (node.reachable === null) return badge("neutral", "Unknown");
  if (node.reachable) return badge("good", "Reachable");
  return [
    badge("bad", "Unreachable"),
    node.contact_ms !== null && h("small", {}, `Last response ${duration(node.contact_ms)} ago`),
  ];
}

function lag(node) {
  if (node.lag_entries === null) return "Unknown";
  if (node.lag_entries === 0) return "Up to date";
  return [
    count(node.lag_entries, "entry", "entries"),
    node.lag_bytes > 0 && h("small", {}, bytes(node.lag_bytes)),
  ];
}

/** Shows the cluster of a response of GET /v1/stats, which is null on a single server. */
export function clusterCard(cluster) {
  if (!cluster) return card({ title: "Cluster", description: "This server runs on its own." });
  const role = (node) => {
    if (node.node_id === cluster.leader_id) return badge("info", "Leader");
    return node.voter ? "Follower" : "Joining";
  };
  const description = cluster.leader_id
    ? `The leader is ${cluster.leader_id}, in term ${cluster.term}.`
    : "The cluster has no leader.";
  return card({ title: "Cluster", description }, table({
    label: "Nodes",
    rows: cluster.nodes,
    key: (node) => node.node_id,
    columns: [
      { title: "Node", class: "wide", cell: (node) => h("strong", {}, node.node_id) },
      { title: "Role", cell: role },
      { title: "Contact", cell: contact },
      { title: "Lag", cell: lag },
      { title: "Address", class: "wide", cell: (node) => node.address },
      { title: "Version", class: "wide", cell: (node) => node.version ?? "Unknown" },
      { title: "Zone rules", cell: (node) => node.zone_rules ?? "Unknown" },
    ],
  }));
}
