/** Names all sources that a snapshot lacks, so that finding no problem is not taken for having none. This module is pure. */
import { getOrAdd } from "../../async/get-or-add.js";
import { isWanted } from "../../model/task-states.js";
import type { ClusterSnapshot } from "../cluster-snapshot.js";
import { nameList } from "../name-list.js";
import { byName } from "../objects.js";
import { leaderGaps } from "../sources/sources.js";
import type { Target, Unanswered } from "./explanation.js";
import { hostOf, readable } from "./wording.js";

/** The limit on the different reasons for which hosts are not checked. */
const MAX_REASONS = 5;
const WITHOUT_LEADER: Unanswered = {
  source: "hosts",
  reason: "the tasks of other nodes, disks, volumes, backups and routes are unknown without a leader",
};

/** @param target leaves out what cannot concern this object; undefined for the whole cluster */
export function gapsOf(snapshot: ClusterSnapshot, target?: Target): readonly Unanswered[] {
  if (snapshot.leaderless) return [WITHOUT_LEADER];
  const hostsByReason = new Map<string, string[]>();
  for (const nodeId of new Set(concernedNodes(snapshot, target))) {
    const reply = snapshot.reports.get(nodeId);
    const reasons = !reply ? [] : "report" in reply ? reply.report.unchecked : [reply.problem];
    for (const reason of reasons) getOrAdd(hostsByReason, reason, () => []).push(hostOf(snapshot, nodeId));
  }
  const ofHosts = [...hostsByReason].slice(0, MAX_REASONS).map(
    ([reason, hosts]): Unanswered => ({
      source: "hosts",
      reason: readable(snapshot, `${nameList(hosts.sort(byName))}: ${reason}`),
    }),
  );
  return [...leaderGaps(snapshot, target), ...ofHosts];
}

function concernedNodes({ nodes, tasks, tasksByService }: ClusterSnapshot, target?: Target): Iterable<string> {
  switch (target?.kind) {
    case "node":
      return [target.id];
    case "task":
      return [tasks.get(target.id)?.nodeId ?? ""];
    case "service":
      return (tasksByService.get(target.id) ?? []).filter(isWanted).map(({ nodeId }) => nodeId);
    default:
      return nodes.keys();
  }
}
