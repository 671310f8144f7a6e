import type { FollowerStatus, MachineStatus } from "./machine.js";
import { confStateOf } from "./membership.js";
import type { RaftState } from "./raft-state.js";

/** Returns the status of a member and, on a leader, the progress of its followers. */
export function statusOf(raft: RaftState): MachineStatus {
  const { log } = raft;
  return {
    id: raft.id,
    hardState: raft.hardState,
    lostUpTo: raft.lost?.index ?? 0,
    role: raft.role,
    leader: raft.leader,
    applied: log.applied,
    firstIndex: log.first,
    lastIndex: log.last,
    lastTerm: log.lastTerm,
    membership: confStateOf(raft.membership),
    transferee: raft.transferee,
    followers: raft.tracker.all.map(
      (one): FollowerStatus => ({
        id: one.id,
        match: one.match,
        next: one.id === raft.id ? log.last + 1 : one.next,
        state: one.state,
        isLearner: one.isLearner,
        recentlyActive: one.recentlyActive,
        isRecovering: one.match < one.acknowledged,
        paused: one.paused,
        inflight: one.inflights.count,
        pendingSnapshot: one.pendingSnapshot,
      }),
    ),
  };
}
