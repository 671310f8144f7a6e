import type { Entry, HardState, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";

/** The state that a member finds in its storage when it starts. */
export interface StoredState {
  /** The identity that {@link LogStorage.setIdentity} has stored; undefined when the storage is new. */
  readonly identity: Uint8Array | undefined;
  readonly hardState: HardState;
  /** The newest complete snapshot; its index is 0 when there is none. */
  readonly snapshot: SnapshotMetadata;
  /** The entries of the log, consecutive. Old ones before the snapshot's index may be included. */
  readonly entries: readonly Entry[];
  /** The actions of the recovery for the operator, one line each: "torn tail of 312 bytes dropped: wal/0000000000000003.wal at 81920". */
  readonly notes: readonly string[];
}

export interface AppendBatch {
  /** The entries to append. An entry replaces the one at its index and truncates what follows it. */
  readonly entries: readonly Entry[];
  readonly hardState: HardState | undefined;
  /** Whether the batch must be durable when the promise resolves. */
  readonly mustSync: boolean;
}

export interface LogStorageStats {
  readonly segments: number;
  readonly bytes: number;
  readonly snapshotIndex: number;
  readonly snapshotBytes: number;
  /** The median duration of the last syncs; 0 when there were none. */
  readonly syncP50Ms: number;
  readonly syncP99Ms: number;
  /** The number and the total duration of all syncs since the log was opened. */
  readonly syncs?: { readonly count: number; readonly sumMs: number };
  readonly keyId: string;
  /** The number of keys with which existing data are sealed. */
  readonly keys: number;
}

/** A snapshot that is being received or made. It must be ended with either {@link commit} or {@link abort}. */
export interface SnapshotSink {
  /** Writes the next chunk. Resolves when more may be written. */
  write(chunk: Uint8Array): Promise<void>;
  /** Completes the snapshot. Once this resolves, it is durable under its name. */
  commit(): Promise<void>;
  /** Aborts the snapshot and removes its file. */
  abort(): Promise<void>;
}

/**
 * A member's durable log and snapshots. Calls may overlap: appends take effect in the order of the calls, and those that arrive
 * during a sync become durable together with the next one. After a failed write the storage rejects everything, because its state
 * is unknown, and the member must restart.
 */
export interface LogStorage {
  /** Reads everything and repairs a torn tail. It must be called once, before all other methods. @throws LogDamagedError, LogLockedError */
  load(): Promise<StoredState>;
  /** Stores the member's identity durably (a few hundred bytes). Compaction does not affect it. */
  setIdentity(identity: Uint8Array): Promise<void>;
  /** Appends a batch. Resolves after all earlier appends, when the batch is durable if it has mustSync. */
  append(batch: AppendBatch): Promise<void>;
  /** Creates a snapshot file for this index, which does not affect the log. Several can be written at the same time. */
  createSnapshot(metadata: SnapshotMetadata): Promise<SnapshotSink>;
  /**
   * Reads the committed snapshot with this index: the chunks are complete, verified and as they were written.
   * @throws LogDamagedError; SnapshotMissingError
   */
  readSnapshot(index: number): AsyncIterable<Uint8Array>;
  /**
   * Compacts the log after a snapshot was made here: entries before `keepFrom` and all snapshots but
   * the newest `keepSnapshots` may be removed.
   */
  compact(snapshot: SnapshotMetadata, keepFrom: number, keepSnapshots: number): Promise<void>;
  /** Replaces the whole log by a snapshot that was received and committed. It is ordered like an append, and durable once this resolves. */
  installSnapshot(snapshot: SnapshotMetadata, hardState: HardState | undefined): Promise<void>;
  stats(): LogStorageStats;
  close(): Promise<void>;
}

/** The error for data on the disk that are not what was written. It names the file and the offset. */
export class LogDamagedError extends Error {
  override readonly name = "LogDamagedError";
  constructor(
    readonly file: string,
    /** The offset in bytes from the start of the file. */
    readonly offset: number,
    /** The reason, such as "record fails its checksum", "record cannot be opened with key …" or "the log goes on after a gap". */
    readonly reason: string,
  ) {
    super(`${file} is damaged at offset ${offset}: ${reason}`);
  }
}

export { LogLockedError } from "../../security/at-rest/unlock-key.js";

export class SnapshotMissingError extends Error {
  override readonly name = "SnapshotMissingError";
}
