/** Reads a tar archive as it arrives (POSIX.1-2001, "pax Interchange Format"). Names are bytes in Latin-1 strings, since they need not be UTF-8. */
import { ClientError } from "../failure.js";

export interface TarEntry {
  readonly path: string;
  /** The header's type flag: "0" for a file, "2" for a symbolic link, "5" for a folder. */
  readonly type: string;
  readonly mode: number;
  readonly modifiedSeconds: number;
  readonly linkTarget: string;
  /** It can be read until the next entry is asked for. */
  readonly content: AsyncIterable<Buffer>;
}

const BLOCK_BYTES = 512;
/** Extended attributes are in these headers too. */
const MAX_PAX_BYTES = 16 << 20;

/** Reads the source to its end, so that its last error is seen. @throws ClientError when the archive is damaged or cut short */
export async function* readTarStream(source: AsyncIterable<Uint8Array>): AsyncGenerator<TarEntry> {
  const input = new Input(source);
  let pax = new Map<string, string>();
  for (let header = await input.text(BLOCK_BYTES); header[0] !== "\0"; header = await input.text(BLOCK_BYTES)) {
    const field = (start: number, size: number) => header.slice(start, start + size).split("\0")[0]!;
    const number = (key: string, start: number, size: number) =>
      Number(pax.get(key) ?? Number.parseInt(field(start, size), 8));
    const type = field(156, 1);
    const size = number("size", 124, 12);
    const prefix = field(345, 155);
    if (field(257, 6) !== "ustar" || !(size >= 0) || (type === "x" && size > MAX_PAX_BYTES)) throw damaged();
    const end = input.position + Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
    if (type !== "x") {
      yield {
        path: pax.get("path") ?? `${prefix && `${prefix}/`}${field(0, 100)}`,
        type,
        mode: number("mode", 100, 8),
        modifiedSeconds: number("mtime", 136, 12),
        linkTarget: pax.get("linkpath") ?? field(157, 100),
        content: input.parts(size),
      };
    }
    pax = paxRecords(type === "x" ? await input.text(size) : "");
    for await (const _ of input.parts(end - input.position));
  }
  await input.drain();
}

/** A record is "LENGTH KEY=VALUE\n". The value may have line feeds, so only the length tells its end. */
function paxRecords(text: string): Map<string, string> {
  const records = new Map<string, string>();
  for (let rest = text; rest !== ""; ) {
    const [start, length, key] = /^(\d+) ([^=]+)=/.exec(rest) ?? [];
    if (start === undefined || Number(length) <= start.length) throw damaged();
    records.set(key!, rest.slice(start.length, Number(length) - 1));
    rest = rest.slice(Number(length));
  }
  return records;
}

function damaged(): ClientError {
  return new ClientError("the folder's archive is damaged or cut short");
}

class Input {
  position = 0;
  readonly #source: AsyncIterator<Uint8Array>;
  #rest: Buffer = Buffer.alloc(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  async *parts(size: number): AsyncGenerator<Buffer> {
    for (const end = this.position + size; this.position < end; ) {
      if (this.#rest.length === 0) {
        const { done, value } = await this.#source.next();
        if (done) throw damaged();
        this.#rest = Buffer.from(value.buffer, value.byteOffset, value.length);
      }
      const part = this.#rest.subarray(0, end - this.position);
      this.#rest = this.#rest.subarray(part.length);
      this.position += part.length;
      yield part;
    }
  }

  async text(size: number): Promise<string> {
    let text = "";
    for await (const part of this.parts(size)) text += part.toString("latin1");
    return text;
  }

  async drain(): Promise<void> {
    while (!(await this.#source.next()).done);
  }
}
