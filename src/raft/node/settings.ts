import type { RaftConfig } from "../core/config.js";

/** The settings of one member. All members should have the same timeouts. */
export interface RaftSettings extends Omit<RaftConfig, "id" | "random"> {
  /** The length of a tick, which is the unit of all timeouts. It can be changed at runtime. */
  readonly tickMs: number;
  /** A snapshot is made after this number of entries, or after snapshotBytes. */
  readonly snapshotEntries: number;
  /** A snapshot is made after this number of bytes of entries, or after snapshotEntries. */
  readonly snapshotBytes: number;
  /** The entries that are kept after a snapshot, so that a slow follower does not need the snapshot. */
  readonly keepEntries: number;
  /** The most entries that are kept for a follower that is catching up. */
  readonly keepEntriesForFollowers: number;
  /** The most bytes of entries that are kept, whichever rule asks for them. */
  readonly keepBytes: number;
  /** The number of old snapshots that are kept in addition to the newest one. */
  readonly keepSnapshots: number;
  /** Whether new members start as learners, which vote only once they have caught up. SwarmKit's managers do not support learners. */
  readonly learnersFirst: boolean;
  /** The ticks after which a read fails that could not be made linearizable. */
  readonly readTimeoutTicks: number;
  /**
   * The time without progress after which a leader transfers leadership; it does so again after twice that time at the earliest. It is in
   * ticks of the initial tickMs, even when that is changed later.
   */
  readonly wedgeTicks: number;
  /** The time within which a joining member must respond to a probe. */
  readonly probeTimeoutMs: number;
  /** The most proposals that may wait to be applied. */
  readonly maxPendingProposals: number;
  /** The time slice for which entries are applied before other work gets its turn. */
  readonly sliceMs: number;
}

/**
 * The shortest election timeout while a member is one of SwarmKit's managers. As the leader, such a manager sends a heartbeat only once a second. As a
 * follower, it refuses to vote for 10 s after the last one, so a leader should not step down for a short silence either.
 */
const MIXED_ELECTION_MS = 3000;

/** Returns the length of a tick in a group that has one of SwarmKit's managers. */
export function mixedTickMs(tickMs: number, electionTicks: number): number {
  return Math.max(tickMs, Math.ceil(MIXED_ELECTION_MS / electionTicks));
}

const MIB = 1 << 20;

export const DEFAULT_SETTINGS: RaftSettings = {
  // With etcd's timing (heartbeats every 100 ms, elections after 1 s), a failed leader is replaced within about two seconds.
  tickMs: 100,
  electionTicks: 10,
  heartbeatTicks: 1,
  // Larger messages have less overhead, but a heartbeat may have to wait behind one.
  maxMessageBytes: MIB / 2,
  // The count is SwarmKit's. The bytes are half of the transport's queue for a peer, so that a full window fits into it.
  maxInflightMessages: 256,
  maxInflightBytes: 32 * MIB,
  // This bounds the memory of a leader that cannot commit, and still leaves room for two full windows.
  maxUncommittedBytes: 64 * MIB,
  // This is SwarmKit's limit for a transaction.
  maxEntryBytes: 1.5 * MIB,
  // A long backlog is handed out in pages, each of which has room for two entries of the largest size.
  maxCommittedBytesPerReady: 4 * MIB,
  preVote: true,
  checkQuorum: true,
  readOnly: "safe",
  lazyCommit: true,
  // The count is SwarmKit's. The bytes bound the log in memory, and its replay after a restart, when entries are large.
  snapshotEntries: 10_000,
  snapshotBytes: 64 * MIB,
  // SwarmKit keeps 500 entries and no old snapshots. Up to ten times as many entries trade memory for sparing a lagging follower a snapshot.
  keepEntries: 500,
  keepEntriesForFollowers: 5000,
  keepBytes: 32 * MIB,
  keepSnapshots: 0,
  learnersFirst: true,
  // Five election timeouts let a read outlast a change of leader.
  readTimeoutTicks: 50,
  // SwarmKit also gives a stalled leader 30 s, and a joining member 5 s for its health check.
  wedgeTicks: 300,
  probeTimeoutMs: 5000,
  // This bounds the memory for tiny proposals, which hardly count towards maxUncommittedBytes.
  maxPendingProposals: 65_536,
  // A slice is a small fraction of a tick, so that applying entries does not delay heartbeats.
  sliceMs: 2,
};
