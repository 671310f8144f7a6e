/** The handling of messages in each role (figure 2, "rules for servers"). */

import { type Message, MessageType } from "../../api/generated/raftpb/raft.js";
import { countVote, holdsLease, learnCommit, onVoteRequest, rejectVote, startElection } from "./election.js";
import { onAppend, onHeartbeat, onSnapshot } from "./follower.js";
import { NOBODY } from "./member-id.js";
import { includes } from "./membership.js";
import type { RaftState } from "./raft-state.js";
import { onReadIndex, onReadIndexResponse, onReadRoundResponse } from "./read-index.js";
import { onAppendResponse, onHeartbeatResponse } from "./replication.js";
import { becomeFollower } from "./roles.js";
import { beginTransfer, continueTransfer } from "./transfer.js";

/** Handles a peer's message: first its term, then its type. */
export function step(raft: RaftState, message: Message): void {
  const { type, from, to, term } = message;
  if (to !== raft.id || from === raft.id || from === NOBODY) return;
  if (isResponse(type) && !includes(raft.membership, from)) return;
  // Only a ReadIndex request has no term.
  if (term === 0 && type !== MessageType.MsgReadIndex) return;
  if (term > raft.term) {
    const asksForVote = type === MessageType.MsgVote || type === MessageType.MsgPreVote;
    if (asksForVote && holdsLease(raft, message)) return;
    enterTermOf(raft, message);
  } else if (term !== 0 && term < raft.term) {
    answerOldTerm(raft, message);
    return;
  }
  if (type === MessageType.MsgVoteResp || type === MessageType.MsgPreVoteResp) learnCommit(raft, message);
  if (type === MessageType.MsgVote || type === MessageType.MsgPreVote) onVoteRequest(raft, message);
  else if (raft.role === "leader") stepLeader(raft, message);
  else if (raft.role === "follower") stepFollower(raft, message);
  else stepCandidate(raft, message);
}

/** Enters a greater term at once (section 5.1). */
function enterTermOf(raft: RaftState, message: Message): void {
  switch (message.type) {
    case MessageType.MsgPreVote:
      // No member has entered that term yet.
      return;
    case MessageType.MsgPreVoteResp:
      // A granted pre-vote carries the term that was asked for. The member enters it by campaigning, once enough pre-votes are granted.
      if (message.reject) becomeFollower(raft, message.term, NOBODY);
      return;
    case MessageType.MsgApp:
    case MessageType.MsgHeartbeat:
    case MessageType.MsgSnap:
      becomeFollower(raft, message.term, message.from);
      return;
    default:
      becomeFollower(raft, message.term, NOBODY);
  }
}

/** Responds to a message of an older term, whose sender is behind. */
function answerOldTerm(raft: RaftState, message: Message): void {
  const { checkQuorum, preVote } = raft.config;
  switch (message.type) {
    case MessageType.MsgApp:
    case MessageType.MsgHeartbeat:
      // This member has campaigned while it was partitioned, and its vote requests are ignored. The
      // leader must learn its term to accept it again.
      if (checkQuorum || preVote) raft.send(raft.draft(MessageType.MsgAppResp, message.from));
      return;
    case MessageType.MsgPreVote:
      // Without a response, a candidate that is behind would keep asking indefinitely.
      rejectVote(raft, message.from, MessageType.MsgPreVoteResp);
      return;
    default:
  }
}

function stepLeader(raft: RaftState, message: Message): void {
  const progress = raft.tracker.get(message.from);
  switch (message.type) {
    case MessageType.MsgReadIndex:
      if (message.entries.length === 1) onReadIndex(raft, message);
      return;
    case MessageType.MsgTransferLeader:
      // The sender of the message is the member that wants to lead.
      beginTransfer(raft, message.from);
      return;
    case MessageType.MsgAppResp:
      if (progress !== undefined && onAppendResponse(raft, progress, message)) continueTransfer(raft, progress);
      return;
    case MessageType.MsgHeartbeatResp:
      if (progress === undefined) return;
      onHeartbeatResponse(raft, progress);
      onReadRoundResponse(raft, message);
      return;
    default:
  }
}

function stepCandidate(raft: RaftState, message: Message): void {
  switch (message.type) {
    case MessageType.MsgApp:
    case MessageType.MsgHeartbeat:
    case MessageType.MsgSnap:
      // Another member has won the election in this term.
      becomeFollower(raft, message.term, message.from);
      stepFollower(raft, message);
      return;
    case MessageType.MsgPreVoteResp:
      // A granted pre-vote carries the term that would be entered. One of an older term belongs to an election that did not take place.
      if (raft.role !== "pre-candidate" || (!message.reject && message.term !== raft.term + 1)) return;
      countVote(raft, message.from, !message.reject);
      return;
    case MessageType.MsgVoteResp:
      if (raft.role === "candidate") countVote(raft, message.from, !message.reject);
      return;
    default:
  }
}

function stepFollower(raft: RaftState, message: Message): void {
  switch (message.type) {
    case MessageType.MsgApp:
      recordLeaderContact(raft, message);
      onAppend(raft, message);
      return;
    case MessageType.MsgHeartbeat:
      recordLeaderContact(raft, message);
      onHeartbeat(raft, message);
      return;
    case MessageType.MsgSnap:
      recordLeaderContact(raft, message);
      onSnapshot(raft, message);
      return;
    case MessageType.MsgTimeoutNow:
      startElection(raft, "transfer");
      return;
    case MessageType.MsgReadIndexResp:
      onReadIndexResponse(raft, message);
      return;
    default:
  }
}

function recordLeaderContact(raft: RaftState, message: Message): void {
  raft.electionElapsed = 0;
  raft.leader = message.from;
}

function isResponse(type: MessageType): boolean {
  switch (type) {
    case MessageType.MsgAppResp:
    case MessageType.MsgVoteResp:
    case MessageType.MsgPreVoteResp:
    case MessageType.MsgHeartbeatResp:
    case MessageType.MsgReadIndexResp:
      return true;
    default:
      return false;
  }
}
