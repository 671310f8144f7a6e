/** Decides when the next snapshot is due, and which part of the log is kept after it. */
import type { Entry, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { FollowerStatus } from "../core/machine.js";
import type { MemberId } from "../core/member-id.js";
import { EntrySizes, keepFrom } from "./retention.js";
import type { RaftSettings } from "./settings.js";

/** The ticks until a failed snapshot is retried, 10 s by default. Causes such as a full disk last, and each attempt may write the whole state. */
const RETRY_TICKS = 100;
/**
 * The most bytes that are written to a snapshot for each byte that was written to the log since the last one, so that a large state that
 * changes fast is not written over and over.
 */
const SNAPSHOT_BYTES_PER_LOG_BYTE = 2;

export class SnapshotSchedule {
  readonly #settings: RaftSettings;
  readonly #sizes: EntrySizes;
  #newest: SnapshotMetadata;
  #newestBytes: number;
  #bytesSince = 0;
  #backoffTicks = 0;

  /**
   * Starts the schedule from the stored snapshot and log.
   * @param newestBytes the size of the newest snapshot
   * @param entries all entries of the log; those up to the snapshot are kept for slow followers
   */
  constructor(settings: RaftSettings, newest: SnapshotMetadata, newestBytes: number, entries: readonly Entry[]) {
    this.#settings = settings;
    this.#newestBytes = newestBytes;
    this.#sizes = new EntrySizes(settings);
    this.#newest = newest;
    const old = entries.filter(({ Index }) => Index <= newest.index);
    this.#sizes.restart((old[0]?.Index ?? newest.index + 1) - 1);
    for (const { Index, Data } of old) this.#sizes.add(Index, Data.length);
  }

  /** The newest snapshot's metadata; the index is 0 when there is none. */
  get newest(): SnapshotMetadata {
    return this.#newest;
  }

  applied(index: number, bytes: number): void {
    this.#bytesSince += bytes;
    this.#sizes.add(index, bytes);
  }

  /** Records that a leader's snapshot has replaced the log. */
  replaced(newest: SnapshotMetadata, newestBytes: number): void {
    this.#newest = newest;
    this.#newestBytes = newestBytes;
    this.#bytesSince = 0;
    this.#sizes.restart(newest.index);
  }

  /** Records a new snapshot. @param bytesBefore the bytes of entries that were applied since the previous snapshot when the state was captured */
  made(newest: SnapshotMetadata, newestBytes: number, bytesBefore: number): void {
    this.#newest = newest;
    this.#newestBytes = newestBytes;
    this.#bytesSince -= bytesBefore;
  }

  get bytesSince(): number {
    return this.#bytesSince;
  }

  failed(): void {
    this.#backoffTicks = RETRY_TICKS;
  }

  tick(): void {
    this.#backoffTicks--;
  }

  isDue(applied: number): boolean {
    if (this.#backoffTicks > 0) return false;
    const { snapshotEntries, snapshotBytes } = this.#settings;
    if (this.#bytesSince >= snapshotBytes) return true;
    const hasEnoughEntries = applied - this.#newest.index >= snapshotEntries;
    return hasEnoughEntries && this.#bytesSince * SNAPSHOT_BYTES_PER_LOG_BYTE >= this.#newestBytes;
  }

  keepFrom(snapshotIndex: number, self: MemberId, followers: readonly FollowerStatus[]): number {
    const lowest = this.#sizes.lowestWithin(this.#settings.keepBytes);
    return keepFrom(snapshotIndex, self, followers, this.#settings, lowest);
  }
}
