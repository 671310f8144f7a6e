/**
 * Delivers commits to the watchers that are interested in them. The cost of a commit depends on the watchers that it
 * concerns, not on the total number of watchers.
 */

import { getOrAdd } from "../async/get-or-add.js";
import type { Log } from "../log/log.js";
import { stackOf } from "../log/stack-trace.js";
import type { Commit, StoreEvent } from "./change.js";
import { INDEXES, type IndexKeys, type IndexName, type Kind, type ObjectTypes } from "./tables.js";

/** Selects the events of all objects of a kind, of one object, or of those with a key in an index (before or after the change). */
export type Selector =
  | { readonly kind: Kind; readonly id?: string }
  | { readonly [K in Kind]: { readonly kind: K; readonly index: IndexName<K>; readonly key: string } }[Kind];

/** Receives the events of one commit that match its selectors, each once and in the commit's order. It must be quick and must not throw. */
export type Listener = (events: readonly StoreEvent[], version: number) => void;

interface Watcher {
  readonly listener: Listener;
  /** The version up to which the watcher knows the commits. */
  readonly sinceVersion: number;
  active: boolean;
}

interface Delivery extends Commit {
  /** The version that listeners get. */
  readonly toldVersion: number;
}

export class WatchHub {
  /** The watchers by kind, then by "" (all), "id" or the name of an index, then by key. */
  readonly #watchers = new Map<Kind, Map<string, Map<string, Set<Watcher>>>>();
  readonly #log: Log;
  #queue: Delivery[] = [];
  #delivering = false;

  /**
   * Creates a hub without watchers.
   * @param log receives the errors that listeners throw: these are defects, and must not keep the commit from other listeners
   */
  constructor(log: Log) {
    this.#log = log;
  }

  /** Adds a watcher. @returns a function that ends the watch, after which the listener is not called any more */
  watch(selectors: readonly Selector[], sinceVersion: number, listener: Listener): () => void {
    const watcher: Watcher = { listener, sinceVersion, active: true };
    for (const selector of selectors) this.#group(selector).add(watcher);
    return () => {
      watcher.active = false;
      for (const selector of selectors) this.#drop(selector, watcher);
    };
  }

  /** Delivers a commit. The order of commits is kept even when a listener commits something itself. */
  publish(commit: Commit, toldVersion = commit.version): void {
    if (this.#watchers.size === 0 && !this.#delivering) return;
    this.#queue.push({ ...commit, toldVersion });
    if (this.#delivering) return;
    this.#delivering = true;
    // Commits that are published meanwhile are appended to the array, and so are delivered by the same loop.
    for (const delivery of this.#queue) this.#deliver(delivery);
    this.#queue = [];
    this.#delivering = false;
  }

  #deliver({ version, events, toldVersion }: Delivery): void {
    const concerned = new Map<Watcher, StoreEvent[]>();
    for (const event of events) {
      for (const [index, groups] of this.#watchers.get(event.kind) ?? NONE) {
        for (const key of keysOf(event, index)) {
          for (const watcher of groups.get(key) ?? NONE) {
            const own = concerned.get(watcher);
            if (!own) concerned.set(watcher, [event]);
            // A watcher that several of its selectors lead to gets the event once.
            else if (own.at(-1) !== event) own.push(event);
          }
        }
      }
    }
    for (const [watcher, own] of concerned) {
      if (!watcher.active || version <= watcher.sinceVersion) continue;
      try {
        watcher.listener(own, toldVersion);
      } catch (error) {
        this.#log(`a watcher of the store failed: ${stackOf(error)}`, "warning");
      }
    }
  }

  #group(selector: Selector): Set<Watcher> {
    const [index, key] = indexAndKey(selector);
    const indexes = getOrAdd(this.#watchers, selector.kind, () => new Map<string, Map<string, Set<Watcher>>>());
    const groups = getOrAdd(indexes, index, () => new Map<string, Set<Watcher>>());
    return getOrAdd(groups, key, () => new Set<Watcher>());
  }

  #drop(selector: Selector, watcher: Watcher): void {
    const [index, key] = indexAndKey(selector);
    const indexes = this.#watchers.get(selector.kind);
    const groups = indexes?.get(index);
    const group = groups?.get(key);
    group?.delete(watcher);
    if (group?.size === 0) groups?.delete(key);
    if (groups?.size === 0) indexes?.delete(index);
    if (indexes?.size === 0) this.#watchers.delete(selector.kind);
  }
}

/** Whether a selector matches the event. */
export function selects(selector: Selector, event: StoreEvent): boolean {
  if (selector.kind !== event.kind) return false;
  const [index, key] = indexAndKey(selector);
  for (const one of keysOf(event, index)) if (one === key) return true;
  return false;
}

const NONE: readonly never[] = [];
const ALL = "";
const ALL_KEYS = [ALL];
const BY_ID = "id";

function indexAndKey(selector: Selector): readonly [index: string, key: string] {
  if ("index" in selector) return [selector.index, selector.key];
  return selector.id === undefined ? [ALL, ALL] : [BY_ID, selector.id];
}

function keysOf({ kind, object, previous }: StoreEvent, index: string): Iterable<string> {
  if (index === ALL) return ALL_KEYS;
  if (index === BY_ID) return [object.id];
  const keys = (INDEXES[kind] as unknown as Record<string, IndexKeys<ObjectTypes[Kind]>>)[index]!;
  return new Set([...keys(object), ...(previous ? keys(previous) : [])]);
}
