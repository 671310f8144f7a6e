/**
 * The MsgApps in flight to one follower: a sliding window that is limited by count and by bytes. It is
 * a ring buffer that grows up to the limit.
 */
export class Inflights {
  /** The index of each message's last entry; #sizes has each message's bytes. */
  #indexes: number[] = [];
  #sizes: number[] = [];
  #start = 0;
  #count = 0;
  #bytes = 0;

  constructor(
    private readonly maxMessages: number,
    private readonly maxBytes: number,
  ) {}

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether no further message may be added. The bytes may exceed the limit by one message, so that a large one can be sent. */
  get full(): boolean {
    return this.#count >= this.maxMessages || this.#bytes >= this.maxBytes;
  }

  /** Adds a message that was sent. @param lastIndex the index of its last entry, greater than those of all earlier messages */
  add(lastIndex: number, bytes: number): void {
    if (this.full) throw new RangeError(`${this.#count} messages are in flight, and the limit is ${this.maxMessages}`);
    const capacity = this.#indexes.length;
    if (this.#count === capacity) this.#grow(Math.min(Math.max(2 * capacity, 4), this.maxMessages));
    const at = (this.#start + this.#count) % this.#indexes.length;
    this.#indexes[at] = lastIndex;
    this.#sizes[at] = bytes;
    this.#count++;
    this.#bytes += bytes;
  }

  /** Frees the messages whose entries the follower has acknowledged, up to this index. */
  freeUpTo(index: number): void {
    while (this.#count > 0 && this.#indexes[this.#start]! <= index) {
      this.#bytes -= this.#sizes[this.#start]!;
      this.#start = (this.#start + 1) % this.#indexes.length;
      this.#count--;
    }
  }

  clear(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }

  #grow(capacity: number): void {
    const { length } = this.#indexes;
    const indexes = new Array<number>(capacity).fill(0);
    const sizes = new Array<number>(capacity).fill(0);
    for (let i = 0; i < this.#count; i++) {
      indexes[i] = this.#indexes[(this.#start + i) % length]!;
      sizes[i] = this.#sizes[(this.#start + i) % length]!;
    }
    this.#indexes = indexes;
    this.#sizes = sizes;
    this.#start = 0;
  }
}
