/** Reads what writer.mjs has noted. */
import { readFileSync } from "node:fs";

export interface Write {
  readonly id: string;
  readonly begunMs: number;
  readonly endedMs: number;
}

/** A stretch of time, in ms since 1970. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

export class Writes {
  constructor(readonly file: string) {}

  get acknowledged(): readonly Write[] {
    return this.#lines("write").map(([id, begun, ended]) => ({
      id: id!,
      begunMs: Number(begun),
      endedMs: Number(ended),
    }));
  }

  /** Returns the times between two acknowledgements that end after a moment. */
  gapsSince(sinceMs: number): readonly Span[] {
    const times = this.acknowledged.map(({ endedMs }) => endedMs);
    return times.slice(1).flatMap((toMs, at) => (toMs > sinceMs ? { fromMs: times[at]!, toMs } : []));
  }

  /** Returns the time from a promotion until a new connection by the name has reached a primary. */
  searchAfter(promotedMs: number): Span {
    const found = this.#lines("primary").find(([time]) => Number(time) >= promotedMs);
    return { fromMs: promotedMs, toMs: found ? Number(found[0]) : Date.now() };
  }

  /** The first error of each run of equal ones. */
  get errors(): readonly { readonly atMs: number; readonly message: string }[] {
    const all = this.#lines("error").map(([time, ...words]) => ({ atMs: Number(time), message: words.join(" ") }));
    return all.filter(({ atMs, message }, at) => message !== all[at - 1]?.message || atMs - all[at - 1]!.atMs > 1000);
  }

  #lines(kind: string): readonly (readonly string[])[] {
    const lines = readFileSync(this.file, "utf8").split("\n").slice(0, -1);
    return lines.filter((line) => line.startsWith(kind)).map((line) => line.split(" ").slice(1));
  }
}
