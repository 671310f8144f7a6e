import type { Entry, HardState, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { MemberId } from "./member-id.js";

export interface Ticks {
  /**
   * A follower that hears from no leader campaigns after a random time between this many ticks and
   * twice as many. It must exceed heartbeatTicks.
   */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
}

/** Checks that the heartbeat interval is positive and shorter than the election timeout. @throws RangeError */
export function checkTicks({ electionTicks, heartbeatTicks }: Ticks): void {
  if (heartbeatTicks > 0 && electionTicks > heartbeatTicks) return;
  throw new RangeError(
    `election ticks (${electionTicks}) must be greater than heartbeat ticks (${heartbeatTicks}), which must be greater than 0`,
  );
}

/** The limits and timeouts of one member. Timeouts are in ticks: the caller decides how long a tick is. */
export interface RaftConfig extends Ticks {
  readonly id: MemberId;
  /** The most bytes of entries that one MsgApp carries. A single entry is sent however large it is. */
  readonly maxMessageBytes: number;
  /** The most MsgApps that may be in flight to one follower. */
  readonly maxInflightMessages: number;
  /** The most bytes of entries that may be in flight to one follower. */
  readonly maxInflightBytes: number;
  /** The most bytes of entries that may be proposed and not yet committed. Beyond it, proposals are rejected as "busy". */
  readonly maxUncommittedBytes: number;
  /** The most bytes that one proposal may have. */
  readonly maxEntryBytes: number;
  /** The most bytes of committed entries in one Ready, which always carries at least one entry if any is committed. */
  readonly maxCommittedBytesPerReady: number;
  /** Whether a member asks if it could win an election before it starts one (thesis, section 9.6). */
  readonly preVote: boolean;
  /** Whether a leader that has not heard from a quorum for an election timeout steps down, and followers of a live leader do not vote. */
  readonly checkQuorum: boolean;
  /** How reads are made linearizable: by a round of heartbeats, or by the leader's lease (which needs checkQuorum and clocks of equal speed). */
  readonly readOnly: "safe" | "lease";
  /**
   * Whether the commit index travels with the next entries, and is sent by itself only when `tellCommit` is called. This saves a message
   * and its response for each batch when proposals follow each other. Followers do not answer a message that brings only the commit index.
   * When it is off, the commit index is sent at once and answered, as in etcd.
   */
  readonly lazyCommit: boolean;
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
}

/** What a member knew when it stopped, as its storage returns it. */
export interface InitialState {
  readonly hardState: HardState;
  /**
   * The snapshot that covers what is no longer in the log; its index is 0 when there is none. Its
   * conf_state is the membership as of that index.
   */
  readonly snapshot: SnapshotMetadata;
  /** The entries of the log, consecutive. The first one follows the snapshot, or precedes it when old entries are kept for slow followers. */
  readonly entries: readonly Entry[];
  /** The index up to which the state machine has applied entries: the snapshot's index after a restart. */
  readonly applied: number;
}
