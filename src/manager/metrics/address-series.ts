/** The series of addresses and subnets. They are counted from the store, because only the leader has an allocator. */

import type { Exposition } from "../../model/metrics/exposition.js";
import { formatRange, type IpRange, overlaps } from "../../model/network/address.js";
import { addressUseOf, subnetOf } from "../../model/network/address-use.js";
import type { StoreReader } from "../../store/tables.js";
import { heldAddresses } from "../allocator/address-use.js";
import type { SubnetSource } from "../allocator/subnet-pool.js";

export function addAddresses(page: Exposition, read: StoreReader, sources: readonly SubnetSource[]): void {
  const held = heldAddresses(read);
  const ranges: IpRange[] = [];
  for (const network of read.all("network")) {
    for (const config of network.ipam?.configs ?? []) {
      const subnet = subnetOf(config);
      if (subnet) ranges.push(subnet.range);
    }
    for (const { family, used, limit } of addressUseOf(network, held)) {
      const labels = { network: network.spec?.annotations?.name ?? network.id, family: `ipv${family}` };
      page.add("tswarm_network_addresses_used", used, labels);
      page.add("tswarm_network_addresses_limit", limit, labels);
    }
  }
  // The IPv6 pool is not a setting, and has 65,536 subnets. A pool that is listed twice must not give two series.
  const pools = new Map(sources.filter(({ pool }) => pool.family === 4).map((one) => [formatRange(one.pool), one]));
  for (const [pool, source] of pools) {
    page.add("tswarm_address_pool_subnets_used", occupiedSubnets(source, ranges), { pool });
    page.add("tswarm_address_pool_subnets_limit", Math.floor(2 ** (source.subnetLength - source.pool.length)), {
      pool,
    });
  }
}

/** Counts the subnets of an IPv4 pool that overlap a range. A chosen range may cover several, or share one with other ranges. */
function occupiedSubnets({ pool, subnetLength }: SubnetSource, ranges: readonly IpRange[]): number {
  const indexOf = (address: bigint) => Number((address - pool.first) >> BigInt(32 - subnetLength));
  const spans = ranges
    .filter((range) => overlaps(range, pool))
    .map(({ first, last }) => [indexOf(first), Math.min(indexOf(last), indexOf(pool.last))] as const)
    .sort(([a], [b]) => a - b);
  let count = 0;
  let next = 0;
  for (const [first, last] of spans) {
    count += Math.max(0, last + 1 - Math.max(first, next));
    next = Math.max(next, last + 1);
  }
  return count;
}
