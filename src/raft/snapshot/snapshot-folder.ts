/** Manages the snapshots of a log: the complete files under their final names, and those that are being written. */
import type { SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import { type Disk, DiskError } from "../disk/disk.js";
import { SnapshotMissingError, type SnapshotSink } from "../storage/log-storage.js";
import { UNFINISHED } from "../wal/segment-header.js";
import { type SnapshotId, snapshotName } from "./snapshot-format.js";
import { SnapshotReader } from "./snapshot-reader.js";
import { SnapshotWriter } from "./snapshot-writer.js";

export interface StoredSnapshot extends SnapshotId {
  readonly name: string;
  readonly sizeBytes: number;
  /** The id of the data key; undefined when the header cannot be read. */
  readonly keyId: string | undefined;
}

export interface SnapshotFolderOptions {
  readonly disk: Disk;
  readonly keyRing: KeyRing;
  readonly randomBytes: (size: number) => Uint8Array;
}

export class SnapshotFolder {
  readonly #options: SnapshotFolderOptions;
  /** The complete snapshots, from the oldest to the newest. */
  #stored: StoredSnapshot[];
  /** The key ids of the snapshots that are being written, by their temporary names. */
  readonly #beingWritten = new Map<string, string>();
  #made = 0;

  constructor(options: SnapshotFolderOptions, stored: readonly StoredSnapshot[]) {
    this.#options = options;
    this.#stored = [...stored].sort((a, b) => a.index - b.index);
  }

  /** Returns the complete snapshots, from the oldest to the newest. */
  stored(): readonly StoredSnapshot[] {
    return this.#stored;
  }

  keyIds(): readonly string[] {
    return [...this.#stored.flatMap(({ keyId }) => keyId ?? []), ...this.#beingWritten.values()];
  }

  has({ index, term }: SnapshotId): boolean {
    return this.#stored.some((one) => one.index === index && one.term === term);
  }

  async create(metadata: SnapshotMetadata): Promise<SnapshotSink> {
    const { disk, keyRing, randomBytes } = this.#options;
    const dataKey = keyRing.current;
    this.#made++;
    const name = `snapshot-${this.#made}${UNFINISHED}`;
    this.#beingWritten.set(name, dataKey.id);
    const writer = await SnapshotWriter.create(disk, name, metadata, dataKey, randomBytes).catch((error) => {
      this.#beingWritten.delete(name);
      throw error;
    });
    let isOver = false;
    const finish = () => {
      if (isOver) throw new Error(`snapshot ${metadata.index} was already committed or aborted`);
      isOver = true;
    };
    return {
      write: (chunk) => writer.write(chunk),
      commit: async () => {
        finish();
        try {
          await writer.commit(metadata);
          this.#add({ ...idOf(metadata), name: snapshotName(metadata), sizeBytes: writer.bytes, keyId: dataKey.id });
        } finally {
          this.#beingWritten.delete(name);
        }
      },
      abort: async () => {
        if (isOver) return;
        finish();
        this.#beingWritten.delete(name);
        await writer.abort();
      },
    };
  }

  /** Reads the chunks of a snapshot. @throws SnapshotMissingError, LogDamagedError */
  async *read(index: number): AsyncGenerator<Uint8Array, void, undefined> {
    const stored = this.#stored.findLast((one) => one.index === index);
    if (!stored) throw new SnapshotMissingError(`snapshot ${index} not found`);
    const reader = await SnapshotReader.open(this.#options.disk, stored.name, this.#options.keyRing).catch((error) => {
      const isGone = error instanceof DiskError && error.code === "not-found";
      throw isGone ? new SnapshotMissingError(`snapshot ${index} was just removed`) : error;
    });
    try {
      yield* reader.chunks();
    } finally {
      await reader.close();
    }
  }

  /** Removes the snapshots up to this index except for the newest `keep`. At least one is always kept. */
  async removeOld(upToIndex: number, keep: number): Promise<void> {
    const candidates = this.#stored.filter(({ index }) => index <= upToIndex);
    for (const { name } of candidates.slice(0, Math.max(0, candidates.length - Math.max(1, keep)))) {
      await this.#options.disk.remove(name);
      this.#stored = this.#stored.filter((one) => one.name !== name);
    }
  }

  #add(snapshot: StoredSnapshot): void {
    this.#stored = [...this.#stored.filter(({ name }) => name !== snapshot.name), snapshot].sort(
      (a, b) => a.index - b.index,
    );
  }
}

function idOf({ index, term }: SnapshotId): SnapshotId {
  return { index, term };
}
