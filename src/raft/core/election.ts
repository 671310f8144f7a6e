/**
 * Elections (section 5.2), the election restriction (5.4.1), also for members that have lost entries, PreVote and the leader's lease (thesis,
 * sections 9.6 and 6.2).
 */

import { EntryType, type Message, MessageType } from "../../api/generated/raftpb/raft.js";
import { type MemberId, NOBODY } from "./member-id.js";
import { isVoter, votersOf } from "./membership.js";
import { type Draft, draft, NO_BYTES } from "./outgoing.js";
import { jointVote } from "./quorum.js";
import type { RaftState } from "./raft-state.js";
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from "./roles.js";

/** The context of a vote request when the leader itself has asked for the election. */
const TRANSFER = Buffer.from("CampaignTransfer");

/** The kind of a campaign. With "transfer" the leader wants the election, so there is no PreVote, and no lease keeps members from voting. */
export type Campaign = "pre-election" | "election" | "transfer";

/** Whether this member could lead: it is a voter as far as it knows, and its state is complete. */
export function isPromotable(raft: RaftState): boolean {
  return isVoter(raft.membership, raft.id) && raft.log.pendingSnapshot === undefined && raft.lost === undefined;
}

/** Starts an election because the election timeout has passed or the caller has asked for one. */
export function startElection(raft: RaftState, campaign: Campaign): void {
  if (raft.role === "leader" || !isPromotable(raft) || hasUnappliedMembershipChange(raft)) return;
  requestVotes(raft, campaign);
}

function requestVotes(raft: RaftState, campaign: Campaign): void {
  const isPre = campaign === "pre-election";
  if (isPre) becomePreCandidate(raft);
  else becomeCandidate(raft);
  const term = isPre ? raft.term + 1 : raft.term;
  const { last, lastTerm } = raft.log;
  for (const id of votersOf(raft.membership)) {
    if (id === raft.id) continue;
    const request = draft(isPre ? MessageType.MsgPreVote : MessageType.MsgVote, raft.id, id, term);
    request.index = last;
    request.logTerm = lastTerm;
    request.context = campaign === "transfer" ? TRANSFER : NO_BYTES;
    // A vote request states a term, a vote for the candidate itself and the end of its log. If these were lost after the request was
    // sent, the same member could ask again in the same term with a shorter log, and votes for the longer one would count for it.
    if (isPre) raft.send(request);
    else raft.sendAfterPersist(request);
  }
  // A pre-vote promises nothing, so it counts at once. A real vote for oneself counts once it is durable.
  if (isPre) countVote(raft, raft.id, true);
}

/** Counts a voter's response to this candidate. The candidate's own vote is counted here too, once it is durable. */
export function countVote(raft: RaftState, from: MemberId, granted: boolean): void {
  if (!raft.votes.has(from)) raft.votes.set(from, granted);
  const { voters, outgoing } = raft.membership;
  const result = jointVote(voters, outgoing, raft.votes);
  if (result === "lost") becomeFollower(raft, raft.term, NOBODY);
  else if (result === "won") {
    if (raft.role === "pre-candidate") requestVotes(raft, "election");
    else becomeLeader(raft);
  }
}

/** Counts this member's vote for itself, which is durable now. */
export function ownVotePersisted(raft: RaftState, term: number): void {
  if (raft.role === "candidate" && raft.term === term) countVote(raft, raft.id, true);
}

/** Responds to a MsgVote or MsgPreVote whose term is not older than this member's. */
export function onVoteRequest(raft: RaftState, message: Message): void {
  const isPre = message.type === MessageType.MsgPreVote;
  const answerType = isPre ? MessageType.MsgPreVoteResp : MessageType.MsgVoteResp;
  const mayVote =
    raft.vote === message.from ||
    (raft.vote === NOBODY && raft.leader === NOBODY) ||
    (isPre && message.term > raft.term);
  // A learner votes too: the candidate believes it to be a voter, and may know a later membership.
  if (!mayVote || !raft.log.isUpToDate(message.index, message.logTerm) || !coversLostEntries(raft, message)) {
    rejectVote(raft, message.from, answerType);
    return;
  }
  // The response carries the term of the request. For a pre-vote that is a term that no member has entered yet.
  const answer = draft(answerType, raft.id, message.from, message.term);
  attachCommit(raft, answer);
  raft.sendAfterPersist(answer);
  if (!isPre) {
    raft.electionElapsed = 0;
    raft.vote = message.from;
  }
}

export function rejectVote(raft: RaftState, to: MemberId, answerType: MessageType): void {
  const answer = raft.draft(answerType, to);
  answer.reject = true;
  attachCommit(raft, answer);
  raft.send(answer);
}

/**
 * Adds the commit index to a vote response. A committed entry stays committed, whichever member reports it. Memberships take effect when
 * they are applied, so the member with the longest log may be the only one that does not know that other members vote now. It would keep
 * asking the wrong members, and reject the right ones. Every vote response therefore tells it. etcd's members neither send nor read this.
 */
function attachCommit(raft: RaftState, answer: Draft): void {
  answer.commit = raft.log.committed;
  answer.logTerm = raft.log.term(raft.log.committed) ?? 0;
}

/** Learns the commit index from a vote response, whether the vote was granted or not. */
export function learnCommit(raft: RaftState, { commit, logTerm }: Message): void {
  const { log } = raft;
  if (raft.role === "leader" || commit <= log.committed || logTerm === 0 || !log.has(commit, logTerm)) return;
  log.committed = commit;
  // The set of voters is about to change, so this election is void. A new one can start when the change is applied.
  if (raft.role !== "follower" && hasUnappliedMembershipChange(raft)) becomeFollower(raft, raft.term, NOBODY);
}

/**
 * Whether a leader is alive as far as this member knows. A member that asks for a vote nevertheless was
 * partitioned, or was removed and does not know it.
 */
export function holdsLease(raft: RaftState, message: Message): boolean {
  return (
    raft.config.checkQuorum &&
    raft.leader !== NOBODY &&
    raft.electionElapsed < raft.config.electionTicks &&
    !message.context.equals(TRANSFER)
  );
}

/** Whether a committed membership change is not applied yet. Such a member does not know who votes, so the wrong voters might elect it. */
function hasUnappliedMembershipChange(raft: RaftState): boolean {
  const { log } = raft;
  for (let index = log.applied + 1; index <= log.committed; index++) {
    const entry = log.at(index);
    if (entry !== undefined && entry.Type !== EntryType.EntryNormal) return true;
  }
  return false;
}

/**
 * Detects that the disk has lost acknowledged entries: the leader's heartbeat refers to entries that this member does not have. This happens when a
 * machine was reset to a snapshot, a folder was restored from a copy, or a device lost a write. Raft relies on acknowledgements, so such a member
 * must not help to elect a leader that lacks those entries. It continues to accept entries, and is a full member again once it has recovered them.
 * etcd's members panic in this case ("tocommit is out of range"). The loss is not persisted: after a restart the next heartbeat reveals it again.
 */
export function detectLostEntries(raft: RaftState, { commit }: Message): void {
  if (commit > raft.log.last && commit > (raft.lost?.index ?? 0)) raft.lost = { index: commit, term: raft.term };
}

/** Notes that the log matches the leader's up to an index, which ends the recovery when it covers the lost entries. */
export function recordLogMatch(raft: RaftState, index: number): void {
  if (raft.lost !== undefined && index >= raft.lost.index) raft.lost = undefined;
}

/** Whether a candidate has the entries that this member has lost. */
function coversLostEntries({ lost }: RaftState, { index, logTerm }: Message): boolean {
  return lost === undefined || logTerm > lost.term || (logTerm === lost.term && index >= lost.index);
}
