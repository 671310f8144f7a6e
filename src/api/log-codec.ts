/**
 * Encodes and decodes log lines by hand. A client that follows a log reads tens of thousands of lines a second, through three processes,
 * and most of what the generated codec does for a line is the same as for the line before. Unusual messages are left to the generated
 * codec. A test checks that both agree.
 */
import {
  type LogAttr,
  LogBrokerService,
  LogContext,
  type LogMessage,
  LogsService,
  PublishLogsMessage,
  SubscribeLogsMessage,
} from "./generated/docker/swarmkit/v1/logbroker.js";
import type { Timestamp } from "./generated/google/protobuf/timestamp.js";

/** The tags that precede the fields, each made of the field's number and its wire type. */
const TAG = { context: 10, timestamp: 18, stream: 24, data: 34, seconds: 8, nanos: 16 } as const;
const PUBLISHED = { subscriptionId: 10, messages: 18, close: 24 } as const;
const SUBSCRIBED = { messages: 10 } as const;

const NO_ATTRS: readonly LogAttr[] = [];
/** The most contexts that are cached, one per task whose lines are interleaved. The cache is small because it is searched linearly for each line. */
const MAX_CONTEXTS = 16;

class Reader {
  readonly bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  /** Reads a number of up to 2^53. A larger one is neither a valid length nor a valid time. */
  varint(): number {
    const { bytes } = this;
    let byte = bytes[this.at++]!;
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let scale = 0x80; scale <= 0x2000000000000; scale *= 0x80) {
      byte = bytes[this.at++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  }
}

interface CachedContext {
  readonly bytes: Buffer;
  readonly context: LogContext;
}

const contextCache: CachedContext[] = [];

function readContext(bytes: Buffer, start: number, end: number): LogContext {
  for (const one of contextCache) {
    if (one.bytes.length === end - start && one.bytes.compare(bytes, start, end) === 0) return one.context;
  }
  const own = Buffer.from(bytes.subarray(start, end));
  const context = LogContext.decode(own);
  contextCache.unshift({ bytes: own, context });
  if (contextCache.length > MAX_CONTEXTS) contextCache.pop();
  return context;
}

function readTimestamp(reader: Reader, end: number): Timestamp | undefined {
  let seconds = 0;
  let nanos = 0;
  while (reader.at < end) {
    const tag = reader.varint();
    if (tag === TAG.seconds) seconds = reader.varint();
    else if (tag === TAG.nanos) nanos = reader.varint();
    else return undefined;
  }
  return reader.at === end && Number.isSafeInteger(seconds) ? { seconds, nanos } : undefined;
}

/** Decodes one log line on the fast path. @returns undefined for a line that the generated codec has to read */
function readLine(reader: Reader, end: number): LogMessage | undefined {
  const { bytes } = reader;
  let context: LogContext | undefined;
  let timestamp: Timestamp | undefined;
  let stream = 0;
  let data: Buffer = EMPTY;
  while (reader.at < end) {
    const tag = reader.varint();
    if (tag === TAG.stream) {
      stream = reader.varint();
      continue;
    }
    const length = reader.varint();
    const until = reader.at + length;
    if (!(until <= end)) return undefined;
    if (tag === TAG.data) data = bytes.subarray(reader.at, until);
    else if (tag === TAG.context) context = readContext(bytes, reader.at, until);
    else if (tag === TAG.timestamp) {
      timestamp = readTimestamp(reader, until);
      if (!timestamp) return undefined;
    } else return undefined;
    reader.at = until;
  }
  return reader.at === end ? { context, timestamp, stream, data, attrs: NO_ATTRS } : undefined;
}

const EMPTY = Buffer.alloc(0);

function decodePublished(bytes: Buffer): PublishLogsMessage {
  const reader = new Reader(bytes);
  const messages: LogMessage[] = [];
  let subscriptionId = "";
  let close = false;
  while (reader.at < bytes.length) {
    const tag = reader.varint();
    const value = reader.varint();
    if (tag === PUBLISHED.close) {
      close = value !== 0;
      continue;
    }
    const end = reader.at + value;
    if (!(end <= bytes.length)) return PublishLogsMessage.decode(bytes);
    if (tag === PUBLISHED.subscriptionId) {
      subscriptionId = bytes.toString("utf8", reader.at, end);
      reader.at = end;
      continue;
    }
    const line = tag === PUBLISHED.messages ? readLine(reader, end) : undefined;
    if (!line) return PublishLogsMessage.decode(bytes);
    messages.push(line);
  }
  return reader.at === bytes.length ? { subscriptionId, messages, close } : PublishLogsMessage.decode(bytes);
}

function decodeSubscribed(bytes: Buffer): SubscribeLogsMessage {
  const reader = new Reader(bytes);
  const messages: LogMessage[] = [];
  while (reader.at < bytes.length) {
    const tag = reader.varint();
    const end = reader.varint() + reader.at;
    const line = tag === SUBSCRIBED.messages && end <= bytes.length ? readLine(reader, end) : undefined;
    if (!line) return SubscribeLogsMessage.decode(bytes);
    messages.push(line);
  }
  // A last field that is truncated ends beyond the last byte.
  return reader.at === bytes.length ? { messages } : SubscribeLogsMessage.decode(bytes);
}

const encodedContexts = new WeakMap<LogContext, Uint8Array>();

function encodedContext(context: LogContext): Uint8Array {
  let bytes = encodedContexts.get(context);
  if (!bytes) {
    bytes = LogContext.encode(context).finish();
    encodedContexts.set(context, bytes);
  }
  return bytes;
}

function varintBytes(value: number): number {
  let count = 1;
  for (let rest = value; rest >= 0x80; rest /= 0x80) count++;
  return count;
}

class Writer {
  readonly bytes: Buffer;
  #at = 0;

  constructor(size: number) {
    this.bytes = Buffer.allocUnsafe(size);
  }

  varint(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.bytes[this.#at++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.bytes[this.#at++] = rest;
  }

  field(tag: number, content: Uint8Array): void {
    this.varint(tag);
    this.varint(content.length);
    this.bytes.set(content, this.#at);
    this.#at += content.length;
  }
}

const fieldBytes = (length: number) => 1 + varintBytes(length) + length;
const numberBytes = (value: number) => (value === 0 ? 0 : 1 + varintBytes(value));
const timestampBytes = ({ seconds, nanos }: Timestamp) => numberBytes(seconds) + numberBytes(nanos);

function lineBytes({ context, timestamp, stream, data }: LogMessage): number {
  return (
    fieldBytes(encodedContext(context!).length) +
    fieldBytes(timestampBytes(timestamp!)) +
    numberBytes(stream) +
    (data.length === 0 ? 0 : fieldBytes(data.length))
  );
}

/**
 * Encodes a message of lines, with the subscription's id before them if there is one.
 * @returns undefined for lines that the generated codec has to write
 */
function encodeLines(tag: number, messages: readonly LogMessage[], before?: Uint8Array): Buffer | undefined {
  const sizes: number[] = [];
  let size = before ? fieldBytes(before.length) : 0;
  for (const message of messages) {
    const { context, timestamp, attrs } = message;
    if (!context || !timestamp || attrs.length > 0 || !(timestamp.seconds >= 0) || !(timestamp.nanos >= 0))
      return undefined;
    const own = lineBytes(message);
    sizes.push(own);
    size += fieldBytes(own);
  }
  const writer = new Writer(size);
  if (before) writer.field(PUBLISHED.subscriptionId, before);
  for (const [index, { context, timestamp, stream, data }] of messages.entries()) {
    writer.varint(tag);
    writer.varint(sizes[index]!);
    writer.field(TAG.context, encodedContext(context!));
    writer.varint(TAG.timestamp);
    writer.varint(timestampBytes(timestamp!));
    writeNumber(writer, TAG.seconds, timestamp!.seconds);
    writeNumber(writer, TAG.nanos, timestamp!.nanos);
    writeNumber(writer, TAG.stream, stream);
    if (data.length > 0) writer.field(TAG.data, data);
  }
  return writer.bytes;
}

function writeNumber(writer: Writer, tag: number, value: number): void {
  if (value === 0) return;
  writer.varint(tag);
  writer.varint(value);
}

const { publishLogs } = LogBrokerService;
const { subscribeLogs } = LogsService;

export const LOG_SERVICES = {
  /** The {@link LogBrokerService} with this codec, for clients and servers. */
  broker: {
    ...LogBrokerService,
    publishLogs: {
      ...publishLogs,
      requestSerialize: (value: PublishLogsMessage) => {
        const { subscriptionId, messages, close } = value;
        const lines =
          close || subscriptionId === ""
            ? undefined
            : encodeLines(PUBLISHED.messages, messages, Buffer.from(subscriptionId));
        return lines ?? publishLogs.requestSerialize(value);
      },
      requestDeserialize: decodePublished,
    },
  },
  /** The {@link LogsService} with this codec, for clients and servers. */
  reader: {
    ...LogsService,
    subscribeLogs: {
      ...subscribeLogs,
      responseSerialize: (value: SubscribeLogsMessage) =>
        encodeLines(SUBSCRIBED.messages, value.messages) ?? subscribeLogs.responseSerialize(value),
      responseDeserialize: decodeSubscribed,
    },
  },
} as const;
