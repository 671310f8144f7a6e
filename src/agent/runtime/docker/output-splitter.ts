/**
 * Separates the outputs of a command that share one connection, in frames of `[stream, 0, 0, 0, length as BE32]` and data. This module does
 * no I/O.
 */

export interface OutputPart {
  readonly isError: boolean;
  readonly data: Buffer;
}

/** The header size and the stream number of stderr in the Engine API's multiplexed stream format. */
const HEADER_BYTES = 8;
const STDERR = 2;

export class OutputSplitter {
  readonly #hasTerminal: boolean;
  #header: Buffer = Buffer.alloc(0);
  #left = 0;
  #isError = false;

  /**
   * Creates a demultiplexer for one connection.
   * @param hasTerminal true when the connection carries a single output, without frames
   */
  constructor(hasTerminal: boolean) {
    this.#hasTerminal = hasTerminal;
  }

  /** Returns the parts of stdout and stderr in the chunk; a frame may span several chunks. */
  add(chunk: Buffer): readonly OutputPart[] {
    if (this.#hasTerminal) return [{ isError: false, data: chunk }];
    const parts: OutputPart[] = [];
    let rest = chunk;
    while (rest.length > 0) {
      if (this.#left === 0) {
        const missing = HEADER_BYTES - this.#header.length;
        this.#header = Buffer.concat([this.#header, rest.subarray(0, missing)]);
        rest = rest.subarray(missing);
        if (this.#header.length < HEADER_BYTES) break;
        this.#isError = this.#header[0] === STDERR;
        this.#left = this.#header.readUInt32BE(4);
        this.#header = Buffer.alloc(0);
        continue;
      }
      const data = rest.subarray(0, this.#left);
      parts.push({ isError: this.#isError, data });
      this.#left -= data.length;
      rest = rest.subarray(data.length);
    }
    return parts;
  }
}
