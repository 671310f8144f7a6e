/** Reads the log of one container from the engine, from a given line on, and no faster than the caller asks for it. */
import type { IncomingMessage } from "node:http";
import { LogStream } from "../../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { EngineClient } from "../../engine/engine-client.js";
import { type EngineLine, LogFrameParser } from "./log-frame-parser.js";

export interface LogPart {
  readonly containerId: string;
  readonly hasTerminal: boolean;
  readonly streams: readonly LogStream[];
  /** How many of the newest lines to read; undefined for all. */
  readonly lines: number | undefined;
  /** Lines from before this time, in nanoseconds since 1970, are left out. */
  readonly sinceNanos: bigint;
  /** Lines from after this time are left out. The engine counts `lines` from the end of the whole log all the same. */
  readonly untilNanos?: bigint | undefined;
  readonly follow: boolean;
}

export class EngineLog {
  /** True when nothing more will arrive. */
  hasEnded = false;
  /** Why nothing more will arrive, if that is not because the log has ended. */
  failure: Error | undefined;
  readonly #answer: IncomingMessage;
  readonly #frames: LogFrameParser;
  #wake: () => void = () => {};

  /**
   * Wraps the engine's streaming response.
   * @param wake called when there is more to read, or the log has ended
   */
  private constructor(
    answer: IncomingMessage,
    hasTerminal: boolean,
    readonly isFollowed: boolean,
    wake: () => void,
  ) {
    this.#answer = answer;
    this.#frames = new LogFrameParser(hasTerminal);
    const changed = () => {
      this.#wake();
      wake();
    };
    const end = (error?: Error) => {
      this.hasEnded = true;
      this.failure ??= error;
      changed();
    };
    answer.on("readable", changed);
    answer.on("error", end);
    answer.once("end", () => end());
  }

  /**
   * Requests a container's log from the engine.
   * @throws EngineError
   */
  static async open(client: EngineClient, part: LogPart, wake: () => void): Promise<EngineLog> {
    const { containerId, hasTerminal, streams, lines, sinceNanos, untilNanos, follow } = part;
    const flag = (isSet: boolean) => (isSet ? "1" : undefined);
    const answer = await client.stream({
      path: `/containers/${containerId}/logs`,
      query: {
        stdout: flag(streams.includes(LogStream.LOG_STREAM_STDOUT)),
        stderr: flag(streams.includes(LogStream.LOG_STREAM_STDERR)),
        timestamps: "1",
        follow: flag(follow),
        tail: lines === undefined ? "all" : String(lines),
        since: sinceNanos > 0n ? secondsText(sinceNanos) : undefined,
        until: untilNanos === undefined ? undefined : secondsText(untilNanos),
      },
    });
    return new EngineLog(answer, hasTerminal, follow, wake);
  }

  /**
   * Reads the lines that have arrived, without waiting.
   * @returns the next lines; an empty list when there are none now.
   * @throws Error when the answer is not a log
   */
  read(): readonly EngineLine[] {
    for (;;) {
      const chunk = this.#answer.read() as Buffer | null;
      if (!chunk) return this.hasEnded && !this.failure ? this.#frames.end() : [];
      const lines = this.#frames.add(chunk);
      if (lines.length > 0) return lines;
    }
  }

  /**
   * Waits until there is more to read, or the log has ended. A stream announces its last change before it has ended, so a caller that is
   * told that there is more may read nothing, and has to wait again.
   * @returns false when nothing arrived within the time limit
   */
  async more(limitMs: number): Promise<boolean> {
    if (this.hasEnded || this.#answer.readableLength > 0) return true;
    return new Promise<boolean>((resolve) => {
      const timer = setTimeout(() => resolve(false), limitMs);
      this.#wake = () => {
        clearTimeout(timer);
        resolve(true);
      };
    });
  }

  close(): void {
    this.#answer.destroy();
  }
}

/** Formats a time as the engine reads it, such as "1797708987.000000001". */
function secondsText(nanos: bigint): string {
  const text = nanos.toString().padStart(10, "0");
  return `${text.slice(0, -9)}.${text.slice(-9)}`;
}
