/**
 * Debounces messages to agents. An isolated change is sent at once; a burst is sent when it pauses, or when its first change has waited long enough.
 * Sending is done in time slices, so that other work is not delayed.
 */
import type { SliceScheduler } from "../../store/slice-scheduler.js";

/** The debounce interval: long enough to combine consecutive commits, and short compared with the start of a task. */
const DEBOUNCE_MS = 10;
/** The longest debounce delay, so that a steady stream of changes cannot hold assignments back. */
const MAX_DELAY_MS = 50;
/** A change after this much idle time is sent at once, because it is unlikely to be part of a burst. */
const IDLE_MS = 100;
/** Sending yields to the event loop after this time, so that a flush to many nodes does not delay heartbeats. */
const SLICE_MS = 2;

interface Waiting {
  readonly firstMs: number;
  lastMs: number;
}

/** A debounce records which keys have something to send, and since when. The class is pure. */
export class Debounce<Key> {
  readonly #waiting = new Map<Key, Waiting>();
  #lastNoteMs = Number.NEGATIVE_INFINITY;

  get size(): number {
    return this.#waiting.size;
  }

  note(key: Key, nowMs: number): void {
    const waiting = this.#waiting.get(key);
    const wasIdle = nowMs - this.#lastNoteMs >= IDLE_MS;
    this.#lastNoteMs = nowMs;
    if (waiting) waiting.lastMs = nowMs;
    else this.#waiting.set(key, { firstMs: wasIdle ? nowMs - MAX_DELAY_MS : nowMs, lastMs: nowMs });
  }

  delete(key: Key): void {
    this.#waiting.delete(key);
  }

  /** Returns the keys that are due, in the order in which they began to wait. */
  due(nowMs: number): readonly Key[] {
    const due: Key[] = [];
    for (const [key, { firstMs, lastMs }] of this.#waiting) {
      if (nowMs - lastMs >= DEBOUNCE_MS || nowMs - firstMs >= MAX_DELAY_MS) due.push(key);
    }
    return due;
  }
}

/** Sends the pending messages of each key when its debounce delay has passed. It only paces I/O: no decision depends on it. */
export class DebouncedFlusher<Key> {
  readonly #turns: SliceScheduler;
  readonly #send: (key: Key) => void;
  readonly #debounce = new Debounce<Key>();
  #timer: NodeJS.Timeout | undefined;
  #isInRound = false;
  #stopped = false;

  /**
   * Creates an idle flusher.
   * @param send sends everything that is pending for one key
   */
  constructor(turns: SliceScheduler, send: (key: Key) => void) {
    this.#turns = turns;
    this.#send = send;
  }

  /** Notes that a key has something to send. */
  note(key: Key): void {
    if (this.#stopped) return;
    this.#debounce.note(key, performance.now());
    this.#arm();
  }

  /** Notes that a key has nothing to send any more. */
  delete(key: Key): void {
    this.#debounce.delete(key);
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #arm(): void {
    if (this.#timer || this.#isInRound || this.#stopped || this.#debounce.size === 0) return;
    const isDue = this.#debounce.due(performance.now()).length > 0;
    this.#timer = setTimeout(
      () => {
        this.#timer = undefined;
        void this.#round(this.#debounce.due(performance.now()));
      },
      isDue ? 0 : DEBOUNCE_MS,
    );
  }

  async #round(due: readonly Key[]): Promise<void> {
    this.#isInRound = true;
    for (let i = 0; i < due.length;) {
      await this.#turns.next();
      if (this.#stopped) return;
      const endMs = performance.now() + SLICE_MS;
      do {
        const key = due[i++]!;
        this.#debounce.delete(key);
        this.#send(key);
      } while (i < due.length && performance.now() < endMs);
    }
    this.#isInRound = false;
    this.#arm();
  }
}
