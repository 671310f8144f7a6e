/** Drops lines that were written after a given time, since the cluster can only filter by the time at which to begin. */
import type { LogMessage } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { nanosOf } from "../../api/time.js";

export class LinesUntil {
  readonly #until: bigint;
  readonly #maxLines: number | undefined;
  readonly #newest = new Map<string, LogMessage[]>();

  /** Creates the filter. @param maxLines the number of newest lines to keep for each task; undefined for all */
  constructor(until: Timestamp, maxLines: number | undefined) {
    this.#until = nanosOf(until);
    this.#maxLines = maxLines;
  }

  /** Takes the next lines. @returns those that can be shown at once; none when only the newest are wanted, which are known only at the end */
  take(messages: readonly LogMessage[]): readonly LogMessage[] {
    const early = messages.filter(({ timestamp }) => timestamp === undefined || nanosOf(timestamp) <= this.#until);
    if (this.#maxLines === undefined) return early;
    for (const message of early) {
      const taskId = message.context?.taskId ?? "";
      const kept = this.#newest.get(taskId) ?? [];
      this.#newest.set(taskId, kept);
      kept.push(message);
      if (kept.length > 2 * this.#maxLines) kept.splice(0, kept.length - this.#maxLines);
    }
    return [];
  }

  /** Returns the remaining lines, in the order of their times. */
  end(): readonly LogMessage[] {
    const most = this.#maxLines ?? 0;
    const rest = [...this.#newest.values()].flatMap((kept) => (most === 0 ? [] : kept.slice(-most)));
    const timeOf = ({ timestamp }: LogMessage) => (timestamp ? nanosOf(timestamp) : 0n);
    return rest.sort((a, b) => (timeOf(a) < timeOf(b) ? -1 : timeOf(a) > timeOf(b) ? 1 : 0));
  }
}
