/** The series that describe one manager: its process, and its part in Raft. */
import { readdirSync } from "node:fs";
import { getHeapStatistics } from "node:v8";
import type { Exposition } from "../../model/metrics/exposition.js";
import type { RaftStatus } from "../../raft/node/raft.js";
import type { StoreReader } from "../../store/tables.js";
import { nodeLabels } from "./cluster-series.js";

export function addProcess(page: Exposition): void {
  const { user, system } = process.cpuUsage();
  const heap = getHeapStatistics();
  page.add("tswarm_manager_cpu_seconds_total", (user + system) / 1e6);
  page.add("tswarm_manager_event_loop_busy_seconds_total", performance.eventLoopUtilization().active / 1000);
  page.add("tswarm_manager_resident_memory_bytes", process.memoryUsage.rss());
  page.add("tswarm_manager_heap_used_bytes", heap.used_heap_size);
  page.add("tswarm_manager_heap_limit_bytes", heap.heap_size_limit);
  // One of them is open only to read the directory.
  page.add("tswarm_manager_open_fds", readdirSync("/proc/self/fd").length - 1);
  page.add("tswarm_manager_start_time_seconds", Math.round(performance.timeOrigin) / 1000);
}

export function addRaft(page: Exposition, { machine, members, log }: RaftStatus, read: StoreReader): void {
  page.add("tswarm_raft_term", Number(machine.hardState.term));
  page.add("tswarm_raft_commit_index", Number(machine.hardState.commit));
  page.add("tswarm_raft_applied_index", machine.applied);
  page.add("tswarm_raft_log_size_bytes", log.bytes + log.snapshotBytes);
  page.add("tswarm_raft_sync_duration_seconds", log.syncP50Ms / 1000, { quantile: "0.5" });
  page.add("tswarm_raft_sync_duration_seconds", log.syncP99Ms / 1000, { quantile: "0.99" });
  if (log.syncs) page.addTotals("tswarm_raft_sync_duration_seconds", log.syncs.sumMs / 1000, log.syncs.count);
  // A follower hears only from the leader, and knows nothing of the others.
  if (machine.role !== "leader") return;
  for (const { raftId, nodeId, isSelf, isReachable } of members) {
    if (isSelf) continue;
    const labels = nodeLabels(nodeId, read.get("node", nodeId));
    const match = machine.followers.find(({ id }) => id === raftId)?.match ?? 0;
    page.add("tswarm_raft_peer_reachable", isReachable, labels);
    // A new leader does not know how far a member is until that has answered.
    if (match > 0) page.add("tswarm_raft_peer_lag_entries", Math.max(0, machine.lastIndex - match), labels);
  }
}
