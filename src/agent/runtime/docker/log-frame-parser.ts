/**
 * Parses the answer to `GET /containers/ID/logs?timestamps=1`. Without a terminal, each line is a frame of `[stream, 0, 0, 0, length as
 * BE32]` and its text; with a terminal, the lines follow each other. Each line begins with its time and a space. This module does no I/O.
 */
import type { Timestamp } from "../../../api/generated/google/protobuf/timestamp.js";

export interface EngineLine {
  readonly isError: boolean;
  readonly timestamp: Timestamp;
  /** The line with its line break, which is missing when the line continues in the next part. */
  readonly data: Buffer;
}

/** The header size and the stream number of stderr in the Engine API's multiplexed stream format. */
const HEADER_BYTES = 8;
const STDERR = 2;
const SPACE = 32;
const LINE_BREAK = 10;
/** The length of the time before a line, such as "2026-12-19T19:53:12.123456789Z ", with its space. */
const TIME_BYTES = 31;
const DATE_BYTES = 10;
/** The letter "T" between the date and the time (RFC 3339). */
const TIME_MARK = 84;
/** The length at which the engine splits long lines. */
const PART_BYTES = 16 * 1024;
/** The length of a time up to its seconds, such as "2026-12-19T19:53:12". */
const SECONDS_LENGTH = 19;
/** The maximum length of a frame: the engine splits lines at 16 KiB, so anything longer than this is not a log. */
const MAX_FRAME = 1024 * 1024;

export class LogFrameParser {
  readonly #hasTerminal: boolean;
  #rest: Buffer = Buffer.alloc(0);
  #secondText = "";
  #second = 0;

  constructor(hasTerminal: boolean) {
    this.#hasTerminal = hasTerminal;
  }

  /**
   * Parses the next part of the answer.
   * @param chunk the next part, which may end within a frame
   * @throws Error when the answer is not a log
   */
  add(chunk: Buffer): readonly EngineLine[] {
    const bytes = this.#rest.length > 0 ? Buffer.concat([this.#rest, chunk]) : chunk;
    const lines: EngineLine[] = [];
    let at = 0;
    for (;;) {
      const frame = this.#hasTerminal ? nextLine(bytes, at) : nextFrame(bytes, at);
      if (!frame) break;
      lines.push(this.#line(bytes, frame));
      at = frame.to;
    }
    // The rest is copied, so that a few bytes do not keep the whole chunk in memory.
    this.#rest = Buffer.from(bytes.subarray(at));
    return lines;
  }

  /** Returns the last line of a terminal's log if it has no line break. */
  end(): readonly EngineLine[] {
    const rest = this.#rest;
    this.#rest = Buffer.alloc(0);
    return this.#hasTerminal && rest.length > 0 ? [this.#line(rest, { from: 0, to: rest.length, isError: false })] : [];
  }

  #line(bytes: Buffer, { from, to, isError }: Frame): EngineLine {
    const space = bytes.indexOf(SPACE, from);
    // A line without a time is the engine's message that it cannot read any further.
    if (space < from + SECONDS_LENGTH || space >= to) throw new Error(bytes.toString("utf8", from, to).trim());
    const text = bytes.toString("latin1", from, space);
    const secondText = text.slice(0, SECONDS_LENGTH);
    if (secondText !== this.#secondText) {
      this.#secondText = secondText;
      this.#second = Date.parse(`${secondText}Z`) / 1000;
    }
    const nanos = Number(text.slice(SECONDS_LENGTH + 1, -1).padEnd(9, "0"));
    return { isError, timestamp: { seconds: this.#second, nanos }, data: bytes.subarray(space + 1, to) };
  }
}

interface Frame {
  readonly from: number;
  readonly to: number;
  readonly isError: boolean;
}

function nextFrame(bytes: Buffer, at: number): Frame | undefined {
  const from = at + HEADER_BYTES;
  if (bytes.length < from) return undefined;
  const length = bytes.readUInt32BE(at + 4);
  if (length > MAX_FRAME)
    throw new Error("the container's log cannot be read: the Docker Engine sent a log entry that is too long");
  const to = from + length;
  return bytes.length < to ? undefined : { from, to, isError: bytes[at] === STDERR };
}

/**
 * Finds the next line in a terminal's log. The engine splits long lines into parts and puts a time before each, without a line break
 * between them.
 */
function nextLine(bytes: Buffer, at: number): Frame | undefined {
  const end = bytes.indexOf(LINE_BREAK, at);
  const cut = at + TIME_BYTES + PART_BYTES;
  const isCut =
    (end < 0 || end > cut) && bytes[cut + TIME_BYTES - 1] === SPACE && bytes[cut + DATE_BYTES] === TIME_MARK;
  if (isCut) return { from: at, to: cut, isError: false };
  return end < 0 ? undefined : { from: at, to: end + 1, isError: false };
}
