/** Discrete-event time, which jumps from one event to the next without waiting. */
import { PriorityQueue } from "../../src/async/priority-queue.js";

interface Event {
  readonly at: number;
  readonly order: number;
  action: (() => void) | undefined;
}

/** The number of events after which the simulation yields to the real event loop. */
const EVENTS_PER_TURN = 2000;

/** Limits the events at one instant, to detect endless loops of zero-delay timers. */
const MAX_EVENTS_OF_A_MOMENT = 100_000;

export class VirtualTime {
  #now = 0;
  #order = 0;
  #events = 0;
  readonly #due = new PriorityQueue<Event>(isBefore);
  /** The current instant, and the event count when it began. */
  #moment = { at: 0, events: 0 };

  /** Milliseconds since the simulation began. */
  get now(): number {
    return this.#now;
  }

  /** The number of events that have run. */
  get events(): number {
    return this.#events;
  }

  /** Schedules an action. Actions due at the same instant run in the order of scheduling. @returns a function that cancels it */
  after(delayMs: number, action: () => void): () => void {
    const event: Event = { at: this.#now + Math.max(0, delayMs), order: ++this.#order, action };
    this.#due.push(event);
    return () => {
      event.action = undefined;
    };
  }

  /** Returns a unique, increasing logical timestamp. */
  stamp(): number {
    return ++this.#order;
  }

  /**
   * Runs events, each followed by its microtasks, until the next one is due after `endMs` or `isDone` returns true.
   * @returns whether `isDone` returned true
   */
  async run(endMs: number, isDone: () => boolean): Promise<boolean> {
    for (;;) {
      if (isDone()) return true;
      const event = this.#due.top;
      if (!event || event.at > endMs) {
        this.#now = Math.max(this.#now, endMs);
        return false;
      }
      this.#due.pop();
      if (!event.action) continue;
      this.#now = event.at;
      this.#events++;
      if (this.#now >= this.#moment.at + 1) this.#moment = { at: this.#now, events: this.#events };
      else if (this.#events - this.#moment.events > MAX_EVENTS_OF_A_MOMENT) {
        throw new Error(`time stands still at ${this.#now} ms: ${MAX_EVENTS_OF_A_MOMENT} events in a millisecond`);
      }
      event.action();
      await settled();
      if (this.#events % EVENTS_PER_TURN === 0) await turn();
    }
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/**
 * Waits until the microtask queue is empty: a nextTick callback scheduled from a microtask runs only after all microtasks. The second round covers the work
 * that nextTick callbacks start.
 */
function settled(): Promise<void> {
  return new Promise((resolve) => process.nextTick(() => queueMicrotask(() => process.nextTick(resolve))));
}

function turn(): Promise<void> {
  return new Promise((resolve) => realSetImmediate(resolve));
}

/** Taken before guardRealTime may replace it. */
const realSetImmediate = setImmediate;
