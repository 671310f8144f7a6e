/** The interface of reconcilers, each of which brings the store closer to the desired state in one concern of the manager. */
import type { StoreEvent } from "../../store/change.js";
import type { StoreReader } from "../../store/reader.js";
import type { Selector } from "../../store/watch-hub.js";

/** A controller that brings one aspect of the store closer to the desired state. */
export interface Reconciler {
  readonly name: string;
  /** The changes that the reconciler is notified of. */
  readonly selectors: readonly Selector[];
  /** Reads the whole state once, before the first event. */
  begin(read: StoreReader): void;
  /**
   * Records what is to be reconciled, and returns quickly.
   * @returns whether there is anything to do
   */
  noticed(events: readonly StoreEvent[]): boolean;
  /**
   * Does what is to be done now. What failed because of an error must be retried at the next call.
   * @returns when to call again even if nothing was noticed, in milliseconds since 1970
   */
  reconcile(): Promise<number | undefined>;
}
