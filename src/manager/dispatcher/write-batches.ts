/** Write batches gather the changes of many callers into one write at a time: while one batch is written, the next one gathers. */
import { resourceExhausted } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import type { Transaction } from "../../store/transaction.js";

export interface BatchSettings {
  /** The time for which the first item of a batch waits for others. */
  readonly gatherMs: number;
  /** A batch of this size does not wait. */
  readonly enough: number;
  /** At most this many items may wait. */
  readonly most: number;
}

interface Batch<Item> {
  readonly items: Item[];
  readonly written: Promise<void>;
  /** Begins the write now, unless another batch is being written. */
  readonly begin: () => void;
}

export class WriteBatches<Item> {
  readonly #store: Store;
  readonly #settings: BatchSettings;
  readonly #write: (tx: Transaction, item: Item) => void;
  #gathering: Batch<Item> | undefined;
  #writing: Promise<void> = Promise.resolve();

  /**
   * Creates a batcher that applies `write` to each item in a transaction.
   * @param write may run several times for one item
   */
  constructor(store: Store, settings: BatchSettings, write: (tx: Transaction, item: Item) => void) {
    this.#store = store;
    this.#settings = settings;
    this.#write = write;
  }

  /**
   * Resolves when the items are in the store.
   * @throws StatusError (RESOURCE_EXHAUSTED) at once and not by the promise, when too much waits already
   */
  add(items: readonly Item[]): Promise<void> {
    const { most, enough } = this.#settings;
    this.#gathering ??= this.#newBatch();
    const batch = this.#gathering;
    if (batch.items.length > 0 && batch.items.length + items.length > most) {
      throw resourceExhausted(`${batch.items.length} changes are already waiting to be written: try again in a moment`);
    }
    for (const item of items) batch.items.push(item);
    if (batch.items.length >= enough) batch.begin();
    return batch.written;
  }

  #newBatch(): Batch<Item> {
    const items: Item[] = [];
    let begin = () => {};
    const isTime = new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, this.#settings.gatherMs);
      begin = () => {
        clearTimeout(timer);
        resolve();
      };
    });
    const written = Promise.all([isTime, this.#writing])
      .then(() => this.#store.turns.next())
      .then(() => {
        this.#gathering = undefined;
        return this.#store.batch(items, this.#write);
      });
    // A failure concerns the callers that wait for this batch, not the next batch.
    this.#writing = written.then(
      () => undefined,
      () => undefined,
    );
    return { items, written, begin };
  }
}
