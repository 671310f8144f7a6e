/** Holds the encoded messages that this member spreads, until each has been sent often enough. */
import { PART_OVERHEAD_BYTES } from "../wire/packets.js";

/** Beyond this the oldest message is dropped; push/pull repairs what is missed. */
export const MAX_BROADCASTS = 2048;

interface Broadcast {
  readonly key: string;
  readonly bytes: Uint8Array;
  transmits: number;
}

export class BroadcastQueue {
  /** The oldest first. */
  readonly #queued = new Map<string, Broadcast>();

  get size(): number {
    return this.#queued.size;
  }

  /** Adds a message in place of the one with the same key. */
  add(key: string, bytes: Uint8Array): void {
    this.#queued.delete(key);
    if (this.#queued.size === MAX_BROADCASTS) this.#queued.delete(this.#queued.keys().next().value!);
    this.#queued.set(key, { key, bytes, transmits: 0 });
  }

  /** Chooses the messages for one datagram: those that were sent least often, and among these the newest. */
  take(roomBytes: number, maxCount: number, transmitLimit: number): Uint8Array[] {
    const taken: Uint8Array[] = [];
    let leftBytes = roomBytes;
    for (const one of [...this.#queued.values()].reverse().sort((a, b) => a.transmits - b.transmits)) {
      const size = one.bytes.length + PART_OVERHEAD_BYTES;
      if (size > leftBytes || taken.length === maxCount) continue;
      leftBytes -= size;
      taken.push(one.bytes);
      if (++one.transmits >= transmitLimit) this.#queued.delete(one.key);
    }
    return taken;
  }
}
