/**
 * Writes log lines as the Engine API streams them. Each line is a frame:
 *
 *     0        1  2  3    4  5  6  7             8 …
 *     stream   0  0  0    length, big endian     [time ' '] [details ' '] line
 */
import type { LogMessage } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { LogStream } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";

/** The format in which a client requests the lines. */
export interface LogFrameFormat {
  readonly hasTimes: boolean;
  readonly hasDetails: boolean;
  /** Whether lines are sent without frames, as for a task with a terminal. */
  readonly isRaw: boolean;
}

/** The header size and stream numbers of Docker's multiplexed stream format (package stdcopy). */
const HEADER_BYTES = 8;
const STDOUT = 1;
const STDERR = 2;
/** The stream for errors of the daemon, at which clients stop. */
const SYSTEM_ERROR = 3;
const LINE_BREAK = 10;

export function linesOf(messages: readonly LogMessage[], form: LogFrameFormat): Buffer {
  return Buffer.concat(messages.flatMap((message) => frameOf(message, form)));
}

/** Returns the frame that tells a client why a stream ends prematurely. */
export function failureFrame(reason: string): Buffer {
  const line = Buffer.from(`Error grabbing logs: ${reason}\n`);
  return Buffer.concat([header(SYSTEM_ERROR, line.length), line]);
}

function frameOf(message: LogMessage, { hasTimes, hasDetails, isRaw }: LogFrameFormat): Buffer[] {
  const { data, timestamp, stream } = message;
  const prefix = (hasTimes ? `${fixedTime(timestamp)} ` : "") + (hasDetails ? `${detailsOf(message)} ` : "");
  const line = [Buffer.from(prefix), data];
  if (data[data.length - 1] !== LINE_BREAK) line.push(Buffer.from([LINE_BREAK]));
  if (isRaw) return line;
  const length = line.reduce((sum, part) => sum + part.length, 0);
  return [header(stream === LogStream.LOG_STREAM_STDERR ? STDERR : STDOUT, length), ...line];
}

function header(stream: number, length: number): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES);
  bytes[0] = stream;
  bytes.writeUInt32BE(length, 4);
  return bytes;
}

/** Formats a timestamp with a fixed width, so that clients can strip it. */
function fixedTime(time: Timestamp | undefined): string {
  const seconds = new Date((time?.seconds ?? 0) * 1000).toISOString().slice(0, 19);
  return `${seconds}.${String(time?.nanos ?? 0).padStart(9, "0")}Z`;
}

/** Formats a line's attributes and its node, service and task ids as sorted `key=value` pairs. */
function detailsOf({ context, attrs }: LogMessage): string {
  const details = new Map(attrs.map(({ key, value }) => [key, value]))
    .set("com.docker.swarm.node.id", context?.nodeId ?? "")
    .set("com.docker.swarm.service.id", context?.serviceId ?? "")
    .set("com.docker.swarm.task.id", context?.taskId ?? "");
  return [...details]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${encodeURIComponent(key)}=${encodeURIComponent(value)}`)
    .join(",");
}
