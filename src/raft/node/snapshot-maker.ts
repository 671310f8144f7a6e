/** Makes snapshots of the state, one at a time. Each is written part by part, while other work continues. */
import type { SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { LogStorage, SnapshotSink } from "../storage/log-storage.js";
import type { RaftClock } from "./clock.js";
import { stopped } from "./errors.js";
import { TimeSlicer } from "./stored-snapshot.js";

/** The state at one point in time, which is captured but not encoded yet. */
export interface CapturedState {
  readonly metadata: SnapshotMetadata;
  readonly parts: Iterable<Uint8Array>;
}

export interface SnapshotResult {
  readonly index: number;
  readonly bytes: number;
  readonly tookMs: number;
}

export class SnapshotMaker {
  readonly #storage: LogStorage;
  readonly #clock: RaftClock;
  readonly #sliceMs: number;
  #current: Promise<SnapshotResult> | undefined;
  #ended = false;
  /** Whether a leader's snapshot has replaced the state that is being written. */
  #superseded = false;

  constructor(storage: LogStorage, clock: RaftClock, sliceMs: number) {
    this.#storage = storage;
    this.#clock = clock;
    this.#sliceMs = sliceMs;
  }

  get isBusy(): boolean {
    return this.#current !== undefined;
  }

  /**
   * Makes a snapshot.
   * @param compact discards what is not needed any more, once the snapshot is durable
   * @returns a promise that resolves when both are done; it is that of the current snapshot if one is being made already
   */
  make(capture: () => CapturedState, compact: (metadata: SnapshotMetadata) => Promise<void>): Promise<SnapshotResult> {
    if (this.#ended) return Promise.reject(stopped());
    this.#current ??= this.#make(capture(), compact).finally(() => {
      this.#current = undefined;
    });
    return this.#current;
  }

  supersede(): void {
    this.#superseded = true;
  }

  /** Stops the current snapshot and removes what it has written. Resolves when nothing is written any more. */
  async end(): Promise<void> {
    this.#ended = true;
    await this.#current?.catch(() => undefined);
  }

  async #make(
    { metadata, parts }: CapturedState,
    compact: (metadata: SnapshotMetadata) => Promise<void>,
  ): Promise<SnapshotResult> {
    const startedAt = this.#clock.now();
    this.#superseded = false;
    const sink = await this.#storage.createSnapshot(metadata);
    const bytes = await this.#write(sink, parts);
    await sink.commit();
    await compact(metadata);
    return { index: metadata.index, bytes, tookMs: this.#clock.now() - startedAt };
  }

  async #write(sink: SnapshotSink, parts: Iterable<Uint8Array>): Promise<number> {
    const timeSlice = new TimeSlicer(this.#clock, this.#sliceMs);
    let bytes = 0;
    try {
      for (const part of parts) {
        bytes += part.length;
        await sink.write(part);
        if (this.#ended) throw stopped();
        if (this.#superseded)
          throw new Error(
            "this manager's Raft snapshot was cancelled, because the leader has sent a newer snapshot; no action is needed",
          );
        await timeSlice.rest();
      }
      return bytes;
    } catch (error) {
      await sink.abort();
      throw error;
    }
  }
}
