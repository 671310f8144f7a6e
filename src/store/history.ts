/** Keeps the latest commits, so that a watcher that was disconnected can receive what it has missed. */
import type { Commit } from "./change.js";
import { HistoryError } from "./errors.js";

/**
 * The most events that are kept. Each retains old versions of objects, so this trades memory against how far a watcher may lag before it must list
 * again.
 */
const MAX_EVENTS = 10_000;
/**
 * The most bytes that the commits may have, counted as the size of their log entries. This bounds memory when objects are large, and still holds
 * five entries of the largest size.
 */
const MAX_BYTES = 8 * 1024 * 1024;
/**
 * Beyond the newest MIN_EVENTS, a commit is kept for as long as Kubernetes keeps one. The limits above are for bursts: without this one, every
 * manager would reach them in time, and stay there.
 */
const MAX_AGE_MS = 300_000;
const MIN_EVENTS = 1000;
/** The array is truncated when this number of its commits, and at least half of them, have been discarded. This amortizes the cost of copying it. */
const MIN_TRUNCATION = 1024;

interface KeptCommit {
  readonly commit: Commit;
  readonly bytes: number;
  readonly timeMs: number;
}

export class History {
  /** The commits by version. Those before #head are discarded. */
  #commits: (KeptCommit | undefined)[] = [];
  #head = 0;
  #events = 0;
  #bytes = 0;
  #floor = 0;

  /** The version after which all commits are known. */
  get floor(): number {
    return this.#floor;
  }

  /**
   * Appends a commit, and discards the oldest ones beyond the limits.
   * @param bytes the size of the commit's log entry
   * @param timeMs the cluster's time at the commit
   */
  add(commit: Commit, bytes: number, timeMs = 0): void {
    this.#commits.push({ commit, bytes, timeMs });
    this.#events += commit.events.length;
    this.#bytes += bytes;
    while (this.#events > MAX_EVENTS || this.#bytes > MAX_BYTES || this.#hasExpired(timeMs)) this.#forgetOldest();
    if (this.#head >= MIN_TRUNCATION && this.#head * 2 >= this.#commits.length) {
      this.#commits = this.#commits.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Discards all commits, because the state was replaced and the changes that led to it are unknown. */
  reset(version: number): void {
    this.#commits = [];
    this.#head = 0;
    this.#events = 0;
    this.#bytes = 0;
    this.#floor = version;
  }

  /**
   * Looks up the commits that a watcher has missed.
   * @param version the version up to which the caller knows the commits
   * @param current the version of the store
   * @returns all later commits, oldest first
   * @throws HistoryError
   */
  after(version: number, current: number): readonly Commit[] {
    if (version > current) {
      throw new HistoryError(
        "unknown-version",
        `cluster state version ${version} is unknown: the latest is ${current}; list the objects again, and watch from the version of that list`,
      );
    }
    if (version < this.#floor) {
      throw new HistoryError(
        "compacted",
        `the changes since version ${version} are no longer stored; the history starts at version ${this.#floor}; list the objects again`,
      );
    }
    let low = this.#head;
    let high = this.#commits.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#commits[middle]!.commit.version > version) high = middle;
      else low = middle + 1;
    }
    return this.#commits.slice(low).map((kept) => kept!.commit);
  }

  #hasExpired(nowMs: number): boolean {
    return this.#events > MIN_EVENTS && nowMs - this.#commits[this.#head]!.timeMs > MAX_AGE_MS;
  }

  #forgetOldest(): void {
    const { commit, bytes } = this.#commits[this.#head]!;
    this.#commits[this.#head] = undefined;
    this.#floor = commit.version;
    this.#events -= commit.events.length;
    this.#bytes -= bytes;
    this.#head++;
  }
}
