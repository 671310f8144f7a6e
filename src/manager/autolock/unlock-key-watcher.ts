/**
 * The unlock key watcher keeps the file with the log's keys sealed as the cluster demands: with an unlock key, or without one. It runs on every
 * manager.
 */

import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Log } from "../../log/log.js";
import type { Store } from "../../store/store.js";
import { unlockKeyOf } from "./cluster-key.js";

/** The key file that holds the data encryption keys of the Raft log. */
export interface SealedKeys {
  /** True when the file needs the unlock key; otherwise anybody who can read it can use it. */
  readonly isLocked: boolean;
  /** The cluster's version number of the unlock key. */
  readonly version: number;
  /** Compares the unlock key itself, since Docker's leader changes it without changing its version. */
  isSealedWith?(kek: Uint8Array): boolean;
  /** Seals the file again, and seals the log with a new data key from now on, so that nobody who knew the old unlock key can read later entries. */
  reseal(kek: Uint8Array | undefined, version: number): Promise<void>;
}

/** The delay after a failed write of the key file. Disk errors seldom clear at once, and each attempt logs a warning. */
const RETRY_MS = 5000;
/** The delay after a failed read barrier. It is short so that the keys are checked soon after a leader is elected. */
const CATCH_UP_PAUSE_MS = 500;

export class UnlockKeyWatcher {
  readonly #store: Store;
  readonly #keys: SealedKeys;
  readonly #log: Log;
  #endWatch: () => void = () => {};
  #work: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;

  /**
   * Starts watching the cluster's unlock key.
   * @param caughtUp resolves when the store contains everything that was committed before, because a log that is replayed contains keys that are no
   * longer valid; it rejects when that cannot be known now
   */
  constructor(store: Store, keys: SealedKeys, caughtUp: () => Promise<void>, log: Log) {
    this.#store = store;
    this.#keys = keys;
    this.#log = log;
    this.#begin(caughtUp);
  }

  /** Resolves when no write is in progress any more. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#endWatch();
    clearTimeout(this.#timer);
    await this.#work;
  }

  #begin(caughtUp: () => Promise<void>): void {
    caughtUp().then(
      () => {
        if (this.#stopped) return;
        this.#endWatch = this.#store.watch([{ kind: "cluster" }], () => this.#check());
        this.#check();
      },
      () => {
        if (!this.#stopped) this.#timer = setTimeout(() => this.#begin(caughtUp), CATCH_UP_PAUSE_MS);
      },
    );
  }

  /** Starts one change at a time; the last requested key wins. */
  #check(): void {
    if (this.#stopped || this.#work || !this.#isDue()) return;
    this.#work = this.#reseal().finally(() => {
      this.#work = undefined;
    });
  }

  async #reseal(): Promise<void> {
    while (!this.#stopped && this.#isDue()) {
      const wanted = unlockKeyOf(this.#cluster());
      try {
        await this.#keys.reseal(wanted?.key, wanted?.lamportTime ?? this.#keys.version);
        this.#log(
          wanted
            ? "autolock is on: this manager needs the current unlock key after a restart"
            : "autolock is off: this manager needs no unlock key after a restart",
        );
      } catch (error) {
        this.#log(
          `cannot re-encrypt the Raft log keys: ${(error as Error).message}; the change of autolock or of the unlock key is not yet in effect on this manager, so keep the previous unlock key, if any; retrying in ${RETRY_MS} ms`,
          "warning",
        );
        this.#timer = setTimeout(() => this.#check(), RETRY_MS);
        return;
      }
    }
  }

  /** Returns whether the keys must be sealed again; without a cluster object that is unknown, and nothing is done. */
  #isDue(): boolean {
    const cluster = this.#cluster();
    if (!cluster) return false;
    const wanted = unlockKeyOf(cluster);
    const { isLocked, version } = this.#keys;
    if (!wanted) return isLocked;
    return !isLocked || wanted.lamportTime !== version || this.#keys.isSealedWith?.(wanted.key) === false;
  }

  #cluster(): Cluster | undefined {
    return this.#store.view((read) => read.all("cluster"))[0];
  }
}
