/** The committed and applied state: the objects, their version, their watchers and the recent changes. */

import { timestampMs } from "../api/time.js";
import type { Log } from "../log/log.js";
import type { Change, StoreEvent } from "./change.js";
import { describeEvent } from "./describe-event.js";
import { History } from "./history.js";
import { Table } from "./table.js";
import { type IndexName, KINDS, type Kind, LAZY_INDEXES, type ObjectTypes, type StoreReader } from "./tables.js";
import { WatchHub } from "./watch-hub.js";

/**
 * The number of events of a restored snapshot that are delivered at once. Watchers run synchronously, so this trades the duration of a restore
 * against event loop latency.
 */
const MAX_EVENTS_PER_BATCH = 500;

/** The tables of objects, one for each kind. */
export class Tables {
  readonly #byKind: { readonly [K in Kind]: Table<K> } = Object.fromEntries(
    KINDS.map((kind) => [kind, new Table(kind, LAZY_INDEXES[kind] ?? [])]),
  ) as never;

  of<K extends Kind>(kind: K): Table<K> {
    return this.#byKind[kind];
  }
}

/** The objects that were restored from a snapshot. */
export interface RestoredObjects {
  readonly tables: Tables;
  /** The events that lead from the current state to the restored one. */
  readonly events: readonly StoreEvent[];
  /** The latest timestamp of all objects. */
  readonly lastTimeMs: number;
}

export class CommittedState implements StoreReader {
  readonly hub: WatchHub;
  readonly history = new History();
  readonly #log: Log;
  #tables = new Tables();
  #version = 0;
  #lastTimeMs = 0;

  /** Creates an empty state at version 0. @param log receives the errors that listeners throw, and each change as a debug line */
  constructor(log: Log) {
    this.#log = log;
    this.hub = new WatchHub(log);
  }

  /** The index of the last applied entry. */
  get version(): number {
    return this.#version;
  }

  /** The latest timestamp of all objects, in milliseconds since 1970. */
  get lastTimeMs(): number {
    return this.#lastTimeMs;
  }

  get<K extends Kind>(kind: K, id: string): ObjectTypes[K] | undefined {
    return this.#tables.of(kind).get(id);
  }

  all<K extends Kind>(kind: K): readonly ObjectTypes[K][] {
    return this.#tables.of(kind).all();
  }

  find<K extends Kind>(kind: K, index: IndexName<K>, key: string): readonly ObjectTypes[K][] {
    return this.#tables.of(kind).find(index, key);
  }

  /**
   * Applies an entry of the log without checking the previous objects, because its proposer has checked them.
   * @param bytes the size of the entry
   */
  apply(version: number, changes: readonly Change[], bytes: number): void {
    this.#version = version;
    const events: StoreEvent[] = [];
    for (const change of changes) {
      const event = this.#applyChange(change);
      if (!event) continue;
      events.push(event);
      this.#log.debug?.(`store version ${version}: ${describeEvent(event)}`);
    }
    if (events.length === 0) return;
    const commit = { version, events };
    this.history.add(commit, bytes, this.#lastTimeMs);
    this.hub.publish(commit);
  }

  /**
   * Replaces this state by a restored one at once, then tells the watchers about the differences in
   * batches, between which other work gets its turn.
   */
  async replace(version: number, { tables, events, lastTimeMs }: RestoredObjects): Promise<void> {
    const before = this.#version;
    this.#tables = tables;
    this.#version = version;
    this.#lastTimeMs = Math.max(this.#lastTimeMs, lastTimeMs);
    this.history.reset(version);
    for (let start = 0; start < events.length; start += MAX_EVENTS_PER_BATCH) {
      if (start > 0) await new Promise((resolve) => setImmediate(resolve));
      const isLast = start + MAX_EVENTS_PER_BATCH >= events.length;
      const part = events.slice(start, start + MAX_EVENTS_PER_BATCH);
      // A watcher that has received only some of the events has not reached the new version yet.
      this.hub.publish({ version, events: part }, isLast ? version : before);
    }
  }

  #applyChange<K extends Kind>({ kind, action, object }: Change & { readonly kind: K }): StoreEvent | undefined {
    const table = this.#tables.of<K>(kind as K);
    if (action === "remove") {
      const previous = table.remove(object.id);
      return previous && ({ kind, action, object: previous, previous } as StoreEvent);
    }
    const previous = table.get(object.id);
    table.put(object as ObjectTypes[K]);
    this.#lastTimeMs = Math.max(this.#lastTimeMs, timestampMs(object.meta?.updatedAt));
    return { kind, action: previous ? "update" : "create", object, previous } as StoreEvent;
  }
}
