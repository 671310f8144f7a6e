/**
 * What the two ends of a block run say to each other. A message is JSON after its length in four bytes. For each file:
 *
 *   Open ►   ◄ Opened, and any checksums   Write and its data ► (for each chunk)   Close ►   ◄ the copy's new stamp
 */
import { type ByteRange, CHUNK_BYTES } from "./block-sums.js";
import { readAt, writeAt } from "./volume-files.js";

/** A file on the target, as an earlier run has left it. */
export interface TargetFile {
  readonly path: string;
  /** Changes whenever the file is written or replaced. */
  readonly stamp: string;
}

export type BlockRequest =
  /** Opens or creates a file, and sets its size. If the copy whose checksums the source has is unchanged, that becomes the file. */
  | { readonly kind: "open"; readonly path: string; readonly size: number; readonly known?: TargetFile }
  /** Also sent without ranges, as a sign of life. */
  | { readonly kind: "write"; readonly ranges: readonly ByteRange[] }
  | { readonly kind: "close"; readonly modifiedNs: string };

export type OpenAnswer =
  | { readonly kind: "refused" | "known" }
  /** The checksums of the file's first bytes follow; the rest of it is zeros. */
  | { readonly kind: "sums"; readonly bytes: number };

/** Enough for the ranges of a chunk, and for two escaped paths. */
const MAX_MESSAGE_BYTES = 1 << 16;

/** Blocks while it waits: the program has nothing else to do, and its agent ends the input when the peer is silent. */
export class BlockChannel {
  readonly #buffer = Buffer.alloc(CHUNK_BYTES);

  constructor(
    readonly input: number,
    readonly output: number,
  ) {}

  send(message: BlockRequest | OpenAnswer | string): void {
    const bytes = Buffer.from(`size${JSON.stringify(message)}`);
    bytes.writeUInt32BE(bytes.length - 4);
    this.write(bytes);
  }

  write(bytes: Uint8Array): void {
    writeAt(this.output, bytes, null);
  }

  receive<T extends BlockRequest | OpenAnswer | string>(): T {
    const length = this.read(4).readUInt32BE();
    if (length > MAX_MESSAGE_BYTES)
      throw new Error("the volume transfer failed, because the other node sent a message that is too long");
    return JSON.parse(this.read(length).toString());
  }

  /** Returns up to a chunk of bytes, which are valid until the next call. @throws ChannelClosed */
  read(length: number): Buffer {
    const bytes = this.#buffer.subarray(0, length);
    if (bytes.length !== length)
      throw new Error(
        "the volume transfer failed, because the other node sent data with an invalid length; report this as a bug",
      );
    if (readAt(this.input, bytes, null) < length) throw new ChannelClosed();
    return bytes;
  }
}

export class ChannelClosed extends Error {
  override readonly message = "the other node has closed the connection";
}
