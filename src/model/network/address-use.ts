/** Counts the addresses that networks have and that objects hold, for managers and their clients alike. It is pure. */
import type { Network, Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { IPAMConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isOver } from "../task-states.js";
import { contains, type IpAddress, type IpFamily, type IpRange, parseAddress, parseRange } from "./address.js";
import { addressKey, hasLostNetworks, reservedAddresses, sharesAddress, type TaskAddress } from "./slot-addresses.js";

export type ByFamily = Record<IpFamily, number>;

/** The objects that can hold addresses. */
export interface Holders {
  readonly tasks: Iterable<Task>;
  readonly nodes: Iterable<Node>;
  readonly services: Iterable<Service>;
}

export interface AddressUse {
  readonly family: IpFamily;
  readonly used: number;
  /** The number of addresses that the network gives out. */
  readonly limit: number;
}

export interface Subnet {
  readonly range: IpRange;
  /** The number of addresses that can be allocated. */
  readonly size: number;
  /** The number of addresses that never are: the subnet's own, the gateway and the auxiliary ones. */
  readonly reserved: number;
}

/** The type by which a client asks for the use of a network's subnets; see address_use.proto. */
export const ADDRESS_USE_TYPE = "type.googleapis.com/tswarm.v1.NetworkAddressUse";

/** The allocator numbers the addresses of a subnet with 32 bits. */
const MAX_SIZE = 2n ** 32n;

/** Stored objects never change, and parsing a thousand subnets would take most of a scrape. */
const subnets = new WeakMap<IPAMConfig, Subnet | undefined>();

/** Visits every address that is held. The tasks of a lost node hold theirs until they are given up. */
export function eachHeldAddress(
  { tasks, nodes, services }: Holders,
  visit: (networkId: string, address: string) => void,
): void {
  const attach = (attachments: Task["networks"]): void => {
    for (const { network, addresses } of attachments) for (const one of addresses) visit(network?.id ?? "", one);
  };
  // Two tasks of a slot may hold one address. That is rare, so only the tasks of such services are compared.
  const live = [...tasks].filter((task) => !isOver(task));
  const sharing = new Set(live.flatMap((task) => (sharesAddress(task) || hasLostNetworks(task) ? task.serviceId : [])));
  const distinct = new Map<string, TaskAddress>();
  for (const task of live) {
    if (!sharing.has(task.serviceId)) attach(task.networks);
    else for (const one of reservedAddresses(task)) distinct.set(addressKey(one), one);
  }
  for (const { networkId, address } of distinct.values()) visit(networkId, address);
  for (const node of nodes) attach(node.attachments);
  for (const { endpoint } of services) {
    for (const { networkId, addr } of endpoint?.virtualIps ?? []) if (addr !== "") visit(networkId, addr);
  }
}

/** Counts the addresses that are held, by the id of their network. A network of which none is held is missing. */
export function countHeld(holders: Holders): ReadonlyMap<string, ByFamily> {
  const held = new Map<string, ByFamily>();
  eachHeldAddress(holders, (networkId, address) => {
    let counts = held.get(networkId);
    if (!counts) {
      counts = { 4: 0, 6: 0 };
      held.set(networkId, counts);
    }
    counts[familyOf(address)]++;
  });
  return held;
}

export function familyOf(text: string): IpFamily {
  return text.includes(":") ? 6 : 4;
}

/** Returns the use of each family that a network has, IPv4 first. The cluster allocates none on a node's network. */
export function addressUseOf({ id, ipam }: Network, held: ReadonlyMap<string, ByFamily>): readonly AddressUse[] {
  const limits: ByFamily = { 4: 0, 6: 0 };
  for (const { range, size } of (ipam?.configs ?? []).flatMap((config) => subnetOf(config) ?? [])) {
    limits[range.family] += size;
  }
  return ([4, 6] as const).flatMap((family) =>
    limits[family] > 0 ? { family, used: held.get(id)?.[family] ?? 0, limit: limits[family] } : [],
  );
}

/** Returns the family that runs out first. A task takes an address of each. */
export function scarcest(uses: readonly AddressUse[]): AddressUse | undefined {
  return uses.toSorted((a, b) => a.limit - a.used - (b.limit - b.used))[0];
}

/** Writes "12 of 253 addresses (4%)". The share is rounded down, so that only a full network has 100%. */
export function addressUseText({ family, used, limit }: AddressUse): string {
  return `${used} of ${limit} ${family === 6 ? "IPv6 " : ""}addresses (${Math.floor((100 * used) / limit)}%)`;
}

/** @returns undefined for a configuration without a valid subnet */
export function subnetOf(config: IPAMConfig): Subnet | undefined {
  if (!subnets.has(config)) subnets.set(config, measured(config));
  return subnets.get(config);
}

function measured(config: IPAMConfig): Subnet | undefined {
  const range = parseRange(config.subnet);
  if (!range) return undefined;
  const { first, last } = parseRange(config.range) ?? range;
  const end = last - first < MAX_SIZE ? last + 1n : first + MAX_SIZE;
  const named = [config.gateway, ...Object.values(config.reserved)].flatMap((text) => parseAddress(text) ?? []);
  const inSubnet = [...subnetAddresses(range), ...named].filter((address) => contains(range, address));
  const reserved = [...new Set(inSubnet.map(({ value }) => value))];
  const size = Number(end - first) - reserved.filter((value) => value >= first && value < end).length;
  return { range, size, reserved: reserved.length };
}

/**
 * The addresses that a subnet reserves. For IPv4, these are the network's own address and the broadcast address, which
 * /31 and /32 do not have; for IPv6, it is the routers' anycast address (RFC 4291, 2.6.1).
 */
function subnetAddresses({ family, first, last, length }: IpRange): readonly IpAddress[] {
  if (family === 6) return length < 127 ? [{ family, value: first }] : [];
  return length < 31 ? [first, last].map((value) => ({ family, value })) : [];
}
