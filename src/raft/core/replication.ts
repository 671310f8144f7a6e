/** Log replication on the leader (section 5.3): it appends and sends entries, tracks acknowledgements, and commits (5.4.2). */

import { type Entry, EntryType, type Message, MessageType } from "../../api/generated/raftpb/raft.js";
import { snapshotOf } from "./outgoing.js";
import type { Progress } from "./progress.js";
import type { RaftState } from "./raft-state.js";
import { releaseHeldReads } from "./read-index.js";

/** Appends an entry of the leader's term to its log. The entry is sent with the next Ready, together with others. @returns its index */
export function appendAsLeader(raft: RaftState, type: EntryType, data: Buffer): number {
  const entry: Entry = { Term: raft.term, Index: raft.log.last + 1, Type: type, Data: data };
  raft.log.append([entry]);
  raft.uncommittedBytes += data.length;
  raft.isReplicationDue = true;
  return entry.Index;
}

/** Sends every follower the entries that it lacks, as far as flow control permits, and the commit index if it does not know it. */
export function replicate(raft: RaftState): void {
  raft.isReplicationDue = false;
  if (raft.role !== "leader") return;
  const shouldSendCommit = raft.pendingCommit === "now" || !raft.config.lazyCommit;
  let isCommitPending = false;
  for (const progress of raft.tracker.all) {
    if (progress.id === raft.id) continue;
    const hasAdvanced = progress.canLearnCommit(raft.log.committed);
    if (sendAppend(raft, progress, hasAdvanced && shouldSendCommit)) while (sendAppend(raft, progress, false));
    else if (hasAdvanced && !progress.paused) isCommitPending = true;
  }
  raft.pendingCommit = isCommitPending ? "later" : "none";
}

/**
 * Sends one follower a page of the log, or a snapshot when the entries it needs are compacted.
 *
 * @param sendIfEmpty whether to send a message without entries, to tell the commit index or to probe the follower's log
 * @returns whether a message was sent
 */
export function sendAppend(raft: RaftState, progress: Progress, sendIfEmpty: boolean): boolean {
  if (progress.paused) return false;
  const { log } = raft;
  const previous = progress.next - 1;
  const previousTerm = log.term(previous);
  if (previousTerm === undefined) return sendSnapshot(raft, progress);
  const isFull = progress.state === "replicate" && progress.inflights.full;
  const hasEntries = !isFull && progress.next <= log.last;
  if (!hasEntries && !sendIfEmpty) return false;
  const message = raft.draft(MessageType.MsgApp, progress.id);
  message.index = previous;
  message.logTerm = previousTerm;
  message.commit = log.committed;
  let bytes = 0;
  if (hasEntries) {
    message.entries = log.page(progress.next, raft.config.maxMessageBytes);
    bytes = log.pageBytes;
  }
  raft.send(message);
  progress.sent(message.entries.length, bytes, log.committed);
  return true;
}

/**
 * Sends the metadata of a snapshot; the transport adds the data. An unreachable follower would not
 * receive it, and is sent nothing that large.
 */
function sendSnapshot(raft: RaftState, progress: Progress): boolean {
  const { snapshot } = raft.log;
  if (!progress.recentlyActive || snapshot.index === 0) return false;
  progress.becomeSnapshot(snapshot.index);
  const message = raft.draft(MessageType.MsgSnap, progress.id);
  message.snapshot = snapshotOf(snapshot);
  raft.send(message);
  return true;
}

/** Handles a MsgAppResp. @returns whether the member holds more than was known */
export function onAppendResponse(raft: RaftState, progress: Progress, message: Message): boolean {
  progress.recentlyActive = true;
  if (!message.reject) return onAcceptance(raft, progress, message.index);
  onRejection(raft, progress, message);
  return false;
}

/**
 * Handles a rejected append: the logs diverge at an earlier index, and both sides skip a whole term
 * at a time to find it (end of section 5.3).
 */
function onRejection(raft: RaftState, progress: Progress, message: Message): void {
  let { rejectHint } = message;
  if (message.logTerm > 0) rejectHint = raft.log.agreementBefore(rejectHint, message.logTerm).index;
  if (!progress.refused(message.index, rejectHint)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  sendAppend(raft, progress, true);
}

function onAcceptance(raft: RaftState, progress: Progress, index: number): boolean {
  const { log } = raft;
  // A follower cannot hold entries that its leader does not have.
  if (index > log.last) return false;
  const hasAdvanced = progress.matched(index);
  if (!hasAdvanced && !(progress.match === index && progress.state === "probe")) return false;
  if (progress.state === "probe") progress.becomeReplicate();
  else if (progress.state === "replicate") progress.inflights.freeUpTo(index);
  else if (progress.match + 1 >= log.first) {
    // The snapshot has arrived, or the log reaches back to the follower's last entry again.
    progress.becomeProbe();
    progress.becomeReplicate();
  }
  maybeCommit(raft);
  raft.isReplicationDue = true;
  return true;
}

/** Handles a MsgHeartbeatResp: the member is alive, so messages that may have been lost are worth a retry. */
export function onHeartbeatResponse(raft: RaftState, progress: Progress): void {
  progress.recentlyActive = true;
  progress.flowPaused = false;
  if (progress.match < raft.log.last || progress.state === "probe") sendAppend(raft, progress, true);
}

/** Counts the leader's own log, of which more is durable now. */
export function onOwnPersisted(raft: RaftState): void {
  if (!raft.tracker.get(raft.id)?.matched(raft.log.persisted)) return;
  maybeCommit(raft);
}

/**
 * Commits the entries that a quorum holds. Only an entry of the current term is committed by counting replicas, and all entries before
 * it are committed with it (section 5.4.2).
 * @returns whether more is committed
 */
export function maybeCommit(raft: RaftState): boolean {
  const { log } = raft;
  const index = raft.tracker.committed();
  if (index <= log.committed || !log.has(index, raft.term)) return false;
  for (let at = log.committed + 1; at <= index; at++) {
    const entry = log.at(at)!;
    if (entry.Term === raft.term) raft.uncommittedBytes -= entry.Data.length;
    // A leader may step down when it applies a membership change, so the others must learn of the commit before.
    if (entry.Type !== EntryType.EntryNormal) raft.pendingCommit = "now";
  }
  log.committed = index;
  raft.isReplicationDue = true;
  releaseHeldReads(raft);
  return true;
}

export function broadcastHeartbeat(raft: RaftState): void {
  raft.reads.isRoundDue = false;
  const context = raft.reads.roundContext();
  for (const progress of raft.tracker.all) {
    if (progress.id === raft.id) continue;
    // The commit index is limited to what the follower has acknowledged, because its log may diverge after that. A follower that has lost
    // acknowledged entries learns of the loss from it.
    const commit = Math.min(progress.acknowledged, raft.log.committed);
    const message = raft.draft(MessageType.MsgHeartbeat, progress.id);
    message.commit = commit;
    message.context = context;
    raft.send(message);
    progress.sentCommit = commit;
  }
}
