/**
 * The size of the header of a gRPC message: a byte that says whether it is compressed, and its length in 4 bytes, big-endian. The message follows.
 */
const HEAD_BYTES = 5;

export function writeMessage(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(HEAD_BYTES + message.length);
  frame.writeUInt8(0, 0);
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, HEAD_BYTES);
  return frame;
}

/** Reads a single message. @returns undefined unless the bytes are exactly one message that is not compressed */
export function readMessage(bytes: Buffer): Buffer | undefined {
  if (bytes.length < HEAD_BYTES || bytes[0] !== 0) return undefined;
  return bytes.readUInt32BE(1) === bytes.length - HEAD_BYTES ? bytes.subarray(HEAD_BYTES) : undefined;
}

/** Extracts messages from a stream that arrives in pieces of any size. */
export class MessageReader {
  #parts: Buffer[] = [];
  #size = 0;
  /** The length of the current message with its header; undefined until the header has arrived. */
  #wanted: number | undefined;

  constructor(private readonly maxBytes: number) {}

  /** Reads the next piece. @throws Error when the stream does not consist of uncompressed messages, or one is too long */
  *read(part: Buffer): Generator<Buffer> {
    this.#parts.push(part);
    this.#size += part.length;
    for (;;) {
      if (this.#wanted === undefined && this.#size >= HEAD_BYTES) this.#wanted = this.#length();
      if (this.#wanted === undefined || this.#size < this.#wanted) return;
      const bytes = this.#whole();
      const end = this.#wanted;
      this.#wanted = undefined;
      this.#parts = [bytes.subarray(end)];
      this.#size = bytes.length - end;
      yield bytes.subarray(HEAD_BYTES, end);
    }
  }

  #length(): number {
    const bytes = this.#whole();
    const length = bytes.readUInt32BE(1);
    if (bytes[0] !== 0) throw new Error("received an unexpected compressed message");
    if (length > this.maxBytes) throw new Error(`a message is longer than ${this.maxBytes} bytes`);
    return HEAD_BYTES + length;
  }

  #whole(): Buffer {
    if (this.#parts.length !== 1) this.#parts = [Buffer.concat(this.#parts)];
    return this.#parts[0]!;
  }
}
