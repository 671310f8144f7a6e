/** The record that the cluster's state was restored from a backup, which the first leader writes before it does anything else. */
import type { Store } from "../store/store.js";
import type { StoreReader } from "../store/tables.js";
import type { Transaction } from "../store/transaction.js";
import { addExtension, jsonCodec, Records } from "./resource-records.js";

export interface StateRestore {
  /** Random. It tells this copy of the cluster from the original, and from other copies. */
  readonly id: string;
  /** When `tswarmd restore` ran, by its host's clock. */
  readonly timeMs: number;
  /** Whether the copy runs beside the original, and must not act in its place. */
  readonly isRehearsal: boolean;
  /** The manager that made the backup, whose place the host takes. A backup of 0.4.0 or earlier does not name it. */
  readonly nodeId?: string;
}

/** A restore that the store may not know of yet. */
export interface PendingRestore {
  /** Undefined once it is forgotten. */
  readonly restore: StateRestore | undefined;
  /** The id of this node, if it was started with `--force-new-cluster`. Undefined once that is forgotten. */
  readonly forcedNodeId?: string | undefined;
  forget(): Promise<void>;
}

export interface RestoreHook {
  /** Changes what must not go on as it was in the backup. It runs once for each restore, while {@link lastRestore} still returns the one before. */
  afterRestore?(tx: Transaction, restore: StateRestore): void;
  /** Runs once after `--force-new-cluster` on a manager that was not restored. Its log may lack the last changes. */
  afterForcedStart?(tx: Transaction, nodeId: string): void;
}

const KEY = "last";
const RESTORES = new Records("tswarm.state-restore", "tswarm.StateRestore", jsonCodec<StateRestore>(), () => KEY);

export function lastRestore(read: StoreReader): StateRestore | undefined {
  return RESTORES.get(read, KEY);
}

export function isRehearsal(read: StoreReader): boolean {
  return lastRestore(read)?.isRehearsal ?? false;
}

/** Returns the id of the cluster, if it is a rehearsal. */
export function rehearsalId(read: StoreReader): string | undefined {
  return isRehearsal(read) ? read.all("cluster")[0]?.id : undefined;
}

export async function recordRestore(
  store: Store,
  pending: PendingRestore | undefined,
  hooks: readonly RestoreHook[],
): Promise<void> {
  const { restore, forcedNodeId } = pending ?? {};
  if (!pending || (!restore && !forcedNodeId)) return;
  await store.update((tx) => {
    if (!restore) {
      for (const hook of hooks) hook.afterForcedStart?.(tx, forcedNodeId!);
      return;
    }
    if (lastRestore(tx)?.id === restore.id) return;
    // A rehearsal has production's secrets, so its own backup is restored as a rehearsal too.
    const recorded = { ...restore, isRehearsal: restore.isRehearsal || isRehearsal(tx) };
    for (const hook of hooks) hook.afterRestore?.(tx, recorded);
    addExtension(tx, RESTORES.kind);
    RESTORES.put(tx, recorded);
  });
  await pending.forget();
}
