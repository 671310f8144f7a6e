/**
 * Remembers, for one network, which slot has released an address last. Such a slot need not wait for the quarantine.
 */
import type { IpFamily } from "../../model/network/address.js";

/** Bounds the memory for a large network with ever new services. A slot that is forgotten waits like any other. */
const MAX_ADDRESSES = 16_384;

/** All standalone containers count as one slot, because no load balancer knows their addresses. */
export const CONTAINERS_SLOT = "containers";

export class LastSlots {
  /** The oldest come first. */
  readonly #keyByAddress = new Map<string, string>();
  readonly #addressByKey = new Map<string, string>();

  remember(address: string, slot: string): void {
    this.forget(address);
    const key = keyOf(slot, address.includes(":") ? 6 : 4);
    this.#keyByAddress.set(address, key);
    this.#addressByKey.set(key, address);
    if (this.#keyByAddress.size > MAX_ADDRESSES) this.forget(this.#keyByAddress.keys().next().value!);
  }

  /** Must be called when an address is allocated to another holder. */
  forget(address: string): void {
    const key = this.#keyByAddress.get(address);
    if (key === undefined) return;
    this.#keyByAddress.delete(address);
    if (this.#addressByKey.get(key) === address) this.#addressByKey.delete(key);
  }

  has(address: string): boolean {
    return this.#keyByAddress.has(address);
  }

  /** Lists the address that a slot has released last, unless another holder has had it since. For containers it lists all, the oldest first. */
  *addressesOf(slot: string, family: IpFamily): Iterable<string> {
    const key = keyOf(slot, family);
    if (slot === CONTAINERS_SLOT) {
      for (const [address, own] of this.#keyByAddress) if (own === key) yield address;
    } else if (this.#addressByKey.has(key)) yield this.#addressByKey.get(key)!;
  }
}

function keyOf(slot: string, family: IpFamily): string {
  return `${slot}/${family}`;
}
