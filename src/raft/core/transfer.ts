/** Leader transfer to a given member (thesis, section 3.10). */

import { MessageType } from "../../api/generated/raftpb/raft.js";
import { type MemberId, NOBODY } from "./member-id.js";
import { isVoter } from "./membership.js";
import type { Progress } from "./progress.js";
import type { RaftState } from "./raft-state.js";
import { sendAppend } from "./replication.js";

/**
 * Starts a leader transfer: the leader brings the target's log up to date, then lets it campaign at
 * once. Meanwhile it accepts no proposals.
 * @returns whether a transfer to that member is in progress
 */
export function beginTransfer(raft: RaftState, to: MemberId): boolean {
  if (raft.role !== "leader" || to === raft.id || !isVoter(raft.membership, to)) return false;
  const progress = raft.tracker.get(to);
  if (progress === undefined || progress.isLearner) return false;
  if (raft.transferee === to) return true;
  raft.transferee = to;
  // The transfer has an election timeout to complete.
  raft.electionElapsed = 0;
  if (progress.match === raft.log.last) sendTimeoutNow(raft);
  else sendAppend(raft, progress, true);
  return true;
}

/** Asks the leader for a transfer to this member. @returns false when this member is no follower, or knows no leader */
export function askForTransfer(raft: RaftState): boolean {
  if (raft.role !== "follower" || raft.leader === NOBODY) return false;
  raft.send(raft.draft(MessageType.MsgTransferLeader, raft.leader));
  return true;
}

/** Continues a transfer after a member's progress: when it is the target and its log is complete, it may campaign. */
export function continueTransfer(raft: RaftState, progress: Progress): void {
  if (progress.id === raft.transferee && progress.match === raft.log.last) sendTimeoutNow(raft);
}

export function abandonTransfer(raft: RaftState): void {
  raft.transferee = NOBODY;
}

function sendTimeoutNow(raft: RaftState): void {
  raft.send(raft.draft(MessageType.MsgTimeoutNow, raft.transferee));
}
