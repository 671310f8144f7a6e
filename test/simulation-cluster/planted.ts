/** Hooks for planting bugs in the cluster's components, to show that the simulation detects them. */
import type { AssignmentsMessage } from "../../src/api/generated/docker/swarmkit/v1/dispatcher.js";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { RowUpdate } from "../../src/api/generated/tswarm/v1/link.js";
import type { TransferStepRequest } from "../../src/api/generated/tswarm/v1/volume_transfer.js";
import type { Store } from "../../src/store/store.js";
import type { Kind, ObjectTypes } from "../../src/store/tables.js";
import type { Transaction } from "../../src/store/transaction.js";
import { instead } from "../simulation/instead.js";

export interface PlantedInCluster {
  /** Alters an object that a manager writes. Returning undefined drops the write. */
  readonly write?: (kind: Kind, object: ObjectTypes[Kind], tx: Transaction) => ObjectTypes[Kind] | undefined;
  /** Returns true to suppress the removal of an object. */
  readonly keep?: (kind: Kind, id: string) => boolean;
  /** Alters the assignment messages that nodes receive. */
  readonly assignments?: (message: AssignmentsMessage) => AssignmentsMessage;
  /** Alters the rows that a node writes to its kernel. */
  readonly rows?: (update: RowUpdate) => RowUpdate;
  /** Alters the task that a host starts. */
  readonly run?: (task: Task) => Task;
  /** Alters the step of a move that a node takes. */
  readonly step?: (request: TransferStepRequest) => TransferStepRequest;
}

export const SOUND_CLUSTER: PlantedInCluster = {};

/** Wraps a store so that the planted bugs affect the writes of the manager's components. */
export function plantedStore(store: Store, flaws: PlantedInCluster): Store {
  if (!flaws.write && !flaws.keep) return store;
  const { write = (_kind, object) => object, keep = () => false } = flaws;
  const flawed = (tx: Transaction): Transaction =>
    instead(tx, {
      create: ((kind: Kind, object: ObjectTypes[Kind]) => {
        const written = write(kind, object, tx);
        if (written) tx.create(kind, written as never);
      }) as never,
      remove: ((kind: Kind, id: string) => {
        if (!keep(kind, id)) tx.remove(kind, id);
      }) as never,
      update: ((kind: Kind, object: ObjectTypes[Kind]) => {
        const written = write(kind, object, tx);
        if (written) tx.update(kind, written as never);
      }) as never,
    });
  return instead(store, {
    update: ((change: (tx: Transaction) => unknown) => store.update((tx) => change(flawed(tx)))) as never,
    batch: ((items: readonly unknown[], change: (tx: Transaction, item: unknown) => void) =>
      store.batch(items, (tx, item) => change(flawed(tx), item))) as never,
  });
}
