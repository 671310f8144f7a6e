/** How a follower handles the current leader's messages: it appends entries (section 5.3) and installs snapshots (section 7). */

import { type Entry, type Message, MessageType, type SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import { detectLostEntries, recordLogMatch } from "./election.js";
import type { Membership } from "./membership.js";
import { InvalidMembershipError, restoreMembership } from "./membership-change.js";
import type { RaftState } from "./raft-state.js";

export function onAppend(raft: RaftState, message: Message): void {
  const { log } = raft;
  const { from, index, logTerm, entries } = message;
  if (!areConsecutive(index, entries)) return;
  if (index < log.committed) {
    // This is an old message: everything up to the commit index is known to match.
    raft.acceptAppend(from, log.committed);
    return;
  }
  if (!log.has(index, logTerm)) {
    rejectAppend(raft, message);
    return;
  }
  const last = index + entries.length;
  const firstNew = entries.findIndex((entry) => !log.has(entry.Index, entry.Term));
  if (firstNew >= 0) {
    const from = entries[firstNew]!.Index;
    // A leader that contradicts committed entries has lost its log, so nothing it sends can be accepted.
    if (from <= log.committed) return;
    log.truncate(from);
    log.append(firstNew === 0 ? entries : entries.slice(firstNew));
  }
  const committedBefore = log.committed;
  commitTo(raft, Math.min(message.commit, last));
  recordLogMatch(raft, last);
  // A leader that does wait for an answer repeats the message after the next heartbeat, and the repetition brings no new commit.
  const isOnlyCommit = entries.length === 0 && log.committed > committedBefore;
  if (!(isOnlyCommit && raft.config.lazyCommit)) raft.acceptAppend(from, last);
}

/** Rejects an append with a hint where the logs may match: every index after the hint has a greater term here than in the leader's log. */
function rejectAppend(raft: RaftState, message: Message): void {
  const hint = raft.log.agreementBefore(Math.min(message.index, raft.log.last), message.logTerm);
  const answer = raft.draft(MessageType.MsgAppResp, message.from);
  answer.index = message.index;
  answer.reject = true;
  answer.rejectHint = hint.index;
  answer.logTerm = hint.term;
  raft.send(answer);
}

export function onHeartbeat(raft: RaftState, message: Message): void {
  detectLostEntries(raft, message);
  commitTo(raft, message.commit);
  const answer = raft.draft(MessageType.MsgHeartbeatResp, message.from);
  answer.context = message.context;
  raft.send(answer);
}

/** Handles a MsgSnap. The snapshot's data are already stored at this point. */
export function onSnapshot(raft: RaftState, message: Message): void {
  const metadata = message.snapshot?.metadata;
  if (metadata !== undefined && restore(raft, metadata)) raft.acceptAppend(message.from, raft.log.last);
  else raft.acceptAppend(message.from, raft.log.committed);
}

/** Replaces the log by a snapshot. @returns false when this member has all of the snapshot's entries already, or must not install it */
function restore(raft: RaftState, metadata: SnapshotMetadata): boolean {
  const { log } = raft;
  if (metadata.index <= log.committed || raft.role !== "follower") return false;
  const membership = membershipOf(metadata);
  if (membership === undefined) return false;
  if (log.has(metadata.index, metadata.term)) {
    // The log contains the snapshot's last entry already, and only the commit index advances.
    commitTo(raft, metadata.index);
    return false;
  }
  log.restore(metadata);
  recordLogMatch(raft, metadata.index);
  raft.membership = membership;
  return true;
}

/**
 * The membership in a snapshot's metadata, or undefined when it is not valid. A membership without this member is accepted: the snapshot
 * may be older than the change that added this member, and that change follows it.
 */
function membershipOf(metadata: SnapshotMetadata): Membership | undefined {
  try {
    const membership = restoreMembership(metadata.confState);
    return membership.voters.length > 0 ? membership : undefined;
  } catch (error) {
    if (error instanceof InvalidMembershipError) return undefined;
    throw error;
  }
}

/** Advances the commit index if the log reaches that far. A leader that names a greater index refers to entries that this member has lost. */
function commitTo(raft: RaftState, index: number): void {
  if (index > raft.log.committed && index <= raft.log.last) raft.log.committed = index;
}

/** Whether the entries follow an index without gaps, as a correct peer sends them. */
function areConsecutive(index: number, entries: readonly Entry[]): boolean {
  for (let i = 0; i < entries.length; i++) if (entries[i]!.Index !== index + 1 + i) return false;
  return true;
}
