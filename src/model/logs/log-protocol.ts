/**
 * Conventions of log subscriptions: how `tail` is encoded, and notices. A notice tells a client which part of the logs is missing, and since when.
 * It travels as a log message whose stream is neither output nor error; clients that support notices ask for that stream, others never see one.
 */
import { type LogContext, type LogMessage, LogStream } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { timestampOf } from "../../api/time.js";

/** The stream of notices, which a client has to name among the streams to get them. */
export const NOTICES = LogStream.LOG_STREAM_UNKNOWN;

/**
 * Creates a notice.
 * @param context the node and, for a notice about one, the task; ids may be empty
 * @param text one line for people
 */
export function notice(context: LogContext, text: string, nowMs: number): LogMessage {
  return { context, timestamp: timestampOf(nowMs), stream: NOTICES, data: Buffer.from(text), attrs: [] };
}

export function isNotice({ stream }: LogMessage): boolean {
  return stream !== LogStream.LOG_STREAM_STDOUT && stream !== LogStream.LOG_STREAM_STDERR;
}

/** Returns the streams without that of the notices; both output streams when none is named. */
export function outputStreams(streams: readonly LogStream[]): readonly LogStream[] {
  const named = streams.filter((stream) => stream !== NOTICES);
  return named.length > 0 ? named : [LogStream.LOG_STREAM_STDOUT, LogStream.LOG_STREAM_STDERR];
}

/** SwarmKit's `tail` value for all lines. */
export const TAIL_ALL = 0;

/**
 * Converts a number of lines to SwarmKit's `tail` value.
 * @param lines how many of the newest lines of each task are wanted
 * @returns −1 for none, −2 for one, …
 */
export function tailOf(lines: number): number {
  return -lines - 1;
}

/** Converts SwarmKit's `tail` value to a number of lines. @returns the number of lines; undefined for all */
export function linesOfTail(tail: number): number | undefined {
  return tail < 0 ? -tail - 1 : undefined;
}
