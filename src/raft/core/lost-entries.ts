/** Handles a disk that has lost acknowledged entries. */
import type { Message } from "../../api/generated/raftpb/raft.js";
import type { RaftState } from "./raft-state.js";

/**
 * Detects that the disk has lost acknowledged entries: the leader's heartbeat refers to entries that this member does not have. This happens when a
 * machine was reset to a snapshot, a folder was restored from a copy, or a device lost a write. Raft relies on acknowledgements, so such a member
 * must not help to elect a leader that lacks those entries. It continues to accept entries, and is a full member again once it has recovered them.
 * etcd's members panic in this case ("tocommit is out of range"). The loss is not persisted: after a restart the next heartbeat reveals it again.
 */
export function noteHeartbeat(raft: RaftState, { commit }: Message): void {
  if (commit > raft.log.last && commit > (raft.lost?.index ?? 0)) raft.lost = { index: commit, term: raft.term };
}

/** Notes that the log matches the leader's up to an index, which ends the recovery when it covers the lost entries. */
export function noteAgreement(raft: RaftState, index: number): void {
  if (raft.lost !== undefined && index >= raft.lost.index) raft.lost = undefined;
}

/** Whether a candidate has the entries that this member has lost. */
export function hasWhatWasLost({ lost }: RaftState, { index, logTerm }: Message): boolean {
  return lost === undefined || logTerm > lost.term || (logTerm === lost.term && index >= lost.index);
}
