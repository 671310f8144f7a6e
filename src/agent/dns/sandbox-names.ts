/**
 * Resolves names inside one sandbox: on its networks in their order, then among its own names, then in its LAN. A pure lookup over shared zones.
 *
 * The candidates are tried in Docker's order: the whole name, then the name split at every dot into a name and one of the
 * sandbox's networks ("a.b.c" as "a" on network "b.c", then "a.b" on "c"). A service of the task's own group or stack comes before all others
 * with that name. The ingress network has no names. IPv6 addresses are looked up first on the networks that have IPv6: a network without it can only say that a name exists.
 */

import { bareAddress, type IpRange, includes, rangeAround } from "../../model/network/address.js";
import { readLink } from "../../model/network/container-links.js";
import type { EngineDns } from "../../model/network/engine-dns.js";
import type { Ipv6Egress } from "../../model/network/ipv6-egress.js";
import type { TaskLists } from "../../model/network/task-allow-lists.js";
import type { ServiceRow } from "../cluster-view.js";
import { CLASS_ANY, CLASS_IN, TYPE } from "./constants.js";
import { type LanTask, lookUpInLan, reverseInLan } from "./lan-names.js";
import { nameKey } from "./name.js";
import type { Query } from "./query.js";
import { type NameRecords, NO_RECORDS, type RecordSet, recordSet } from "./record-set.js";
import { readReverseName, singleAddress } from "./reverse-name.js";
import { type NetworkZone, TASK_TTL_SECONDS } from "./zone.js";

export interface SandboxNetwork {
  readonly id: string;
  readonly name: string;
  /** The IPv4 subnet, such as "10.0.1.0/24". */
  readonly subnet: string;
  /** The IPv6 subnet, such as "fd00:1::/64", on a network of both families. */
  readonly subnet6?: string;
  readonly ingress: boolean;
}

export interface SandboxTask extends LanTask {
  readonly id: string;
  readonly serviceId?: string;
  readonly hasComposeMeaning?: boolean;
  /** The task's own search domains; the host's when absent. */
  readonly searchDomains?: readonly string[];
  /** The IPv4 address of the task's own names where it is on no network that has names. */
  readonly ownAddress?: string | undefined;
  /** The task's own name servers, for names that the cluster does not know; the host's when absent. */
  readonly nameServers?: readonly string[];
  /** What takes the place of the host's settings. */
  readonly engineDns?: EngineDns;
  /** Whether the task can send its traffic through a tunnel of its own. Its queries then leave from its sandbox. */
  readonly administersNetwork?: boolean;
  /** Whether its sandbox has a default route. */
  readonly hasWayOut?: boolean;
  readonly ipv6Egress?: Ipv6Egress;
  /** Whether none of its networks in the cluster lets the host ask name servers for it. */
  readonly hasClosedDns?: boolean;
  readonly allowTo?: TaskLists["allowTo"];
  /** Whether no query of the task may leave the node. */
  readonly isConfined?: boolean;
  /** The ports of the engine's resolver in the sandbox, which is asked first for names that the cluster does not know. */
  readonly shared?: { readonly resolver?: { readonly udp: number; readonly tcp: number } };
  readonly attachments: readonly {
    readonly networkId: string;
    readonly addressPrefix: string;
    readonly addressPrefix6?: string;
    readonly links?: readonly string[];
  }[];
}

export type Resolution =
  | { readonly kind: "addresses"; readonly records: RecordSet; readonly isAmbiguous?: boolean }
  /** The name that answers a PTR query, without final dot. */
  | { readonly kind: "pointer"; readonly name: string; readonly ttlSeconds: number }
  /** The name is the cluster's, but has no records of the requested type. */
  | { readonly kind: "empty" }
  /** The name could only be the cluster's, and does not exist. */
  | { readonly kind: "no-such-name" }
  /** The name does not belong to the cluster. */
  | { readonly kind: "foreign" }
  /** The query is neither answered nor forwarded. */
  | { readonly kind: "refused" };

const EMPTY: Resolution = { kind: "empty" };
const NO_SUCH_NAME: Resolution = { kind: "no-such-name" };
const FOREIGN: Resolution = { kind: "foreign" };
const REFUSED: Resolution = { kind: "refused" };

interface NamedNetwork {
  readonly id: string;
  readonly name: string;
  readonly key: string;
  readonly subnets: readonly IpRange[];
}

export class SandboxNames {
  readonly #networks: readonly NamedNetwork[];
  /** The same networks, those with IPv6 first. */
  readonly #ipv6First: readonly NamedNetwork[];
  readonly #task: SandboxTask;
  readonly #ownKeys: readonly string[];
  readonly #zone: (networkId: string) => NetworkZone;
  readonly #lanTasks: () => readonly LanTask[];

  /**
   * Creates the view of the zones that one task has.
   * @param zone returns the current zone of a network; an empty one for an unknown network
   * @param nodeTasks returns the current tasks of the node
   */
  constructor(
    task: SandboxTask,
    networks: readonly SandboxNetwork[],
    zone: (networkId: string) => NetworkZone,
    nodeTasks: () => readonly LanTask[] = () => [],
  ) {
    this.#lanTasks = task.lan ? nodeTasks : () => [];
    this.#zone = zone;
    this.#task = task;
    this.#networks = networks
      .filter((network) => !network.ingress)
      .map(({ id, name, subnet, subnet6 }) => ({
        id,
        name,
        key: nameKey(name),
        subnets: [subnet, subnet6 ?? ""].flatMap((text) => rangeAround(text) ?? []),
      }));
    const hasIpv6 = ({ subnets }: NamedNetwork) => subnets.length > 1;
    this.#ipv6First = [...this.#networks.filter(hasIpv6), ...this.#networks.filter((network) => !hasIpv6(network))];
    this.#ownKeys = [task.name, task.hostname].filter((name) => name !== "").map(nameKey);
  }

  resolve(query: Pick<Query, "key" | "type" | "class">): Resolution {
    const { key, type } = query;
    if (query.class !== CLASS_IN && query.class !== CLASS_ANY) return REFUSED;
    if (type === TYPE.AXFR || type === TYPE.IXFR) return REFUSED;
    const records = this.#lookupLinked(key) ?? this.#lookup(key, type === TYPE.AAAA ? this.#ipv6First : this.#networks);
    if (records) {
      const asked = recordsOfType(records, type);
      if (asked.addresses.length === 0) return EMPTY;
      return { kind: "addresses", records: asked, ...(this.#isAmbiguous(key) && { isAmbiguous: true }) };
    }
    const range = readReverseName(key);
    if (range) return this.#reverse(range, type);
    return this.#task.isConfined ? NO_SUCH_NAME : FOREIGN;
  }

  /** The alias of a link comes before every other name. */
  #lookupLinked(key: string): NameRecords | undefined {
    for (const { networkId, links } of this.#task.attachments) {
      const link = links?.map(readLink).find(({ alias }) => nameKey(alias) === key);
      const records = link && this.#zone(networkId).lookup(nameKey(link.name));
      if (records) return records;
    }
    return undefined;
  }

  #lookup(key: string, networks: readonly NamedNetwork[]): NameRecords | undefined {
    for (const { id } of networks) {
      const records = this.#lookupNearby(id, key);
      if (records) return records;
    }
    let fallback: NameRecords | undefined;
    for (const { id } of networks) {
      const records = this.#zone(id).lookup(key);
      if (records && !records.isFallback) return records;
      fallback ??= records;
    }
    for (let dot = key.indexOf("."); dot >= 0; dot = key.indexOf(".", dot + 1)) {
      for (const network of this.#networks) {
        if (network.key.length !== key.length - dot - 1 || !key.endsWith(network.key)) continue;
        const name = key.slice(0, dot);
        const found = this.#lookupNearby(network.id, name) ?? this.#zone(network.id).lookup(name);
        const records = found && !found.isFallback ? found : (this.#lookupOwn(name, network) ?? found);
        if (records) return records;
      }
    }
    const own = this.#lookupOwn(key, networks[0]);
    const inLan = lookUpInLan(key, this.#task, this.#lanTasks());
    // Without an overlay network, the task's own address is only a stand-in for the one in the LAN.
    return networks.length === 0 ? (inLan ?? own) : (own ?? fallback ?? inLan);
  }

  /** Gives the task its own address for its own names, in whatever state it is. */
  #lookupOwn(key: string, network: NamedNetwork | undefined): NameRecords | undefined {
    if (!this.#ownKeys.includes(key)) return undefined;
    const { attachments, ownAddress } = this.#task;
    const { addressPrefix = ownAddress, addressPrefix6 } =
      attachments.find((one) => one.networkId === network?.id) ?? {};
    if (addressPrefix === undefined) return undefined;
    return {
      four: recordSet([bareAddress(addressPrefix)], TASK_TTL_SECONDS, 4),
      six: addressPrefix6 === undefined ? NO_RECORDS : recordSet([bareAddress(addressPrefix6)], TASK_TTL_SECONDS, 6),
    };
  }

  /** Looks among the services of the task's group, and then of its stack. */
  #lookupNearby(networkId: string, key: string): NameRecords | undefined {
    const zone = this.#zone(networkId);
    const sibling = zone.lookupInGroup(key, this.#task);
    if (sibling) return sibling;
    const holders = zone.holders(key);
    const own = holders.filter((row) => this.#isOfStack(row));
    if (own.length === 0) return zone.lookupOwn(key, holders, this.#task);
    return zone.lookupOwn(key, own, this.#task) ?? zone.lookupAmong(key, own);
  }

  /** Rows name no stack, since Docker's could not. But a stack's service is called STACK_NAME, and has NAME as an alias. */
  #isOfStack({ name, aliases }: ServiceRow): boolean {
    const { stack } = this.#task;
    return stack !== undefined && aliases.some((alias) => name === `${stack}_${alias}`);
  }

  /** Returns whether several services have a name, and none of them is of the task's stack. */
  #isAmbiguous(key: string): boolean {
    const holders = this.#networks.flatMap(({ id }) => this.#zone(id).holders(key));
    return (
      holders.some((row) => row.serviceId !== holders[0]!.serviceId) && !holders.some((row) => this.#isOfStack(row))
    );
  }

  #reverse(range: IpRange, type: number): Resolution {
    const address = singleAddress(range);
    const name = address && this.#nameOf(address);
    if (name) {
      return type === TYPE.PTR || type === TYPE.ANY ? { kind: "pointer", name, ttlSeconds: TASK_TTL_SECONDS } : EMPTY;
    }
    const isOurs = this.#networks.some(({ subnets }) => subnets.some((subnet) => includes(subnet, range)));
    return isOurs || this.#task.isConfined ? NO_SUCH_NAME : FOREIGN;
  }

  #nameOf(address: string): string | undefined {
    for (const network of this.#networks) {
      const owner = this.#hasAddress(address, network) ? this.#task.name : this.#zone(network.id).reverse(address);
      if (owner !== undefined) return `${owner}.${network.name}`;
    }
    return reverseInLan(address, this.#task, this.#lanTasks());
  }

  #hasAddress(address: string, network: NamedNetwork): boolean {
    const own = this.#task.attachments.find(({ networkId }) => networkId === network.id);
    return [own?.addressPrefix, own?.addressPrefix6].some((prefix) => prefix && bareAddress(prefix) === address);
  }
}

/** Selects the records of a type. One family is enough of an answer to ANY (RFC 8482 §4.1). */
function recordsOfType({ four, six }: NameRecords, type: number): RecordSet {
  if (type === TYPE.A) return four;
  if (type === TYPE.AAAA) return six;
  if (type !== TYPE.ANY) return NO_RECORDS;
  return four.addresses.length > 0 ? four : six;
}
