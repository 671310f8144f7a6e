/**
 * Writes and reads backups: files in one archive, sealed with one key (AES-256-GCM). An archive that was changed, truncated or reordered is
 * detected.
 *
 * ```
 * "tswarm backup 1\n" · salt (16)
 * then frames: kind (1) · length (4, big-endian) · deflated payload, sealed under its number and kind
 *   file  {"path": …, "mode": …} as JSON     data  a part of that file     end  {"files": …}
 * ```
 */
import { randomBytes } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { promisify } from "node:util";
import { deflateRaw, inflateRaw } from "node:zlib";
import { counterNonce, deriveKey, SALT_BYTES, seal, TAG_BYTES, unseal } from "./sealing.js";

const MAGIC = Buffer.from("tswarm backup 1\n");
const PURPOSE = "tswarm backup";
const HEAD_BYTES = 5;
/** The most bytes of a file in one frame. A frame is compressed and authenticated as a whole, so this bounds the memory of a backup or restore. */
const PART_BYTES = 1 << 20;
/** The most bytes of a frame: deflating makes data longer by no more than a few bytes for each 16 KiB. */
const MAX_FRAME_BYTES = PART_BYTES + (64 << 10) + TAG_BYTES;

const KIND = { file: 1, data: 2, end: 3 } as const;

const compress = promisify(deflateRaw);
const expand = promisify(inflateRaw);

/** Thrown for an archive that cannot be read. The message quotes nothing of its content. */
export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
}

export interface ArchivedFile {
  /** The relative path of the file, with slashes. */
  readonly path: string;
  readonly mode: number;
}

export class ArchiveWriter {
  readonly #target: FileHandle;
  readonly #key: Uint8Array;
  #frames = 0;
  #files = 0;

  private constructor(target: FileHandle, key: Uint8Array) {
    this.#target = target;
    this.#key = key;
  }

  static async begin(target: FileHandle, secret: Uint8Array): Promise<ArchiveWriter> {
    const salt = randomBytes(SALT_BYTES);
    await target.appendFile(Buffer.concat([MAGIC, salt]));
    return new ArchiveWriter(target, deriveKey(secret, salt, PURPOSE));
  }

  async add(file: ArchivedFile, content: FileHandle): Promise<void> {
    await this.#frame(KIND.file, Buffer.from(JSON.stringify(file)));
    const part = Buffer.allocUnsafe(PART_BYTES);
    for (;;) {
      const { bytesRead } = await content.read(part, 0, PART_BYTES);
      if (bytesRead === 0) break;
      await this.#frame(KIND.data, part.subarray(0, bytesRead));
    }
    this.#files++;
  }

  async end(): Promise<void> {
    await this.#frame(KIND.end, Buffer.from(JSON.stringify({ files: this.#files })));
    await this.#target.sync();
  }

  async #frame(kind: number, payload: Buffer): Promise<void> {
    const sealed = seal(this.#key, counterNonce(this.#frames++, kind), Buffer.of(kind), await compress(payload));
    const head = Buffer.alloc(HEAD_BYTES);
    head.writeUInt8(kind, 0);
    head.writeUInt32BE(sealed.length, 1);
    await this.#target.appendFile(Buffer.concat([head, sealed]));
  }
}

/** Yields each file, followed by its parts. When the iteration ends without an error, the archive was complete. @throws ArchiveError */
export async function* readArchive(
  source: FileHandle,
  secret: Uint8Array,
): AsyncGenerator<ArchivedFile | Buffer, undefined> {
  let offset = 0;
  const take = async (length: number): Promise<Buffer> => {
    const bytes = Buffer.alloc(length);
    const { bytesRead } = await source.read(bytes, 0, length, offset);
    if (bytesRead < length) throw new ArchiveError("it is truncated");
    offset += length;
    return bytes;
  };
  const { size } = await source.stat();
  if (size < MAGIC.length || !(await take(MAGIC.length)).equals(MAGIC)) throw new ArchiveError("it is not a backup");
  const key = deriveKey(secret, await take(SALT_BYTES), PURPOSE);
  let files = 0;
  for (let number = 0; ; number++) {
    const head = await take(HEAD_BYTES);
    const kind = head.readUInt8(0);
    const length = head.readUInt32BE(1);
    if (length > MAX_FRAME_BYTES) throw new ArchiveError("it was modified");
    const deflated = unseal(key, counterNonce(number, kind), Buffer.of(kind), await take(length));
    if (!deflated)
      throw new ArchiveError(number === 0 ? "the key is wrong, or the archive was modified" : "it was modified");
    const payload = await expand(deflated, { maxOutputLength: PART_BYTES });
    if (kind === KIND.data) yield payload;
    else if (kind === KIND.file) {
      files++;
      yield JSON.parse(payload.toString()) as ArchivedFile;
    } else {
      const end = JSON.parse(payload.toString()) as { readonly files: number };
      if (end.files !== files || offset !== size) throw new ArchiveError("it was modified");
      return undefined;
    }
  }
}
