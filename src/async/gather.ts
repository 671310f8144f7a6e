/** Joins the small pieces of a stream into larger ones. */

/** A message costs much more than its bytes on its way through a cluster, so streams are sent in large ones. */
export const MESSAGE_BYTES = 256 * 1024;

export class Gatherer {
  #pieces: Buffer[] = [];
  #bytes = 0;

  constructor(private readonly send: (data: Buffer) => Promise<void>) {}

  /** Keeps the piece until there are {@link MESSAGE_BYTES}. Resolves when more can be added. */
  async add(piece: Buffer): Promise<void> {
    this.#pieces.push(piece);
    this.#bytes += piece.length;
    if (this.#bytes >= MESSAGE_BYTES) await this.flush();
  }

  /** Sends what is kept. */
  async flush(): Promise<void> {
    const pieces = this.#pieces;
    if (this.#bytes === 0) return;
    this.#pieces = [];
    this.#bytes = 0;
    await this.send(pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces));
  }
}
