/** Writes the server-sent events of one tab, no faster than its browser reads them. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { constants, createGzip, type Gzip } from "node:zlib";
import { Wakeup } from "../../async/wakeup.js";
import type { StreamMessage } from "../protocol.js";

/** A browser that takes nothing for so long is disconnected. */
const STALL_TIMEOUT_MS = 60_000;

export function eventOf(message: StreamMessage): string {
  return `data: ${JSON.stringify(message)}\n\n`;
}

export function acceptsGzip({ headers }: IncomingMessage): boolean {
  return /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/.test(String(headers["accept-encoding"] ?? ""));
}

export class EventStream {
  readonly #response: ServerResponse;
  readonly #output: Gzip | ServerResponse;
  readonly #ended = new AbortController();
  readonly #drained = new Wakeup();
  /** The newest event of each subject that waits for the browser. A slow browser skips the older ones, so nothing queues up. */
  readonly #waiting = new Map<string, string>();
  #stallTimer: NodeJS.Timeout | undefined;

  /** Begins the response. */
  constructor(request: IncomingMessage, response: ServerResponse) {
    this.#response = response;
    const gzip = acceptsGzip(request) ? createGzip({ flush: constants.Z_SYNC_FLUSH }) : undefined;
    if (gzip) response.setHeader("Content-Encoding", "gzip");
    // The second header keeps nginx from collecting events.
    response.writeHead(200, { "Content-Type": "text/event-stream", "X-Accel-Buffering": "no" });
    gzip?.on("error", () => this.end()).pipe(response);
    this.#output = gzip ?? response;
    this.#output.on("drain", () => this.#drain());
    response.once("close", () => this.end());
  }

  /** Is aborted when the stream has ended. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Sends an event that makes earlier ones of its subject obsolete. */
  replace(subject: string, event: string): void {
    if (this.#stallTimer) this.#waiting.set(subject, event);
    else this.#write(event);
  }

  /** Sends an event that must not be skipped. Resolves when the browser can take more. */
  async append(event: string): Promise<void> {
    this.#write(event);
    if (this.#stallTimer) await this.#drained.after(this.#drained.count, this.signal);
  }

  /** Ends the stream. What a slow browser has not taken yet is dropped. */
  end(): void {
    if (this.signal.aborted) return;
    this.#ended.abort();
    const isBlocked = this.#stallTimer !== undefined;
    clearTimeout(this.#stallTimer);
    if (isBlocked || this.#response.destroyed) {
      this.#output.destroy();
      this.#response.destroy();
    } else this.#output.end();
  }

  #write(event: string): void {
    if (this.signal.aborted || this.#output.write(event)) return;
    this.#stallTimer ??= setTimeout(() => this.end(), STALL_TIMEOUT_MS);
  }

  #drain(): void {
    clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
    const events = [...this.#waiting.values()].join("");
    this.#waiting.clear();
    if (events !== "") this.#write(events);
    this.#drained.wake();
  }
}
