/** Allocates the subnets, VXLAN ids and addresses of all networks. */

import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  IPAMConfig_AddressFamily as AddressFamily,
  type IPAMConfig,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  contains,
  formatIp,
  formatRange,
  type IpFamily,
  type IpRange,
  parseAddress,
  parseRange,
} from "../../model/network/address.js";
import { AddressPool } from "./address-pool.js";
import { AllocationError } from "./allocation-error.js";
import { LastSlots } from "./last-slots.js";
import { readVni, readVnis, spareBySubnet, spareOf, VNI_OPTION, withSpare } from "./network-record.js";
import { SubnetPool, type SubnetSource } from "./subnet-pool.js";
import { VxlanIds } from "./vxlan-ids.js";

export interface HeldAddress {
  readonly networkId: string;
  /** The address with its prefix length, such as "10.0.1.4/24". */
  readonly address: string;
  /** Whether another task of the same slot held the address when it was taken. */
  readonly isShared?: boolean;
  /** Whether it was requested, and so may have skipped its quarantine. */
  readonly isChosen?: boolean;
}

/** The slot of a task that asks for addresses. */
export interface AskingSlot {
  readonly key: string;
  /** Returns the addresses that the task may share with others of the slot. */
  readonly sharable: () => readonly HeldAddress[];
}

export interface TakeOptions {
  /** Addresses that are requested, such as "10.0.1.4" or "10.0.1.4/24". */
  readonly chosen?: readonly string[];
  /** The families of which one address each is taken; undefined for all that the network has. */
  readonly families?: readonly IpFamily[];
  /** The name of the service that asks, which gets the addresses that this name had before, while nothing else has taken them. */
  readonly name?: string | undefined;
  /** When the network is full, the task gets an address of this slot. */
  readonly slot?: AskingSlot | undefined;
}

interface NetworkPool {
  readonly name: string;
  /** Docker gives a network one VXLAN id for each subnet. */
  readonly vnis: readonly number[];
  readonly pools: readonly AddressPool[];
  /** The families of the network's pools. */
  readonly families: readonly IpFamily[];
  /** The pools of those families that have only one. */
  readonly only: Readonly<Partial<Record<IpFamily, AddressPool>>>;
  /** The virtual IPs of removed services, each with its service's name; the oldest come first. */
  readonly formerNames: Map<string, string>;
  readonly lastSlots: LastSlots;
  /** How many holders an address has besides the first. */
  readonly sharers: Map<string, number>;
}

/** Bounds the memory for a network whose services have ever new names. */
const MAX_FORMER_NAMES = 4096;

export class NetworkPools {
  /** How much later than usual the quarantine of an address begins that is released now, or that an earlier leader may have released. */
  quarantineDelayMs = 0;
  readonly #subnets: SubnetPool;
  readonly #vnis = new VxlanIds();
  readonly #networks = new Map<string, NetworkPool>();

  constructor(sources: readonly SubnetSource[]) {
    this.#subnets = new SubnetPool(sources);
  }

  /**
   * Registers a network that has its subnets and VXLAN id already; its addresses are claimed afterwards.
   * @throws AllocationError when another network has them
   */
  restore(network: Network, nowMs: number): void {
    const written = readVnis(network.driverState?.options);
    if (written.length === 0) throw new AllocationError(`network ${nameOf(network)} has no VXLAN ID`);
    const spare = spareBySubnet(network);
    const vnis: number[] = [];
    try {
      for (const vni of written) {
        this.#vnis.restore(vni);
        vnis.push(vni);
      }
      for (const pool of this.#open(network, network.ipam?.configs ?? [], vnis)) {
        pool.restore(
          spareOf(network) === "" ? undefined : (spare.get(pool.text) ?? ""),
          nowMs + this.quarantineDelayMs,
        );
      }
    } catch (error) {
      this.#subnets.release(network.id);
      for (const vni of vnis) this.#vnis.release(vni);
      throw error;
    }
  }

  /** Ends the restoration, when all addresses that are held have been claimed. */
  finishRestore(): void {
    for (const { pools } of this.#networks.values()) for (const pool of pools) pool.finishRestore();
  }

  /**
   * Allocates what a network's specification leaves open: subnets, gateways and the VXLAN id.
   * @param avoided subnets to which nodes have other routes
   * @returns the network with `ipam` and `driverState`
   * @throws AllocationError when something is not available; nothing is taken then
   */
  allocate(network: Network, avoided: readonly IpRange[] = []): Network {
    const options = network.spec?.driverConfig?.options ?? {};
    const chosen = readVni(options);
    if (chosen !== undefined) this.#vnis.claim(chosen);
    const vni = chosen ?? this.#vnis.take();
    try {
      const configs = wantedConfigs(network).map((config) => this.#complete(network, config, avoided));
      for (const pool of this.#open(network, configs, [vni])) pool.begin();
      const driver = network.spec?.ipam?.driver ?? { name: "default", options: {} };
      const allocated = {
        ...network,
        ipam: { driver, configs },
        driverState: { name: "overlay", options: { ...options, [VNI_OPTION]: String(vni) } },
      };
      return withSpare(allocated, this.spareOf(network.id));
    } catch (error) {
      this.#subnets.release(network.id);
      this.#vnis.release(vni);
      throw error;
    }
  }

  release(networkId: string): void {
    const network = this.#networks.get(networkId);
    if (!network) return;
    this.#networks.delete(networkId);
    this.#subnets.release(networkId);
    for (const vni of network.vnis) this.#vnis.release(vni);
  }

  /** The spare addresses of a network as text, which must be written together with whatever is allocated from it. */
  spareOf(networkId: string): string {
    // An empty list is written too, because a missing one tells the next leader that it may choose.
    return (this.#networks.get(networkId)?.pools ?? []).map(({ text, spare }) => `${text}=${spare}`).join(";");
  }

  /**
   * Takes addresses of a network, one of each family.
   * @returns addresses such as "10.0.1.4/24", IPv4 first
   * @throws AllocationError when one is not free now; nothing is taken then
   */
  takeAddresses(
    networkId: string,
    nowMs: number,
    { chosen = NONE, families, name, slot }: TakeOptions = ANY,
  ): readonly HeldAddress[] {
    const network = this.#network(networkId);
    const taken: HeldAddress[] = [];
    try {
      for (const family of families ?? network.families) {
        const asked = chosen.length > 0 ? chosen.find((text) => parseAddress(text)?.family === family) : undefined;
        const address =
          asked === undefined
            ? (this.#takeFormer(networkId, name, family) ?? takeNext(network, family, nowMs))
            : this.#takeChosen(networkId, network, asked);
        if (address === undefined) {
          const ofSlot = slot && this.#takeOfSlot(networkId, slot, family);
          if (!ofSlot) throw exhaustion(networkId, network, family, nowMs);
          taken.push(ofSlot);
          continue;
        }
        if (network.formerNames.get(address) !== name) network.formerNames.delete(address);
        network.lastSlots.forget(address);
        taken.push(asked === undefined ? { networkId, address } : { networkId, address, isChosen: true });
      }
      return taken;
    } catch (error) {
      for (const held of taken) this.giveBackAddress(held, nowMs);
      throw error;
    }
  }

  /** Notes the virtual IP of a service that is removed. Clients such as nginx keep using it for the next service of that name. */
  rememberName(networkId: string, address: string, name: string): void {
    const names = this.#networks.get(networkId)?.formerNames;
    if (!names) return;
    names.delete(address);
    names.set(address, name);
    if (names.size > MAX_FORMER_NAMES) names.delete(names.keys().next().value!);
  }

  /** Takes the address that a name had last. It needs no quarantine, since whatever still knows it means that name. */
  #takeFormer(networkId: string, name: string | undefined, family: IpFamily): string | undefined {
    if (name === undefined) return undefined;
    const isOwn = ([address, former]: [string, string]) => former === name && parseAddress(address)?.family === family;
    const [address] = [...this.#network(networkId).formerNames].findLast(isOwn) ?? [];
    return this.#reclaim(networkId, address);
  }

  /** Takes an address that a slot has released or holds. It needs no quarantine either: it means the same service. */
  #takeOfSlot(networkId: string, slot: AskingSlot, family: IpFamily): HeldAddress | undefined {
    for (const address of this.#network(networkId).lastSlots.addressesOf(slot.key, family)) {
      if (this.#reclaim(networkId, address) !== undefined) return { networkId, address };
    }
    const held = slot
      .sharable()
      .find((one) => one.networkId === networkId && parseAddress(one.address)?.family === family);
    if (!held) return undefined;
    this.shareAddress(networkId, held.address);
    return { ...held, isShared: true };
  }

  /** Takes an address although it may be in quarantine. @returns undefined when it is in use */
  #reclaim(networkId: string, address: string | undefined): string | undefined {
    try {
      if (address !== undefined) this.claimAddress(networkId, address);
      return address;
    } catch (error) {
      if (error instanceof AllocationError) return undefined;
      throw error;
    }
  }

  /** How many addresses can be allocated now, in the family that has the fewest. */
  available(networkId: string, nowMs: number): number {
    const network = this.#networks.get(networkId);
    if (!network) return 0;
    const counts = network.families.map((family) =>
      poolsOf(network, family).reduce((sum, pool) => sum + pool.available(nowMs), 0),
    );
    return Math.min(...counts);
  }

  /**
   * Registers an address that is in use.
   * @throws AllocationError when it is in use already
   */
  claimAddress(networkId: string, address: string): void {
    const pool = this.#poolOf(networkId, address);
    if (!pool) throw new AllocationError(`${address} is not an address of network ${this.#network(networkId).name}`);
    pool.claim(address);
  }

  /** Registers one more holder of an address that is in use. Its quarantine begins when the last one releases it. */
  shareAddress(networkId: string, address: string): void {
    const { sharers } = this.#network(networkId);
    sharers.set(address, (sharers.get(address) ?? 0) + 1);
  }

  /** @param slot the key of the slot whose task has held the address */
  releaseAddress(networkId: string, address: string, nowMs: number, slot?: string): void {
    const network = this.#networks.get(networkId);
    if (!network || leaveSharers(network, address)) return;
    if (slot !== undefined) network.lastSlots.remember(address, slot);
    this.#poolOf(networkId, address)?.release(address, nowMs + this.quarantineDelayMs);
  }

  /** Puts back an address that was never used. One that has skipped its quarantine returns there. */
  giveBackAddress({ networkId, address, isChosen }: HeldAddress, nowMs: number): void {
    const network = this.#networks.get(networkId);
    const wasKnown =
      network?.sharers.has(address) || network?.lastSlots.has(address) || network?.formerNames.has(address);
    if (isChosen || wasKnown) {
      this.releaseAddress(networkId, address, nowMs);
    } else this.#poolOf(networkId, address)?.giveBack(address, nowMs);
  }

  /** When more addresses of a network become available; undefined when none is quarantined. */
  nextWakeMs(networkId: string, nowMs: number): number | undefined {
    const times = (this.#networks.get(networkId)?.pools ?? []).flatMap((pool) => pool.nextWakeMs(nowMs) ?? []);
    return times.length > 0 ? Math.min(...times) : undefined;
  }

  /** The pool that an address belongs to; undefined also when the network was removed, and its addresses with it. */
  #poolOf(networkId: string, text: string): AddressPool | undefined {
    const network = this.#networks.get(networkId);
    const family = text.includes(":") ? 6 : 4;
    const pool = network?.only[family];
    if (pool || !network) return pool;
    const address = parseAddress(text);
    return network.pools.find(({ subnet }) => address !== undefined && contains(subnet, address));
  }

  #network(networkId: string): NetworkPool {
    const network = this.#networks.get(networkId);
    if (!network)
      throw new AllocationError({ kind: "no-subnet", network: networkId }, { kind: "subnet", id: networkId });
    return network;
  }

  #takeChosen(networkId: string, network: NetworkPool, text: string): string {
    const pool = this.#poolOf(networkId, text);
    const address = parseAddress(text);
    if (!pool || !address || !contains(pool.subnet, address)) {
      throw new AllocationError(`${text} is not an address of network ${network.name}`);
    }
    try {
      return pool.takeChosen(text);
    } catch (error) {
      if (!(error instanceof AllocationError)) throw error;
      throw new AllocationError(`${text} of network ${network.name}: ${error.message}`, {
        kind: "address",
        id: networkId,
      });
    }
  }

  #complete(network: Network, config: IPAMConfig, avoided: readonly IpRange[]): IPAMConfig {
    const asked = config.subnet === "" ? undefined : readRange(config.subnet, nameOf(network));
    if (asked) this.#claimSubnet(network, asked);
    const wanted = config.family === AddressFamily.IPV6 ? 6 : 4;
    const subnet = asked ?? this.#subnets.take(network.id, wanted, avoided, network.spec?.ingress);
    const gateway = config.gateway || formatIp(subnet.family, subnet.first + 1n);
    const family = subnet.family === 6 ? AddressFamily.IPV6 : AddressFamily.IPV4;
    return { ...config, family, subnet: formatRange(subnet), gateway };
  }

  /**
   * Creates the address pools of a network.
   * @param configs complete configurations; their subnets are claimed here unless the network holds them already
   */
  #open(network: Network, configs: readonly IPAMConfig[], vnis: readonly number[]): readonly AddressPool[] {
    const name = nameOf(network);
    const pools = configs.map((config) => {
      const subnet = readRange(config.subnet, name);
      if (this.#subnets.holderOf(subnet) !== network.id) this.#claimSubnet(network, subnet);
      const part = config.range === "" ? subnet : readRange(config.range, name);
      const excluded = [config.gateway, ...Object.values(config.reserved)].flatMap((text) => parseAddress(text) ?? []);
      return new AddressPool(subnet, part, excluded);
    });
    const families = ([4, 6] as const).filter((family) => pools.some(({ subnet }) => subnet.family === family));
    const only: Partial<Record<IpFamily, AddressPool>> = {};
    for (const family of families) {
      const own = pools.filter(({ subnet }) => subnet.family === family);
      if (own.length === 1) only[family] = own[0]!;
    }
    const holders = { formerNames: new Map(), lastSlots: new LastSlots(), sharers: new Map() };
    this.#networks.set(network.id, { name, vnis, pools, families, only, ...holders });
    return pools;
  }

  #claimSubnet(network: Network, subnet: IpRange): void {
    this.#subnets.claim(network.id, subnet, (id) => this.#networks.get(id)?.name ?? id);
  }
}

const NONE: readonly string[] = [];
const ANY: TakeOptions = {};
const NO_CHOICE: IPAMConfig = { family: AddressFamily.IPV4, subnet: "", range: "", gateway: "", reserved: {} };

/** Whether the network asks for a certain subnet. */
export function choosesSubnet({ spec }: Network): boolean {
  return spec?.ipam?.configs.some(({ subnet }) => subnet !== "") ?? false;
}

/** The subnets that the network is to have in each of its families, whether they are chosen or not. */
function wantedConfigs({ spec }: Network): readonly IPAMConfig[] {
  const asked = spec?.ipam?.configs ?? [];
  const isIpv6 = ({ family, subnet }: IPAMConfig) => family === AddressFamily.IPV6 || subnet.includes(":");
  const four = asked.filter((config) => !isIpv6(config));
  const six = spec?.ipv6Enabled ? asked.filter(isIpv6) : [];
  const noSix = spec?.ipv6Enabled ? [{ ...NO_CHOICE, family: AddressFamily.IPV6 }] : [];
  return [...(four.length > 0 ? four : [NO_CHOICE]), ...(six.length > 0 ? six : noSix)];
}

/** Takes one holder from an address that has several. @returns false when it has only one */
function leaveSharers({ sharers }: NetworkPool, address: string): boolean {
  const count = sharers.get(address);
  if (count === undefined) return false;
  if (count > 1) sharers.set(address, count - 1);
  else sharers.delete(address);
  return true;
}

function takeNext(network: NetworkPool, family: IpFamily, nowMs: number): string | undefined {
  const only = network.only[family]?.take(nowMs);
  if (only !== undefined) return only;
  for (const pool of network.pools) {
    const address = pool.subnet.family === family ? pool.take(nowMs) : undefined;
    if (address !== undefined) return address;
  }
  return undefined;
}

function exhaustion(networkId: string, network: NetworkPool, family: IpFamily, nowMs: number): AllocationError {
  const pools = poolsOf(network, family);
  const isQuarantined = pools.some((pool) => pool.nextWakeMs(nowMs) !== undefined);
  const remedy = isQuarantined ? "released addresses can be reused after a minute" : undefined;
  const subnets = pools.map(({ text }) => text).join(", ");
  const refusal = { kind: "no-address", network: network.name, subnets, remedy } as const;
  return new AllocationError(refusal, { kind: "address", id: networkId });
}

function poolsOf({ pools }: NetworkPool, family: IpFamily): readonly AddressPool[] {
  return pools.filter(({ subnet }) => subnet.family === family);
}

function readRange(text: string, network: string): IpRange {
  const range = parseRange(text);
  if (!range) throw new AllocationError(`"${text}" of network ${network} is not a valid subnet`);
  return range;
}

function nameOf(network: Network): string {
  return network.spec?.annotations?.name ?? network.id;
}
