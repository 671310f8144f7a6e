/** Tracks which network holds which subnet. Chosen subnets are checked against all others; the rest are taken from the address pools in order. */

import { formatRange, type IpFamily, type IpRange, overlaps } from "../../model/network/address.js";
import { AllocationError } from "./allocation-error.js";

export interface SubnetSource {
  readonly pool: IpRange;
  /** The prefix length of the subnets that are cut from the pool. */
  readonly subnetLength: number;
  /** The prefix length for the ingress network, if its subnet is to be larger. */
  readonly ingressLength?: number;
}

interface Allocation {
  readonly owner: string;
  readonly range: IpRange;
}

interface Cursor {
  readonly source: number;
  readonly address: bigint;
}

const START: Cursor = { source: 0, address: 0n };

export class SubnetPool {
  readonly #families: Readonly<Record<IpFamily, FamilySubnets>>;

  constructor(sources: readonly SubnetSource[]) {
    const of = (family: IpFamily) => new FamilySubnets(sources.filter(({ pool }) => pool.family === family));
    this.#families = { 4: of(4), 6: of(6) };
  }

  /** Returns the owner of a subnet that overlaps this one. */
  holderOf(range: IpRange): string | undefined {
    return this.#families[range.family].overlapping(range)?.owner;
  }

  /**
   * Registers the subnet of an owner.
   * @param nameOf returns the name by which people know an owner
   * @throws AllocationError that names the owner of an overlapping subnet
   */
  claim(owner: string, range: IpRange, nameOf: (owner: string) => string = (id) => id): void {
    const allocation = this.#families[range.family].claim(owner, range);
    if (!allocation) return;
    throw new AllocationError(
      `subnet ${formatRange(range)} overlaps ${formatRange(allocation.range)} of network ${nameOf(allocation.owner)}`,
    );
  }

  /**
   * Takes the next free subnet.
   * @param avoided ranges from which subnets are taken only when nothing else is left
   * @param isIngress whether the subnet is to have the size for the ingress network, as long as such a one is free
   * @throws AllocationError when the pools are used up
   */
  take(owner: string, family: IpFamily, avoided: readonly IpRange[] = [], isIngress = false): IpRange {
    const subnets = this.#families[family];
    const large = isIngress ? subnets.take(owner, avoided, true) : undefined;
    const range = large ?? subnets.take(owner, avoided, false) ?? subnets.take(owner, [], false);
    if (!range)
      throw new AllocationError(
        `no free IPv${family} subnet in the cluster's address pools; remove unused networks, or create the network with --subnet`,
      );
    return range;
  }

  release(owner: string): void {
    for (const family of [4, 6] as const) this.#families[family].release(owner);
  }
}

class FamilySubnets {
  readonly #sources: readonly SubnetSource[];
  /** The subnets that are held, ordered by their first address; none overlaps another. */
  readonly #held: Allocation[] = [];
  /** Where the next search begins: behind the subnet that was allocated last. */
  #cursor = START;

  constructor(sources: readonly SubnetSource[]) {
    this.#sources = sources;
  }

  /**
   * Registers a subnet unless it overlaps another.
   * @returns the conflicting allocation, if there is one
   */
  claim(owner: string, range: IpRange): Allocation | undefined {
    const allocation = this.overlapping(range);
    if (!allocation) this.#held.splice(this.#position(range.first), 0, { owner, range });
    return allocation;
  }

  take(owner: string, avoided: readonly IpRange[], isIngress: boolean): IpRange | undefined {
    const { source, address } = this.#cursor;
    const found =
      this.#search(source, address, this.#sources.length, avoided, isIngress) ??
      this.#search(0, 0n, source + 1, avoided, isIngress);
    if (!found) return undefined;
    this.#cursor = { source: found.source, address: found.range.last + 1n };
    this.claim(owner, found.range);
    return found.range;
  }

  release(owner: string): void {
    for (let i = this.#held.length - 1; i >= 0; i--) if (this.#held[i]!.owner === owner) this.#held.splice(i, 1);
  }

  overlapping(range: IpRange): Allocation | undefined {
    const position = this.#position(range.first);
    return [this.#held[position - 1], this.#held[position]].find(
      (allocation) => allocation !== undefined && overlaps(allocation.range, range),
    );
  }

  #search(
    fromSource: number,
    fromAddress: bigint,
    endSource: number,
    avoided: readonly IpRange[],
    isIngress: boolean,
  ): { readonly source: number; readonly range: IpRange } | undefined {
    for (let source = fromSource; source < Math.min(endSource, this.#sources.length); source++) {
      const { pool, subnetLength: usualLength, ingressLength = usualLength } = this.#sources[source]!;
      const subnetLength = isIngress ? ingressLength : usualLength;
      const { family } = pool;
      const size = 1n << BigInt((family === 4 ? 32 : 128) - subnetLength);
      let first =
        source === fromSource && fromAddress > pool.first ? alignUp(fromAddress, pool.first, size) : pool.first;
      while (first + size - 1n <= pool.last) {
        const range = { family, first, last: first + size - 1n, length: subnetLength };
        const conflict = this.overlapping(range)?.range ?? avoided.find((other) => overlaps(other, range));
        if (!conflict) return { source, range };
        // The search continues with the first subnet behind the one that is in the way.
        first = alignUp(conflict.last + 1n, pool.first, size);
      }
    }
    return undefined;
  }

  /** Index of the first allocation that begins at or behind an address. */
  #position(address: bigint): number {
    let low = 0;
    let high = this.#held.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#held[middle]!.range.first < address) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The first address at or behind another that a subnet of a pool can begin with. */
function alignUp(address: bigint, poolFirst: bigint, size: bigint): bigint {
  return poolFirst + ((address - poolFirst + size - 1n) / size) * size;
}
