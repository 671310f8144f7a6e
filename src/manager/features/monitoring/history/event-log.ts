/** Writes the history's events to a manager's log as it applies them. The limits follow the events' own times, so all managers log the same ones. */
import type { HistoryEvent } from "../../../../api/generated/tswarm/v1/history.js";
import { timestampMs } from "../../../../api/time.js";
import type { Log } from "../../../../log/log.js";
import { authorText } from "../../../../model/history/author.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import { LANES, type Lane, lastSequenceAt, likenessOf, PAGE_SELECTORS, subjectOf } from "./lanes.js";

/** The limits below apply to each period of this length. */
const PERIOD_MS = 600_000;
const MAX_LIKE_LINES = 10;
const MAX_LANE_LINES = 1000;
/** How long omitted events are counted before their number is logged. */
const SUMMARY_DELAY_MS = 60_000;
/** A manager that joins or returns receives old events, which are no news. This allows for clocks that differ a little. */
const MAX_AGE_AT_START_MS = 2000;

export class EventLog {
  readonly #store: Store;
  readonly #log: Log;
  readonly #afterSequence: number;
  readonly #sinceMs: number;
  readonly #endWatch: () => void;
  /** The lines of the current period, for each lane and each kind of event. */
  readonly #lines = new Map<Lane | string, number>();
  #period = 0;
  #omitted = 0;
  #cancelSummary: (() => void) | undefined;

  /** @param replayedVersion the last entry of the Raft log at the start; the manager has logged those before it stopped */
  constructor(store: Store, replayedVersion: number, log: Log) {
    this.#store = store;
    this.#log = log;
    this.#afterSequence = lastSequenceAt(replayedVersion);
    this.#sinceMs = store.clock.now() - MAX_AGE_AT_START_MS;
    this.#endWatch = store.watch(PAGE_SELECTORS, (changes) => this.#see(changes));
  }

  stop(): void {
    this.#endWatch();
    this.#summarize();
  }

  #see(changes: readonly StoreEvent[]): void {
    for (const change of changes) {
      if (change.kind !== "resource" || change.action !== "create") continue;
      const { kind, meta } = change.object;
      const lane = LANES.find(({ pages }) => pages.kind === kind)!;
      this.#enter(Math.floor(timestampMs(meta?.createdAt) / PERIOD_MS));
      for (const event of lane.pages.of(change.object).events) {
        if (event.sequence <= this.#afterSequence || timestampMs(event.time) < this.#sinceMs) continue;
        if (this.#admits(lane, event)) this.#log(lineOf(event), event.warning ? "warning" : "info");
        else this.#omit(event);
      }
    }
  }

  #enter(period: number): void {
    if (period <= this.#period) return;
    this.#period = period;
    this.#lines.clear();
  }

  #admits(lane: Lane, event: HistoryEvent): boolean {
    const inLane = this.#lines.get(lane) ?? 0;
    if (inLane >= MAX_LANE_LINES) return false;
    if (!event.author) {
      const key = `${subjectOf(event)} ${likenessOf(event)}`;
      const like = this.#lines.get(key) ?? 0;
      if (like >= MAX_LIKE_LINES) return false;
      this.#lines.set(key, like + 1);
    }
    this.#lines.set(lane, inLane + 1);
    return true;
  }

  #omit({ count }: HistoryEvent): void {
    this.#omitted += count || 1;
    this.#cancelSummary ??= this.#store.clock.after(SUMMARY_DELAY_MS, () => this.#summarize());
  }

  #summarize(): void {
    this.#cancelSummary?.();
    this.#cancelSummary = undefined;
    if (this.#omitted > 0)
      this.#log(
        `event: ${this.#omitted} more events were left out of this log; to see them, run "tsctl events --since 10m"`,
      );
    this.#omitted = 0;
  }
}

function lineOf({ message, author, count }: HistoryEvent): string {
  return `event: ${message}${author ? ` (by ${authorText(author)})` : ""}${count > 1 ? ` (${count - 1} more like it)` : ""}`;
}
