/** Yields the cluster's events: the kept ones from the history, and the new ones from the history and the watch together. */

import { setTimeout as pause } from "node:timers/promises";
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import type { HistoryEventsRequest } from "../../api/generated/tswarm/v1/history.js";
import { timestampMs } from "../../api/time.js";
import { setTimer } from "../../async/timeout.js";
import type { Connection } from "../connection.js";
import { ClientError } from "../failure.js";
import { clusterEventOf } from "../history/describe.js";
import { readEventBatches, readEvents } from "../history/events.js";
import { type ClusterEvent, describeEvent } from "./describe.js";
import { EventJoin, type Source } from "./event-join.js";
import { watchChanges } from "./watch.js";

export interface EventSpan {
  /** With neither time, only new events are yielded. With `until` alone, all that are kept, as in Docker. */
  readonly since?: Timestamp | undefined;
  readonly until?: Timestamp | undefined;
}

export interface FollowOptions extends EventSpan {
  readonly now: () => number;
  readonly signal?: AbortSignal | undefined;
  /** Called with the time at which the history begins, if that is after `since`. */
  readonly onTruncated?: (keptSince: Timestamp) => void;
}

/** The number of waiting events at which reading pauses; the manager then keeps the place in each stream. */
const MAX_WAITING = 10_000;
/** The delay before the history is asked for again after a failure. */
const HISTORY_RETRY_MS = 10_000;
/** Shorter than the longest time that a timer of Node can wait. */
const MAX_SLEEP_MS = 3_600_000;

/** @throws ClientError when no manager answers */
export async function* followEvents(connection: Connection, options: FollowOptions): AsyncGenerator<ClusterEvent> {
  const { since, until, now, signal, onTruncated } = options;
  if (!since && !until) return yield* new LiveEvents(connection, options, undefined).read();
  const isPast = until !== undefined && timestampMs(until) <= now();
  let afterSequence = 0;
  let isFirst = true;
  for await (const { events, keptSince } of readEventBatches(connection, { since, until }, signal)) {
    if (isFirst && keptSince && timestampMs(keptSince) > timestampMs(since)) onTruncated?.(keptSince);
    isFirst = false;
    afterSequence = events.at(-1)?.sequence ?? afterSequence;
    yield* events.map(clusterEventOf);
  }
  if (!isPast) yield* new LiveEvents(connection, options, afterSequence).read();
}

async function lastSequence(connection: Connection, signal: AbortSignal): Promise<number> {
  for await (const { sequence } of readEvents(connection, { last: 1 }, signal)) return sequence;
  return 0;
}

class LiveEvents {
  readonly #connection: Connection;
  readonly #options: FollowOptions;
  readonly #join = new EventJoin();
  readonly #stop = new AbortController();
  /** The last event of the history that was received or skipped; undefined until the history's end is known. */
  #sequence: number | undefined;
  #failure: unknown;
  #wake = () => {};
  readonly #waitingForRoom: (() => void)[] = [];

  constructor(connection: Connection, options: FollowOptions, afterSequence: number | undefined) {
    this.#connection = connection;
    this.#options = options;
    this.#sequence = afterSequence;
  }

  async *read(): AsyncGenerator<ClusterEvent> {
    const { until, now, signal } = this.#options;
    const endMs = until ? timestampMs(until) : Number.POSITIVE_INFINITY;
    const wake = () => this.#wake();
    signal?.addEventListener("abort", wake);
    for (const reading of [this.#readWatch(), this.#readHistory()]) {
      reading.catch((error: unknown) => {
        this.#failure ??= error;
        wake();
      });
    }
    try {
      while (!signal?.aborted && this.#failure === undefined && now() < endMs) {
        const due = this.#join.take(now());
        this.#makeRoom();
        if (due.length > 0) yield* due;
        else await this.#sleep(Math.min(this.#join.dueMs ?? endMs, endMs) - now());
      }
    } finally {
      signal?.removeEventListener("abort", wake);
      this.#stop.abort();
      this.#makeRoom();
    }
    if (signal?.aborted) return;
    // Events from just before the end may still have been on their way.
    if (this.#failure === undefined) {
      for await (const event of readEvents(this.#connection, this.#rest(), signal))
        this.#add("history", clusterEventOf(event));
    }
    yield* this.#join.take(Number.POSITIVE_INFINITY);
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #readWatch(): Promise<void> {
    const { now } = this.#options;
    const { signal } = this.#stop;
    for await (const change of watchChanges(this.#connection, now, signal)) {
      if (signal.aborted) return;
      const event = describeEvent(change, now());
      if (event) this.#add("watch", event);
      await this.#untilRoom();
    }
  }

  /** The watch decides when the manager counts as gone, so this retries for as long as the watch lasts. */
  async #readHistory(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        this.#sequence ??= await lastSequence(this.#connection, signal);
        for await (const event of readEvents(this.#connection, { ...this.#rest(), follow: true }, signal)) {
          if (signal.aborted) return;
          this.#sequence = event.sequence;
          this.#add("history", clusterEventOf(event));
          await this.#untilRoom();
        }
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
      }
      await pause(HISTORY_RETRY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  #rest(): Partial<HistoryEventsRequest> {
    const { since, until } = this.#options;
    return { since, until, afterSequence: this.#sequence ?? 0 };
  }

  #add(source: Source, event: ClusterEvent): void {
    const { since, until, now } = this.#options;
    if (event.timeMs < timestampMs(since) || (until && event.timeMs > timestampMs(until))) return;
    this.#join.add(source, event, now());
    this.#wake();
  }

  async #untilRoom(): Promise<void> {
    if (this.#join.length >= MAX_WAITING) await new Promise<void>((resume) => this.#waitingForRoom.push(resume));
  }

  #makeRoom(): void {
    for (const resume of this.#waitingForRoom.splice(0)) resume();
  }

  /** Waits for the time, or for the next event. */
  async #sleep(ms: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      timer = setTimer(resolve, Math.min(ms, MAX_SLEEP_MS));
    });
    clearTimeout(timer);
  }
}
