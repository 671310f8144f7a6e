/**
 * Remembers how far a client has read the logs of tasks, so that it can resume after an interruption: it gets no line twice, and none is
 * missing.
 */
import type { LogMessage } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { compareTimes, nanosOf, timestampOfNanos } from "../../api/time.js";
import { isNotice } from "./log-protocol.js";

/** What was read of one stream of one task. */
interface StreamPosition {
  /** The time of the newest line. */
  time: Timestamp | undefined;
  /** How many lines have exactly that time. */
  count: number;
  /** How many of those were seen again since an interruption; undefined once all were, and while there was no interruption. */
  again: number | undefined;
}

/**
 * How far before the newest line reading resumes, since lines of several tasks arrive out of order. More tolerates more skew, but sends more lines
 * twice.
 */
const OVERLAP_NANOS = 5_000_000_000n;
/**
 * The most streams that are remembered, which bounds the memory of a client that follows for long. It covers both streams of the latest 5,000
 * tasks.
 */
const MAX_STREAMS = 10_000;

export class ResumePoint {
  readonly #positions = new Map<string, StreamPosition>();
  #newest: Timestamp | undefined;

  /** The time from which lines have to be requested again; undefined when none was read. */
  get since(): Timestamp | undefined {
    if (!this.#newest) return undefined;
    const nanos = nanosOf(this.#newest) - OVERLAP_NANOS;
    return timestampOfNanos(nanos > 0n ? nanos : 0n);
  }

  /** Records an interruption. From now on lines may arrive that were read before, those of each stream in their order. */
  broke(): void {
    for (const position of this.#positions.values()) position.again = 0;
  }

  /** Filters out a line that was already read before an interruption. @returns whether the line is new; it then counts as read */
  take(message: LogMessage): boolean {
    if (isNotice(message)) return true;
    const { timestamp } = message;
    const position = this.#positionOf(message);
    const order = compareTimes(timestamp, position.time);
    if (position.again !== undefined) {
      if (order < 0) return false;
      if (order === 0 && position.again < position.count) {
        position.again++;
        return false;
      }
      position.again = undefined;
    }
    if (order > 0) {
      position.time = timestamp;
      position.count = 1;
    } else if (order === 0) {
      position.count++;
    }
    if (compareTimes(timestamp, this.#newest) > 0) this.#newest = timestamp;
    return true;
  }

  #positionOf({ context, stream }: LogMessage): StreamPosition {
    const key = `${context?.taskId} ${stream}`;
    let position = this.#positions.get(key);
    if (!position) {
      position = { time: undefined, count: 0, again: undefined };
      this.#positions.set(key, position);
      if (this.#positions.size > MAX_STREAMS) this.#positions.delete(this.#positions.keys().next().value!);
    }
    return position;
  }
}
