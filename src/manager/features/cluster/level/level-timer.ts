/** Raises the cluster's level once nothing has kept it from rising for a day. */

import { OWN_LEVEL } from "../../../../model/nodes/levels.js";
import type { Store } from "../../../../store/store.js";
import type { Transaction } from "../../../../store/transaction.js";
import type { Selector } from "../../../../store/watch-hub.js";
import { levelOf, mayRise, readLevelRecord, writeLevelRecord, writeOwnLevel } from "../../../cluster-level.js";
import type { Reconciler } from "../../../loop/control-loop.js";

/** For this long after an upgrade, a cluster without deployments can still be downgraded. */
export const RISE_AFTER_MS = 24 * 3_600_000;

export class LevelTimer implements Reconciler {
  readonly name = "the cluster's level";
  readonly selectors: readonly Selector[] = [{ kind: "node" }];
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /**
   * Runs before the term accepts sessions, so the nodes still show what they ran under the last leader. If that leader
   * had been downgraded, the day begins again.
   */
  async adopt(): Promise<void> {
    if (this.#isBelow()) await this.#store.update((tx) => noteSince(tx, this.#store.clock.now()));
  }

  begin(): void {}

  noticed(): boolean {
    return this.#isBelow();
  }

  async reconcile(): Promise<number | undefined> {
    if (!this.#isBelow()) return undefined;
    return this.#store.update((tx) => {
      const nowMs = this.#store.clock.now();
      const sinceMs = noteSince(tx, nowMs);
      if (sinceMs === undefined) return undefined;
      if (nowMs < sinceMs + RISE_AFTER_MS) return sinceMs + RISE_AFTER_MS;
      writeOwnLevel(tx);
      return undefined;
    });
  }

  #isBelow(): boolean {
    return this.#store.view(levelOf) < OWN_LEVEL;
  }
}

/** Stores since when the level may rise, so that another leader goes on with the same day. @returns that time */
function noteSince(tx: Transaction, nowMs: number): number | undefined {
  const record = readLevelRecord(tx);
  const mayRiseSinceMs = mayRise(tx) ? (record.mayRiseSinceMs ?? nowMs) : undefined;
  if (mayRiseSinceMs !== record.mayRiseSinceMs) writeLevelRecord(tx, { ...record, mayRiseSinceMs });
  return mayRiseSinceMs;
}
