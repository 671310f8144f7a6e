/**
 * The addresses that an object holds, in the form in which it lists them: as attachments or as virtual IPs. Nothing is copied, because there are
 * very many of them.
 */
import type { Endpoint_VirtualIP, NetworkAttachment } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { HeldAddress } from "./network-pools.js";

export type Allocation = readonly (NetworkAttachment | Endpoint_VirtualIP)[];

export function eachAddress(allocation: Allocation, visit: (networkId: string, address: string) => void): void {
  for (const one of allocation) {
    if ("addr" in one) visit(one.networkId, one.addr);
    else if (one.network) for (const address of one.addresses) visit(one.network.id, address);
  }
}

export function addressesOf(allocation: Allocation): readonly HeldAddress[] {
  const addresses: HeldAddress[] = [];
  eachAddress(allocation, (networkId, address) => addresses.push({ networkId, address }));
  return addresses;
}

/** Returns the allocation without the addresses in `others`. */
export function without(allocation: Allocation, others: readonly HeldAddress[]): Allocation {
  const dropped = new Set(others.map(keyOf));
  const kept = addressesOf(allocation).filter((address) => !dropped.has(keyOf(address)));
  return kept.map(({ networkId, address }) => ({ networkId, addr: address }));
}

/** The addresses that were held before and are not held now. */
export function releasedAddresses(before: Allocation, now: Allocation): readonly HeldAddress[] {
  const kept = new Set(addressesOf(now).map(keyOf));
  return addressesOf(before).filter((address) => !kept.has(keyOf(address)));
}

/** Whether both hold the same addresses, in the same order. */
export function sameAddresses(a: Allocation, b: Allocation): boolean {
  if (a === b) return true;
  const some = addressesOf(a);
  const others = addressesOf(b);
  return some.length === others.length && some.every((one, i) => keyOf(one) === keyOf(others[i]!));
}

function keyOf({ networkId, address }: HeldAddress): string {
  return `${networkId}/${address}`;
}
