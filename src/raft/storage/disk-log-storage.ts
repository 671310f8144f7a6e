import { randomBytes } from "node:crypto";
import type { SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import type { Disk } from "../disk/disk.js";
import { SnapshotFolder } from "../snapshot/snapshot-folder.js";
import type { SnapshotId } from "../snapshot/snapshot-format.js";
import { LogWriter, SyncTimes } from "../wal/log-writer.js";
import {
  type AppendBatch,
  type LogStorage,
  type LogStorageStats,
  SnapshotMissingError,
  type SnapshotSink,
  type StoredState,
} from "./log-storage.js";
import { type Recovered, recover } from "./recovery.js";

export interface LogStorageOptions {
  /** The disk, which nothing else may use at the same time. */
  readonly disk: Disk;
  readonly keyRing: KeyRing;
  /** The size of a log segment; 16 MiB by default. */
  readonly segmentBytes?: number;
  /** The approximate limit of what is combined into one write; 1 MiB by default. */
  readonly maxGroupBytes?: number;
  /** The source of random bytes. It must be cryptographically secure, because the salts of keys come from it. */
  readonly randomBytes?: (size: number) => Uint8Array;
  /** Returns the time in milliseconds, which is used only for statistics. */
  readonly now?: () => number;
}

/** A log storage whose encryption key can be changed at runtime. */
export interface SealedLogStorage extends LogStorage {
  /**
   * Starts a new segment, so that everything from now on is sealed with the key ring's current key. Existing data stay readable, and
   * their keys are kept until compaction has removed the data. Resolves when this is durable.
   */
  rotateKey(): Promise<void>;
}

/** Segments are preallocated, read and removed as a whole, so their size trades unused space and memory at startup against frequent rollovers. */
const SEGMENT_BYTES = 16 << 20;
/** The size limit of a group commit, which trades fewer syncs against how long encrypting one record blocks the event loop. */
const GROUP_BYTES = 1 << 20;
/** The largest identity. It is limited because the header of each segment contains it. */
const MAX_IDENTITY_BYTES = 64 << 10;

/** Creates the log storage. Nothing is read before {@link LogStorage.load}. */
export function openLogStorage(options: LogStorageOptions): SealedLogStorage {
  return new DiskLogStorage(options);
}

class DiskLogStorage implements SealedLogStorage {
  readonly #options: LogStorageOptions;
  readonly #random: (size: number) => Uint8Array;
  readonly #syncTimes = new SyncTimes();
  #writer: LogWriter | undefined;
  #snapshots: SnapshotFolder | undefined;
  /** The last of the tasks that remove files, which run one after the other. */
  #cleanups: Promise<unknown> = Promise.resolve();

  constructor(options: LogStorageOptions) {
    this.#options = options;
    this.#random = options.randomBytes ?? randomBytes;
  }

  async load(): Promise<StoredState> {
    if (this.#writer) throw new Error("the log is already loaded");
    const { disk, keyRing } = this.#options;
    const recovered = await recover(disk, keyRing);
    await this.#repair(recovered);
    this.#writer = new LogWriter(
      {
        disk,
        keyRing,
        segmentBytes: this.#options.segmentBytes ?? SEGMENT_BYTES,
        maxGroupBytes: this.#options.maxGroupBytes ?? GROUP_BYTES,
        randomBytes: this.#random,
        now: this.#options.now ?? (() => performance.now()),
        syncTimes: this.#syncTimes,
      },
      recovered.log,
    );
    this.#snapshots = new SnapshotFolder({ disk, keyRing, randomBytes: this.#random }, recovered.snapshots);
    return recovered.state;
  }

  async setIdentity(identity: Uint8Array): Promise<void> {
    if (identity.length > MAX_IDENTITY_BYTES)
      throw new RangeError(`an identity of ${identity.length} bytes is too long`);
    return this.#log.write({ entries: [], identity: identity.slice() }, true);
  }

  append({ entries, hardState, mustSync }: AppendBatch): Promise<void> {
    return this.#log.write({ entries, hardState }, mustSync);
  }

  async createSnapshot(metadata: SnapshotMetadata): Promise<SnapshotSink> {
    // A log must exist before the first snapshot. A snapshot without a log is then always damage, and never a folder
    // whose first segment was not durable yet.
    await this.#log.ensureBegun();
    return this.#folder.create(metadata);
  }

  readSnapshot(index: number): AsyncIterable<Uint8Array> {
    return this.#folder.read(index);
  }

  compact(snapshot: SnapshotMetadata, keepFrom: number, keepSnapshots: number): Promise<void> {
    return this.#enqueueCleanup(async () => {
      this.#requireSnapshot(snapshot);
      const { index, term } = snapshot;
      await this.#drop(Math.min(keepFrom, index + 1), { index, term });
      await this.#folder.removeOld(index, keepSnapshots);
      await this.#options.disk.syncFolder();
      await this.#retireKeys();
    });
  }

  async installSnapshot(snapshot: SnapshotMetadata, hardState: AppendBatch["hardState"]): Promise<void> {
    this.#requireSnapshot(snapshot);
    const { index, term } = snapshot;
    await this.#log.write({ entries: [], restart: snapshot, hardState }, true);
    await this.#enqueueCleanup(async () => {
      await this.#drop(0, { index, term });
      await this.#options.disk.syncFolder();
      await this.#retireKeys();
    });
  }

  async rotateKey(): Promise<void> {
    await this.#log.beginSegment();
    await this.#enqueueCleanup(() => this.#retireKeys());
  }

  stats(): LogStorageStats {
    const segments = this.#log.segments();
    const snapshot = this.#folder.stored().at(-1);
    return {
      segments: segments.length,
      bytes: segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      snapshotIndex: snapshot?.index ?? 0,
      snapshotBytes: snapshot?.sizeBytes ?? 0,
      syncP50Ms: this.#syncTimes.percentile(0.5),
      syncP99Ms: this.#syncTimes.percentile(0.99),
      syncs: this.#syncTimes.totals,
      keyId: this.#log.keyId ?? this.#options.keyRing.current.id,
      keys: this.#keysInUse().size,
    };
  }

  async close(): Promise<void> {
    await this.#cleanups.catch(() => undefined);
    await this.#writer?.close();
  }

  /**
   * Makes durable what recovery has read, before anything relies on it: the process may have died without a power failure,
   * so that data were readable but not synced.
   */
  async #repair({ log, leftovers }: Recovered): Promise<void> {
    const { disk } = this.#options;
    if (log.last) {
      const file = await disk.open(log.last.name);
      try {
        await file.truncate(log.last.position.endOffset);
        await file.sync();
      } finally {
        await file.close();
      }
    }
    for (const name of leftovers) await disk.remove(name);
    await disk.syncFolder();
  }

  /**
   * Removes the oldest segments: those without entries from `keepFrom` on, and those before a restart. The log
   * first records that they are no longer needed.
   */
  async #drop(keepFrom: number, snapshot: SnapshotId): Promise<void> {
    const segments = this.#log.segments();
    const lastRestart = segments.findLastIndex(({ hasRestart }) => hasRestart);
    const firstKept = segments.findIndex(({ maxIndex }, at) => at >= lastRestart && maxIndex >= keepFrom);
    const complete = this.#log.completeSegments();
    const obsolete = complete.slice(0, firstKept < 0 ? complete.length : firstKept);
    const last = obsolete.at(-1);
    const firstSequence = last ? last.sequence + 1 : this.#log.kept.firstSequence;
    await this.#log.write({ entries: [], kept: { snapshot, firstSequence } }, true);
    for (const { name } of obsolete) await this.#options.disk.remove(name);
    this.#log.forget(new Set(obsolete.map(({ name }) => name)));
  }

  #retireKeys(): Promise<void> {
    return this.#options.keyRing.retain(() => this.#keysInUse());
  }

  #keysInUse(): ReadonlySet<string> {
    return new Set([...this.#log.keyIds(), ...this.#folder.keyIds()]);
  }

  #requireSnapshot(snapshot: SnapshotMetadata): void {
    if (this.#folder.has(snapshot)) return;
    throw new SnapshotMissingError(`snapshot ${snapshot.index} of term ${snapshot.term} not found`);
  }

  #enqueueCleanup(action: () => Promise<void>): Promise<void> {
    const done = this.#cleanups.then(action, action);
    this.#cleanups = done.catch(() => undefined);
    return done;
  }

  get #log(): LogWriter {
    if (!this.#writer) throw new Error("the log was not loaded");
    return this.#writer;
  }

  get #folder(): SnapshotFolder {
    if (!this.#snapshots) throw new Error("the log was not loaded");
    return this.#snapshots;
  }
}
