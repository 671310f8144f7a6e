import type {
  ConfChange,
  ConfChangeV2,
  ConfState,
  HardState,
  Message,
  SnapshotMetadata,
} from "../../api/generated/raftpb/raft.js";
import type { Ticks } from "./config.js";
import type { MemberId } from "./member-id.js";
import type { Ready, ReadyProgress, Role } from "./ready.js";

/** Why a proposal was rejected. A rejected proposal has had no effect. */
export type ProposalRefusal =
  | "not-leader"
  /** A leader transfer is in progress. */
  | "transferring"
  /** There are more uncommitted bytes than maxUncommittedBytes allows. */
  | "busy"
  | "too-large"
  /** An earlier membership change has not been applied yet, or this one does not fit the present membership. */
  | "membership-change-pending"
  | "membership-change-invalid";

/** The result of a proposal. The leader appends it to its log at once, and it is committed if an entry of this term is applied at this index. */
export type ProposalResult =
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | { readonly accepted: false; readonly reason: ProposalRefusal };

export type MembershipChange =
  { readonly kind: "v1"; readonly change: ConfChange } | { readonly kind: "v2"; readonly change: ConfChangeV2 };

export interface FollowerStatus {
  readonly id: MemberId;
  readonly match: number;
  readonly next: number;
  readonly state: "probe" | "replicate" | "snapshot";
  readonly isLearner: boolean;
  /** Whether the leader has heard from this member since the last quorum check. */
  readonly recentlyActive: boolean;
  /** Whether the member has lost entries that it had acknowledged to this leader, and has not recovered them yet. */
  readonly isRecovering: boolean;
  /** Whether the leader sends nothing more until it gets a response. */
  readonly paused: boolean;
  readonly inflight: number;
  /** The index of the snapshot that is being sent; 0 when there is none. */
  readonly pendingSnapshot: number;
}

export interface MachineStatus {
  readonly id: MemberId;
  readonly hardState: HardState;
  /** The index up to which this member has lost entries that it had acknowledged, and waits to recover them; 0 when its log is complete. */
  readonly lostUpTo: number;
  readonly role: Role;
  readonly leader: MemberId;
  readonly applied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly membership: ConfState;
  /** The target of a leader transfer in progress, or else NOBODY. */
  readonly transferee: MemberId;
  /** On a leader, the status of every member including itself; empty on all others. */
  readonly followers: readonly FollowerStatus[];
}

/**
 * Raft as a pure state machine: it has no clock, does no I/O and has no randomness of its own. Inputs change its state at once, and the
 * resulting work is returned by {@link ready}. Messages from peers never make it throw. The semantics are those of etcd's raft library.
 */
export interface RaftMachine {
  /** Advances the member's time by one tick. */
  tick(): void;
  /** Handles a message from a peer. Messages for another member, or of a type that peers do not send, are ignored. */
  step(message: Message): void;

  /** Proposes data. Only a leader accepts proposals; nothing is forwarded. */
  propose(data: Uint8Array): ProposalResult;
  proposeMembershipChange(change: MembershipChange): ProposalResult;
  /**
   * Must be called for each committed membership change when it is applied, with undefined for a
   * change that the caller decides to ignore.
   * @returns the membership from now on
   */
  applyMembershipChange(change: MembershipChange | undefined): ConfState;

  /** Requests a linearizable read: a ReadState with this context appears in a later Ready, or never. A follower asks its leader. */
  readIndex(context: Uint8Array): boolean;
  /**
   * Starts a leader transfer to a voter, which is aborted after an election timeout.
   * @returns false when this member does not lead or the target cannot lead
   */
  transferLeadership(to: MemberId): boolean;
  /** Asks the leader to transfer leadership to this member. @returns false when this member is no follower, or knows no leader */
  askForLeadership(): boolean;
  /** Starts an election now, as if the election timeout had passed. */
  campaign(): void;
  /** A follower forgets its leader, so that it may vote at once. */
  forgetLeader(): void;

  /** Changes the election and heartbeat timeouts. @throws RangeError when an election timeout would not be longer than a heartbeat interval */
  setTicks(ticks: Ticks): void;

  /** Reports that the transport could not reach this member just now. */
  reportUnreachable(id: MemberId): void;
  /** Reports whether a snapshot was delivered to this member. */
  reportSnapshot(id: MemberId, delivered: boolean): void;

  /**
   * Reports a durable snapshot of the caller's state at this index (at most the applied index), which can now be
   * sent. Entries before keepFrom are discarded.
   */
  compact(snapshot: SnapshotMetadata, keepFrom: number): void;

  /** Whether followers have not been told the newest commit index yet, which happens with lazyCommit only. */
  readonly hasPendingCommit: boolean;
  /** Sends the commit index to the followers with the next Ready. The caller uses it when no further proposal has come that would carry it. */
  tellCommit(): void;

  hasReady(): boolean;
  /** Returns the work that has to be done now, or undefined when there is none. */
  ready(): Ready | undefined;
  advance(progress: ReadyProgress): void;

  status(): MachineStatus;
  /** The role of this member. Reading this property and those below is cheaper than calling {@link status}. */
  readonly role: Role;
  readonly term: number;
  readonly leader: MemberId;
  readonly lastIndex: number;
  readonly commit: number;
  /** The same value as in {@link MachineStatus}. */
  readonly lostUpTo: number;
  /** The bytes of the entries in memory, which a compaction would reduce. */
  readonly logBytes: number;
}
