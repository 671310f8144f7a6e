/** Keeps the addresses of services that are held after a recovery from being allocated. No stored object has them. */
import type { NetworkAddress } from "../../api/generated/tswarm/v1/recovery.js";
import { attempt } from "../../async/attempt.js";
import { AllocationError } from "./allocation-error.js";
import type { NetworkPools } from "./network-pools.js";

const keyOf = ({ networkId, address }: NetworkAddress): string => `${networkId} ${address}`;

export class HeldAddresses {
  readonly #pools: NetworkPools;
  /** Those that were free. One that an object of the state has is that object's to release. */
  readonly #claimed = new Map<string, NetworkAddress>();

  constructor(pools: NetworkPools) {
    this.#pools = pools;
  }

  /** Claims the addresses that are free, and releases those that are no longer named. */
  resync(held: readonly NetworkAddress[], nowMs: number): void {
    const wanted = new Map(held.map((one) => [keyOf(one), one]));
    for (const [key, { networkId, address }] of this.#claimed) {
      if (wanted.has(key)) continue;
      this.#claimed.delete(key);
      this.#pools.releaseAddress(networkId, address, nowMs);
    }
    for (const [key, one] of wanted) {
      if (this.#claimed.has(key)) continue;
      attempt(() => {
        this.#pools.claimAddress(one.networkId, one.address);
        this.#claimed.set(key, one);
      }, AllocationError);
    }
  }
}
