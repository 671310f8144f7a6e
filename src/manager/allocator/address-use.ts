/** Counts the addresses of networks from the store, without an allocator. The module is pure. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkAddressUse } from "../../api/generated/tswarm/v1/address_use.js";
import { contains, parseAddress } from "../../model/network/address.js";
import { type ByFamily, countHeld, eachHeldAddress, type Holders, subnetOf } from "../../model/network/address-use.js";
import type { StoreReader } from "../../store/tables.js";

/** Counts the addresses that are held, by the id of their network. @param except the ids of services that are left out */
export function heldAddresses(read: StoreReader, except?: ReadonlySet<string>): ReadonlyMap<string, ByFamily> {
  const all = holdersIn(read);
  if (!except) return countHeld(all);
  const tasks = read.all("task").filter(({ serviceId }) => !except.has(serviceId));
  return countHeld({ ...all, tasks, services: read.all("service").filter(({ id }) => !except.has(id)) });
}

/** Counts the addresses of each subnet of one network. */
export function subnetUse(read: StoreReader, network: Network): NetworkAddressUse {
  const held: string[] = [];
  eachHeldAddress(holdersIn(read), (networkId, address) => {
    if (networkId === network.id) held.push(address);
  });
  const addresses = held.flatMap((text) => parseAddress(text) ?? []);
  const subnets = (network.ipam?.configs ?? []).flatMap((config) => {
    const found = subnetOf(config);
    if (!found) return [];
    const used = addresses.filter((address) => contains(found.range, address)).length;
    return { subnet: config.subnet, used, limit: found.size, reserved: found.reserved };
  });
  return { subnets };
}

function holdersIn(read: StoreReader): Holders {
  return { tasks: read.all("task"), nodes: read.all("node"), services: read.all("service") };
}
