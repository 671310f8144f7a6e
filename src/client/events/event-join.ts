/**
 * Joins the two accounts of a change. The watch reports every change under any leader, but knows no authors or reasons; the history knows them, but
 * leaves out routine changes of tasks, and has events that are no change of an object. The class is pure.
 */
import type { ClusterEvent } from "./describe.js";

export type Source = "watch" | "history";

/** How long an event waits for its other account. Both come from one manager, usually in the same millisecond. */
export const HOLD_MS = 200;
/** How many events without their other account are remembered, so that it is not shown as a duplicate when it comes late. */
const MAX_UNMATCHED = 20_000;

interface Entry {
  event: ClusterEvent;
  dueMs: number;
}

export class EventJoin {
  #waiting: Entry[] = [];
  /** The entries that only one source has reported, by that source and their key, the oldest first. */
  readonly #unmatched = new Map<string, Entry>();

  get length(): number {
    return this.#waiting.length;
  }

  /** When the next event is due; undefined when none waits. */
  get dueMs(): number | undefined {
    return this.#waiting[0]?.dueMs;
  }

  add(source: Source, event: ClusterEvent, nowMs: number): void {
    const key = keyOf(event);
    const otherKey = `${source === "watch" ? "history" : "watch"} ${key}`;
    const twin = this.#unmatched.get(otherKey);
    if (twin) {
      this.#unmatched.delete(otherKey);
      const [watched, kept] = source === "watch" ? [event, twin.event] : [twin.event, event];
      twin.event = { ...kept, attributes: { ...watched.attributes, ...kept.attributes } };
      twin.dueMs = nowMs;
      return;
    }
    const entry = { event, dueMs: nowMs + HOLD_MS };
    this.#waiting.push(entry);
    this.#unmatched.set(`${source} ${key}`, entry);
    if (this.#unmatched.size > MAX_UNMATCHED) this.#unmatched.delete(this.#unmatched.keys().next().value!);
  }

  /** Removes the events that are due, in the order of their arrival. */
  take(nowMs: number): readonly ClusterEvent[] {
    const first = this.#waiting.findIndex(({ dueMs }) => dueMs > nowMs);
    return this.#waiting.splice(0, first < 0 ? this.#waiting.length : first).map(({ event }) => event);
  }
}

/** Only updates happen to an object more than once, and only they have the same time in both accounts. */
function keyOf({ type, id, action, timeMs }: ClusterEvent): string {
  return `${type} ${id} ${action} ${action === "update" ? Math.floor(timeMs) : ""}`;
}
