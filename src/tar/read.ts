/** Reads archives in the ustar, pax and GNU formats, from a stream or a file. Their content is not trusted. */
import type { FileHandle } from "node:fs/promises";
import { BLOCK_BYTES, checksumOf, FIELD, type Field, padding, TAR_TYPE, type TarHeader } from "./format.js";

export interface TarEntry extends TarHeader {
  /** Where the content begins in the archive. */
  readonly start: number;
  /** It can be read until the next entry is asked for. */
  readonly content: AsyncIterable<Buffer>;
}

/** Makes the error to throw. @param fault completes "the archive …" */
export type TarFailure = (fault: "is cut short" | "is damaged") => Error;

/** Returns up to `size` bytes, and none at the end of the archive. The position never goes back. */
type ReadAt = (position: number, size: number) => Promise<Buffer>;

/** The limit on a header that extends another. Extended attributes are in these too. */
const MAX_EXTENSION_BYTES = 16 << 20;
const READ_BYTES = 1 << 20;

/** Reads the source to its end, so that its last error is seen. */
export async function* readTarStream(
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  failure: TarFailure,
): AsyncGenerator<TarEntry> {
  const chunks = Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
  let chunk: Buffer = Buffer.alloc(0);
  let chunkStart = 0;
  yield* entries(async (position, size) => {
    while (position >= chunkStart + chunk.length) {
      const { done, value } = await chunks.next();
      if (done) return Buffer.alloc(0);
      chunkStart += chunk.length;
      chunk = Buffer.from(value.buffer, value.byteOffset, value.length);
    }
    return chunk.subarray(position - chunkStart, position - chunkStart + size);
  }, failure);
  while (!(await chunks.next()).done);
}

/** Reads only the headers, and the content that is asked for. */
export function readTarFile(file: FileHandle, failure: TarFailure): AsyncGenerator<TarEntry> {
  return entries(async (position, size) => {
    const room = Buffer.allocUnsafe(Math.min(size, READ_BYTES));
    return room.subarray(0, (await file.read(room, 0, room.length, position)).bytesRead);
  }, failure);
}

async function* entries(readAt: ReadAt, failure: TarFailure): AsyncGenerator<TarEntry> {
  async function* parts(start: number, size: number): AsyncGenerator<Buffer> {
    for (let at = start; at < start + size;) {
      const part = await readAt(at, start + size - at);
      if (part.length === 0) throw failure("is cut short");
      at += part.length;
      yield part;
    }
  }
  const whole = async (start: number, size: number): Promise<Buffer> => {
    const all: Buffer[] = [];
    for await (const part of parts(start, size)) all.push(part);
    return Buffer.concat(all);
  };
  let extended: Extended = {};
  for (let at = 0; ;) {
    const block = await whole(at, BLOCK_BYTES);
    if (block.every((byte) => byte === 0)) return;
    const header = parseHeader(block);
    if (!header) throw failure("is damaged");
    const start = at + BLOCK_BYTES;
    const parse = EXTENSIONS.get(header.type);
    const entry = parse ? header : { ...header, ...extended };
    const { size } = entry;
    if (!Number.isSafeInteger(start + size) || size < 0 || (parse && size > MAX_EXTENSION_BYTES))
      throw failure("is damaged");
    if (parse) {
      const more = parse((await whole(start, size)).toString("latin1"));
      if (!more) throw failure("is damaged");
      extended = { ...extended, ...more };
    } else {
      extended = {};
      yield { ...entry, start, content: parts(start, size) };
    }
    at = start + size + padding(size).length;
  }
}

function parseHeader(block: Buffer): TarHeader | undefined {
  const text = (name: Field): string => untilNul(block.toString("latin1", ...FIELD[name]));
  // In GNU's format, the highest bit marks a binary number in two's complement.
  const number = (name: Field): number =>
    block[FIELD[name][0]]! & 0x80 ? Number(block.readBigInt64BE(FIELD[name][1] - 8)) : Number.parseInt(text(name), 8);
  if (!text("magic").startsWith("ustar") || number("checksum") !== checksumOf(block)) return undefined;
  // GNU's format has other fields in the place of the prefix.
  const prefix = text("magic") === "ustar" ? text("prefix") : "";
  return {
    path: `${prefix && `${prefix}/`}${text("name")}`,
    type: text("type") || TAR_TYPE.file,
    mode: number("mode"),
    size: number("size"),
    modifiedSeconds: number("mtime"),
    linkTarget: text("target"),
  };
}

/** What earlier headers say about the next entry. */
type Extended = { -readonly [Key in keyof TarHeader]?: TarHeader[Key] };

/** The parsers of the headers that are no entries, by their types. They return undefined for damage. */
const EXTENSIONS = new Map<string, (text: string) => Extended | undefined>([
  [TAR_TYPE.pax, parsePax],
  [TAR_TYPE.globalPax, () => ({})],
  [TAR_TYPE.longName, (text) => ({ path: untilNul(text) })],
  [TAR_TYPE.longTarget, (text) => ({ linkTarget: untilNul(text) })],
]);

/** A record is "LENGTH KEY=VALUE\n". The value may have line feeds, so only the length tells its end. */
function parsePax(text: string): Extended | undefined {
  const extended: Extended = {};
  for (let rest = text; rest !== "";) {
    const [start, length, key] = /^(\d+) ([^=]+)=/.exec(rest) ?? [];
    if (start === undefined || Number(length) <= start.length) return undefined;
    const value = rest.slice(start.length, Number(length) - 1);
    if (key === "path") extended.path = value;
    if (key === "linkpath") extended.linkTarget = value;
    if (key === "size") extended.size = Number(value);
    if (key === "mtime") extended.modifiedSeconds = Number(value);
    rest = rest.slice(Number(length));
  }
  return extended;
}

function untilNul(text: string): string {
  return text.split("\0", 1)[0]!;
}
