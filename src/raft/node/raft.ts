import type { RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import type { Ticks } from "../core/config.js";
import type { MachineStatus } from "../core/machine.js";
import type { MemberId } from "../core/member-id.js";
import type { LogStorageStats } from "../storage/log-storage.js";
import type { PeerStatus } from "../transport/transport.js";

/** An entry of the log that is committed. */
export interface CommittedEntry<Local> {
  readonly index: number;
  readonly term: number;
  /**
   * The data of the entry. They are empty in Raft's own entries (a new leader's first one, membership changes), which
   * are passed on so that there are no gaps.
   */
  readonly data: Uint8Array;
  /** The value that was passed to {@link Raft.propose}, if this very process has proposed the entry. */
  readonly local: Local | undefined;
}

/** The state machine that the log replicates. It must be deterministic: the same entries give the same state on every member. */
export interface StateMachine<Local> {
  /** Applies entries, which come in order, without gaps and each once. It must be quick and must not throw. */
  apply(entries: readonly CommittedEntry<Local>[]): void;
  /**
   * Returns the state as of the last applied entry, in parts and without later changes. The call is quick, and each part is encoded when
   * it is requested, so that nothing stalls.
   */
  snapshot(): Iterable<Uint8Array>;
  /** Replaces the state by that of a snapshot with this index, completely or not at all. */
  restore(parts: AsyncIterable<Uint8Array>, index: number): Promise<void>;
}

export type RaftErrorCode =
  /** Another member leads, or there is no leader. The request has had no effect. */
  | "not-leader"
  /** Too many requests are pending. This one has had no effect and can be retried. */
  | "busy"
  | "too-large"
  /** The entry was in the log when leadership was lost, and may still be committed or not. */
  | "outcome-unknown"
  | "stopped"
  | "timeout"
  /** The remaining members would have no quorum, or another change is pending. */
  | "membership-refused"
  | "removed";

export class RaftError extends Error {
  override readonly name = "RaftError";
  constructor(
    readonly code: RaftErrorCode,
    message: string,
  ) {
    super(message);
  }
}

export interface Leadership {
  readonly role: "leader" | "follower" | "candidate";
  /** The current leader, or NOBODY while there is none. */
  readonly leader: MemberId;
  readonly term: number;
}

export interface Member {
  readonly raftId: MemberId;
  readonly nodeId: string;
  readonly address: string;
  readonly isVoter: boolean;
}

export interface RaftStatus {
  readonly machine: MachineStatus;
  readonly members: readonly (Member & {
    readonly isLeader: boolean;
    readonly isSelf: boolean;
    /** Whether the member was heard from within an election timeout. A follower hears only from the leader. */
    readonly isReachable: boolean;
  })[];
  readonly peers: readonly PeerStatus[];
  readonly log: LogStorageStats;
  /** Whether fewer members than a quorum are reachable, as far as this member can tell. */
  readonly hasLostQuorum: boolean;
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** The number of ticks that were skipped because the process was suspended. */
  readonly missedTicks: number;
}

/** When snapshots are made and what is kept after them, as {@link RaftSettings} explains. */
export interface SnapshotSettings {
  readonly snapshotEntries: number;
  readonly keepEntries: number;
  readonly keepSnapshots: number;
}

export interface JoinOptions {
  /**
   * Whether the joining node has no log. If it is a member already, it has lost the votes and acknowledgements of its old id, so that id
   * is removed and the node gets a new one. When this is not set, a known node gets its old id again, as in SwarmKit.
   */
  readonly hasEmptyLog?: boolean;
  /**
   * Whether the new member is a learner until it has caught up. This must be false for SwarmKit's managers, which do not support
   * learners. The default is settings.learnersFirst, unless a member is one of SwarmKit's.
   */
  readonly asLearner?: boolean;
  /** Whether the joining manager is SwarmKit's. It votes at once, and learns nothing of learners, neither present nor past. */
  readonly isSwarmKit?: boolean;
}

export interface JoinResult {
  readonly id: MemberId;
  readonly members: readonly RaftMember[];
  readonly removed: readonly MemberId[];
}

/** A running member of the replicated log. */
export interface Raft<Local> {
  readonly id: MemberId;
  readonly leadership: Leadership;
  /**
   * Calls the listener on every change of leader, role or term. A leader is announced once it has applied all entries of earlier terms.
   * @returns a function that removes the listener
   */
  onLeadership(listener: (leadership: Leadership) => void): () => void;
  /** Calls the listener when this member was removed from the cluster; it has stopped then. */
  onRemoved(listener: () => void): () => void;
  /** Calls the listener when this member has stopped because its disk or its state machine failed. It must be restarted. */
  onFailure(listener: (error: Error) => void): () => void;
  /** Calls the listener when a member was added or removed, or has another address. */
  onMembers(listener: () => void): () => void;

  /** The index that the next proposal will have; undefined unless this member leads and has announced it. */
  readonly nextIndex: number | undefined;
  /**
   * Appends data to the log at {@link nextIndex}, at once. When the entry is committed, the state machine's apply gets it with `local`.
   * @returns a promise that resolves when the entry is applied here. It rejects with RaftError outcome-unknown when the outcome cannot be
   * known, and with not-leader when another entry has taken its place (the proposal has had no effect then)
   * @throws RaftError not-leader, busy, too-large or stopped, synchronously and not by the promise: the proposal has
   * had no effect, and nextIndex is unchanged
   */
  propose(data: Uint8Array, local: Local): Promise<void>;
  /**
   * Resolves once this member's state contains everything that was acknowledged anywhere before the
   * call, so that a linearizable read can follow.
   * @throws RaftError not-leader (there is no leader), timeout
   */
  readBarrier(): Promise<void>;
  /** Resolves when this member has applied the index. @throws RaftError timeout, stopped */
  whenApplied(index: number, timeoutMs: number): Promise<void>;
  readonly appliedIndex: number;
  /** The time for which this member has known of no leader; 0 while there is one. */
  readonly leaderlessMs: number;

  /**
   * Adds a new member, or gives a known node its id again. This works only on the leader.
   * @returns its id and all members
   * @throws RaftError not-leader, membership-refused
   */
  join(nodeId: string, address: string, options?: JoinOptions): Promise<JoinResult>;
  /**
   * Removes a member. This works only on the leader, and resolves at once for a member that was removed before. A leader that is asked to
   * remove itself transfers leadership and throws not-leader: the caller can then ask the next leader.
   * @throws RaftError membership-refused when the remaining members would have no quorum, unless forced, and when it is the last member
   */
  removeMember(id: MemberId, options?: { readonly force?: boolean }): Promise<void>;
  /** Whether the cluster keeps a quorum of reachable members without this member. */
  canRemove(id: MemberId): boolean;
  /**
   * Returns the same as {@link canRemove}, after every member has had an election timeout to be heard from: a new leader has not heard
   * from all of them yet. This works only on the leader.
   * @throws RaftError not-leader
   */
  untilRemovable(id: MemberId): Promise<boolean>;
  /** Sets a new address for this member. The others are told, and it is recorded in the log. */
  setAddress(address: string): void;
  members(): readonly Member[];
  /** Returns the members that this one was told of when it joined, for as long as its own log is older than that. */
  membersAhead(): readonly Pick<Member, "raftId" | "nodeId">[];
  /** Returns the state of the connections to the other members. */
  peers(): readonly PeerStatus[];
  removedMembers(): readonly MemberId[];

  /** Transfers leadership, and resolves when another member leads. @throws RaftError */
  transferLeadership(to?: MemberId): Promise<MemberId>;
  /** Asks the leader to transfer leadership to this member, and resolves when this member leads. @throws RaftError not-leader, timeout */
  takeLeadership(): Promise<void>;
  /** Makes a snapshot now. */
  takeSnapshot(): Promise<{ readonly index: number; readonly bytes: number; readonly tookMs: number }>;
  status(): RaftStatus;
  /** Changes the length of a tick. All members should use the same. Ticks may be longer while a member is one of SwarmKit's. */
  setTickMs(tickMs: number): void;
  /** Changes the election timeout and the heartbeat interval, in ticks. All members should use the same. @throws RangeError */
  setTicks(ticks: Ticks): void;
  /** Changes when snapshots are made, and how many entries and old snapshots are kept. */
  setSnapshotSettings(settings: SnapshotSettings): void;
  /** Transfers leadership if possible, then stops this member and closes its storage. */
  stop(): Promise<void>;
}
