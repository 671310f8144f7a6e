import { type HardState, type Message, MessageType } from "../../api/generated/raftpb/raft.js";
import { checkTicks, type InitialState, type RaftConfig } from "./config.js";
import { RaftLog } from "./log.js";
import { type MemberId, NOBODY } from "./member-id.js";
import { type Membership, NO_MEMBERSHIP } from "./membership.js";
import { restoreMembership } from "./membership-change.js";
import { type Draft, draft } from "./outgoing.js";
import { ReadQueue } from "./read-queue.js";
import type { ReadState, Role } from "./ready.js";
import { Tracker } from "./tracker.js";

/** The entries that a member must recover before it may campaign, and that a candidate must have to get its vote. */
export interface LostEntries {
  /** The index of the last entry that this member is known to have acknowledged. */
  readonly index: number;
  /**
   * The term of the leader that knew of the acknowledgement. A log whose last entry is of this term, and
   * that is at least as long, has the entry.
   */
  readonly term: number;
}

/** The complete state of one member. The modules beside this one are functions on it. */
export class RaftState {
  readonly id: MemberId;
  term: number;
  /** The member that this one voted for in its term. */
  vote: MemberId;
  role: Role = "follower";
  leader: MemberId = NOBODY;
  readonly log: RaftLog;
  membership: Membership = NO_MEMBERSHIP;
  /** The entries that this member had acknowledged and has lost. */
  lost: LostEntries | undefined;

  /** Ticks since this member last heard from a leader, cast its vote or started to campaign; on a leader, ticks since its last quorum check. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** The randomized election timeout in ticks, chosen anew at each change of role. */
  electionTimeout = 0;

  /** On a candidate, the votes received so far. */
  readonly votes = new Map<MemberId, boolean>();
  /** Whether the member's vote for itself is not in a Ready yet. */
  isOwnVoteDue = false;

  /** The replication progress of each member, which only a leader tracks. */
  readonly tracker: Tracker;
  /** Whether followers may need entries. They are sent once for all that has happened between two Readys. */
  isReplicationDue = false;
  /** Whether followers have yet to learn the newest commit index: it may travel with the next entries ("later"), or must be sent now. */
  pendingCommit: "none" | "later" | "now" = "none";
  /** The bytes of data in uncommitted entries of this leader's own term. */
  uncommittedBytes = 0;
  /** The index that must be applied before another membership change can be proposed. */
  pendingMembershipIndex = 0;
  transferee: MemberId = NOBODY;
  readonly reads = new ReadQueue();

  messages: Message[] = [];
  messagesAfterPersist: Message[] = [];
  readStates: ReadState[] = [];

  /**
   * Validates the configuration and restores the stored state.
   * @throws RangeError, InvalidMembershipError when the configuration or the state from the storage contradicts itself
   */
  constructor(
    public config: RaftConfig,
    initial: InitialState,
  ) {
    const { id, maxInflightMessages, readOnly, checkQuorum } = config;
    if (id === NOBODY) throw new RangeError("a member needs an ID");
    checkTicks(config);
    if (maxInflightMessages < 1) throw new RangeError("at least one message must be allowed in flight to a follower");
    if (readOnly === "lease" && !checkQuorum) throw new RangeError("lease-based reads need the quorum check");
    this.id = id;
    const { hardState, snapshot, entries, applied } = initial;
    this.term = hardState.term;
    this.vote = hardState.vote;
    this.log = new RaftLog(snapshot, entries, hardState.commit, applied);
    this.membership = restoreMembership(snapshot.confState);
    this.tracker = new Tracker(config);
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  /** Creates a message of the current term. */
  draft(type: MessageType, to: MemberId): Draft {
    return draft(type, this.id, to, this.term);
  }

  send(message: Message): void {
    this.messages.push(message);
  }

  /** Sends a message that promises something: it is sent once all of the current state is durable. */
  sendAfterPersist(message: Message): void {
    this.messagesAfterPersist.push(message);
  }

  /** Acknowledges to the leader that the log matches its own up to an index, once that is durable. */
  acceptAppend(to: MemberId, index: number): void {
    const before = this.messagesAfterPersist.at(-1) as Draft | undefined;
    if (before?.type === MessageType.MsgAppResp && before.to === to && before.term === this.term) {
      // One response covers all appends that arrived between two Readys.
      before.index = Math.max(before.index, index);
      return;
    }
    const answer = this.draft(MessageType.MsgAppResp, to);
    answer.index = index;
    this.sendAfterPersist(answer);
  }
}
