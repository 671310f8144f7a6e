import type { Entry, HardState, Message, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { MemberId } from "./member-id.js";

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

export interface SoftState {
  readonly role: Role;
  /** The current leader, or NOBODY while there is none. */
  readonly leader: MemberId;
}

/** A requested read, which may be answered once the state machine has applied `index`. */
export interface ReadState {
  /** The context that was passed to readIndex. */
  readonly context: Uint8Array;
  readonly index: number;
}

/**
 * The work that the caller has to do now. Each Ready is returned once. Later ones may be taken while the writes of earlier ones are in
 * progress, but writes become durable, and committed entries are applied, in the order of the Readys.
 */
export interface Ready {
  /** The number of this Ready, counted from 1. */
  readonly sequence: number;
  /** The role and the leader, when one of them has changed. */
  readonly softState: SoftState | undefined;
  /** A received snapshot that replaces the log and the state machine's state. It must be durable before `entries`. */
  readonly snapshot: SnapshotMetadata | undefined;
  /** The entries to write to stable storage. An entry replaces the one at its index and truncates what follows it. */
  readonly entries: readonly Entry[];
  /** The HardState to write to stable storage, when it has changed. */
  readonly hardState: HardState | undefined;
  /** Whether the write must be synced. It is false when only the commit index has changed, because losing that write does no harm. */
  readonly mustSync: boolean;
  /** Messages that may be sent at once, in parallel with the write. */
  readonly messages: readonly Message[];
  /**
   * Messages that promise something, and requests for votes: they may be sent only once the writes of this
   * Ready, and of all before it, are durable.
   */
  readonly messagesAfterPersist: readonly Message[];
  /** Entries to apply in order, which are durable here and on a quorum. They include empty ones and membership changes. */
  readonly committed: readonly Entry[];
  readonly readStates: readonly ReadState[];
}

/** What the caller has completed; both fields are optional. */
export interface ReadyProgress {
  /** The writes of all Readys up to this sequence are durable. */
  readonly persisted?: number;
  /** The state machine has applied all entries up to this index. */
  readonly applied?: number;
}
