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
/** The array is truncated when this number of its commits, and at least half of them, have been discarded. This amortizes the cost of copying it. */
const MIN_TRUNCATION = 1024;

export class History {
  /** The commits by version. Those before #head are discarded. */
  #commits: (Commit | undefined)[] = [];
  #sizes: number[] = [];
  #head = 0;
  #events = 0;
  #bytes = 0;
  #floor = 0;

  /** The version after which all commits are known. */
  get floor(): number {
    return this.#floor;
  }

  /** Appends a commit, and discards the oldest ones beyond the limits. @param bytes the size of the commit's log entry */
  add(commit: Commit, bytes: number): void {
    this.#commits.push(commit);
    this.#sizes.push(bytes);
    this.#events += commit.events.length;
    this.#bytes += bytes;
    while (this.#events > MAX_EVENTS || this.#bytes > MAX_BYTES) this.#forgetOldest();
    if (this.#head >= MIN_TRUNCATION && this.#head * 2 >= this.#commits.length) {
      this.#commits = this.#commits.slice(this.#head);
      this.#sizes = this.#sizes.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Discards all commits, because the state was replaced and the changes that led to it are unknown. */
  reset(version: number): void {
    this.#commits = [];
    this.#sizes = [];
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
      throw new HistoryError("unknown-version", `version ${version} is unknown: the latest is ${current}`);
    }
    if (version < this.#floor) {
      throw new HistoryError(
        "compacted",
        `changes after version ${version} are compacted: history starts at version ${this.#floor}; list the objects again`,
      );
    }
    let low = this.#head;
    let high = this.#commits.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#commits[middle]!.version > version) high = middle;
      else low = middle + 1;
    }
    return this.#commits.slice(low) as Commit[];
  }

  #forgetOldest(): void {
    const oldest = this.#commits[this.#head]!;
    this.#commits[this.#head] = undefined;
    this.#floor = oldest.version;
    this.#events -= oldest.events.length;
    this.#bytes -= this.#sizes[this.#head]!;
    this.#head++;
  }
}
