/**
 * Reads logs from the cluster to the end. While it follows them, it resumes after a change of leaders, or when the manager was unreachable for a
 * while.
 */
import { setTimeout as pause } from "node:timers/promises";
import {
  type LogMessage,
  type LogSelector,
  LogStream,
  type SubscribeLogsRequest,
} from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { LOG_SERVICES } from "../../api/log-codec.js";
import { isNotice, NOTICES, TAIL_ALL } from "../../model/logs/log-protocol.js";
import { ResumePoint } from "../../model/logs/resume-point.js";
import { type Connection, hasStatus, RpcError, UnreachableError } from "../connection.js";
import { Status } from "../rpc-status.js";
import { ReorderWindow, WINDOW_MS } from "./reorder-window.js";

/** Which lines to read. */
export interface LogOptions {
  readonly follow: boolean;
  /** The number of last lines, in the form that SwarmKit uses. */
  readonly tail: number;
  readonly since: Timestamp | undefined;
  /** Ends the reading early. */
  readonly signal?: AbortSignal;
}

/** Receives the log lines and warnings that are read. */
export interface LogConsumer {
  show(messages: readonly LogMessage[]): Promise<void>;
  /** Reports in one line that a part of the logs is missing. */
  warn(text: string): void;
  /** Returns the present time in milliseconds since 1970. */
  now(): number;
}

const STREAMS = [NOTICES, LogStream.LOG_STREAM_STDOUT, LogStream.LOG_STREAM_STDERR];
/** The initial backoff before a reconnect. It is short, since a new leader may already be there. */
const INITIAL_BACKOFF_MS = 200;
/** The maximum backoff, which bounds how long output stalls after the manager is back. */
const MAX_BACKOFF_MS = 2000;
/** A stream that stays open this long counts as established even without lines, since a rejected subscription usually fails at once. */
const STABLE_MS = 3000;
/** The longest time to retry: an election takes a few seconds, and a manager's restart not much longer. */
const RETRY_TIMEOUT_MS = 60_000;
/** Matches the error with which a broker ends an incomplete stream. */
const INCOMPLETE = /^warning: incomplete log stream\b.*?reasons: (.*)$/s;

/** Reads one log subscription, and resumes it after transient failures while it follows the logs. */
export class ClusterLogReader {
  readonly #connection: Connection;
  readonly #selector: LogSelector;
  readonly #options: LogOptions;
  readonly #consumer: LogConsumer;
  readonly #resumePoint = new ResumePoint();
  readonly #window = new ReorderWindow();
  readonly #warnings: string[] = [];
  #isEstablished = false;
  #showing: Promise<void> = Promise.resolve();
  #flushTimer: NodeJS.Timeout | undefined;

  constructor(connection: Connection, selector: LogSelector, options: LogOptions, consumer: LogConsumer) {
    this.#connection = connection;
    this.#selector = selector;
    this.#options = options;
    this.#consumer = consumer;
  }

  /** Reads the logs. @returns whether nothing was missing @throws ClientError when the cluster rejects the call, or is unreachable for too long */
  async run(): Promise<boolean> {
    let disconnectedAtMs: number | undefined;
    for (let pauseMs = INITIAL_BACKOFF_MS; ; pauseMs = Math.min(2 * pauseMs, MAX_BACKOFF_MS)) {
      const begunAtMs = this.#consumer.now();
      try {
        await this.#readOnce(() => {
          disconnectedAtMs = undefined;
          pauseMs = INITIAL_BACKOFF_MS;
        });
        break;
      } catch (error) {
        if (this.#options.signal?.aborted || this.#isIncomplete(error)) break;
        const now = this.#consumer.now();
        // A stream without lines gives no other sign that it is established.
        if (now - begunAtMs > STABLE_MS) {
          this.#isEstablished = true;
          disconnectedAtMs = undefined;
        }
        if (!this.#options.follow || !this.#isEstablished || !isTransient(error)) throw error;
        if (disconnectedAtMs !== undefined && now - disconnectedAtMs > RETRY_TIMEOUT_MS) throw error;
        if (disconnectedAtMs === undefined)
          this.#consumer.warn(`the log stream was interrupted and is being reopened: ${(error as Error).message}`);
        disconnectedAtMs ??= now;
        await pause(pauseMs);
      } finally {
        await this.#flush();
      }
    }
    return this.#warnings.length === 0;
  }

  async #readOnce(onMessages: () => void): Promise<void> {
    const { follow, tail, since, signal } = this.#options;
    if (signal?.aborted) return;
    const resumeAt = this.#resumePoint.since;
    this.#resumePoint.broke();
    const request: SubscribeLogsRequest = {
      selector: this.#selector,
      options: { streams: STREAMS, follow, tail: resumeAt ? TAIL_ALL : tail, since: resumeAt ?? since },
    };
    for await (const { messages } of this.#connection.stream(LOG_SERVICES.reader.subscribeLogs, request, signal)) {
      this.#isEstablished = true;
      if (messages.length > 0) onMessages();
      for (const message of messages) if (isNotice(message)) this.#warn(message.data.toString());
      const lines = messages.filter((message) => !isNotice(message) && this.#resumePoint.take(message));
      if (follow) await this.#hold(lines);
      else await this.#consumer.show(lines);
    }
  }

  #warn(text: string): void {
    this.#warnings.push(text);
    this.#consumer.warn(text);
  }

  /** Recognizes the end of an incomplete stream, and reports the reasons that the notices have not reported. */
  #isIncomplete(error: unknown): boolean {
    const reasons = error instanceof RpcError ? INCOMPLETE.exec(error.message)?.[1] : undefined;
    if (reasons === undefined) return false;
    let left = reasons;
    for (const warning of this.#warnings) left = left.replace(warning, "");
    left = left.replace(/^[,\s]+|[,\s]+$/g, "").replace(/(, )+/g, ", ");
    if (left !== "") for (const reason of left.split(/, (?=(?:node|task) )/)) this.#warn(reason);
    return true;
  }

  async #hold(lines: readonly LogMessage[]): Promise<void> {
    this.#window.push(lines, this.#consumer.now());
    if (this.#window.isFull) void this.#showHeld(this.#window.take(this.#consumer.now()));
    this.#flushTimer ??= setTimeout(() => {
      this.#flushTimer = undefined;
      void this.#showHeld(this.#window.take(this.#consumer.now()));
      if (!this.#window.isEmpty) void this.#hold([]);
    }, WINDOW_MS);
    // Reading is no faster than showing.
    await this.#showing;
  }

  #showHeld(lines: readonly LogMessage[]): Promise<void> {
    this.#showing = this.#showing.then(() => this.#consumer.show(lines));
    return this.#showing;
  }

  async #flush(): Promise<void> {
    clearTimeout(this.#flushTimer);
    this.#flushTimer = undefined;
    await this.#showHeld(this.#window.takeAll());
  }
}

/** Tells whether an error is transient. */
function isTransient(error: unknown): boolean {
  return error instanceof UnreachableError || hasStatus(error, Status.UNAVAILABLE);
}
