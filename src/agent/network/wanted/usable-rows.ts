/**
 * Chooses the rows of a network that the kernel can be given together. Pure.
 *
 * Rows come from several sources, at different times, and those of Docker's nodes are unsigned. Docker also reuses an address or a port at once. So a
 * row may be malformed or contradict another one, which must cost that row alone.
 */
import { parsePrefix, readIpv4 } from "../../../../overlay/ipv4.js";
import { isIpv6, isSubnetAddress6 } from "../../../../overlay/ipv6.js";
import { isUnicastMac } from "../../../../overlay/mac-address.js";
import { EndpointState, type ServicePort } from "../../../api/generated/tswarm/v1/link.js";
import { compareBytes } from "../../../model/text/format.js";
import type { Endpoint, ServiceRow } from "../../cluster-view.js";
import type { NetworkFacts } from "../network-facts.js";
import { transportProtocol } from "./virtual-services.js";

export interface NetworkRows {
  readonly endpoints: readonly Endpoint[];
  readonly services: readonly ServiceRow[];
}

export interface UsableRows extends NetworkRows {
  /** One line for each row, or part of a row, that was left out. */
  readonly ignored: readonly string[];
}

export interface RowContext {
  readonly nodeId: string;
  readonly tunnelAddress?: string;
  /** Undefined while the node does not know the network. */
  readonly network: Pick<NetworkFacts, "subnet" | "gatewayPrefix"> | undefined;
}

/** 1.0.0.0 and 224.0.0.0: the addresses of hosts lie between them. */
const FIRST_UNICAST = 0x01000000;
const FIRST_MULTICAST = 0xe0000000;

/** Returns the usable rows. A row that needs no change stays the same object. */
export function usableRows(rows: NetworkRows, context: RowContext): UsableRows {
  const choice = new Choice(context);
  const preferred = rows.endpoints.toSorted((a, b) => compareEndpoints(a, b, context.nodeId));
  const endpoints = preferred.flatMap((row) => choice.endpoint(row) ?? []);
  // The row of a service that Docker has removed lasts as long as its tasks drain, and a new service may have its address or port by then.
  const serving = new Set(endpoints.filter(isActive).map(({ serviceId }) => serviceId));
  const rank = ({ serviceId }: ServiceRow) => Number(serving.has(serviceId));
  const services = rows.services
    .toSorted((a, b) => rank(b) - rank(a) || compareBytes(a.serviceId, b.serviceId))
    .map((row) => choice.service(row));
  return { endpoints, services, ignored: choice.ignored };
}

/** Orders the node's own rows first, then signed ones, then those that serve, then the newer. */
function compareEndpoints(a: Endpoint, b: Endpoint, nodeId: string): number {
  const rank = (row: Endpoint) => (row.isDocker ? 0 : row.nodeId === nodeId ? 4 : 2) + Number(isActive(row));
  return rank(b) - rank(a) || b.revision - a.revision || compareBytes(a.id, b.id);
}

function isActive({ state }: Endpoint): boolean {
  return state === EndpointState.ENDPOINT_ACTIVE;
}

/** Takes rows in the order of preference, and remembers what they use. */
class Choice {
  readonly ignored: string[] = [];
  readonly #context: RowContext;
  /** The lowest and the highest address that an endpoint or a service can have. */
  readonly #range: readonly [number, number];
  /** Who has each address, MAC address and port. */
  readonly #holders = new Map<string, Endpoint | string>();

  constructor(context: RowContext) {
    const { network } = context;
    const subnet = network && parsePrefix(network.subnet);
    const base = subnet && readIpv4(subnet.address)!;
    this.#context = context;
    this.#range = subnet ? [base! + 1, base! + 2 ** (32 - subnet.length) - 1] : [FIRST_UNICAST, FIRST_MULTICAST - 1];
    if (network) this.#holders.set(network.gatewayPrefix.split("/")[0]!, "the network's gateway");
  }

  endpoint(row: Endpoint): Endpoint | undefined {
    const { address, address6, mac } = row;
    const problem =
      this.#addressProblem(address) ??
      (isUnicastMac(mac) ? this.#taken(mac) : `${quoted(mac)} is not a unicast MAC address`) ??
      this.#tunnelProblem(row);
    if (!this.#accepts(row, problem)) return undefined;
    this.#holders.set(address, row).set(mac, row);
    if (address6 === "" || this.#claim(row, address6, this.#address6Problem(address6))) return row;
    return { ...row, address6: "" };
  }

  /** Returns the row without the addresses and ports that it cannot have. */
  service(row: ServiceRow): ServiceRow {
    const name = `service ${quoted(row.name)}`;
    const keep = (address: string, problemOf: (address: string) => string | undefined) =>
      address === "" || this.#claim(name, address, problemOf(address)) ? address : "";
    const virtualAddress = keep(row.virtualAddress, (address) => this.#virtualAddressProblem(address));
    const virtualAddress6 = keep(row.virtualAddress6, (address) => this.#address6Problem(address));
    const isUsable = ({ protocol, publishedPort }: ServicePort) => {
      const port = `port ${publishedPort}/${transportProtocol(protocol)}`;
      const isPort = Number.isInteger(publishedPort) && publishedPort >= 1 && publishedPort <= 65535;
      return this.#claim(name, port, isPort ? this.#taken(port) : `${port} does not exist`);
    };
    const ports = row.ports.filter(isUsable);
    const restricted = row.restricted && { restricted: { ports: row.restricted.ports.filter(isUsable) } };
    const guarded = row.guarded && { guarded: { ...row.guarded, ports: row.guarded.ports.filter(isUsable) } };
    const isWhole =
      virtualAddress === row.virtualAddress &&
      virtualAddress6 === row.virtualAddress6 &&
      ports.length === row.ports.length &&
      restricted?.restricted.ports.length === row.restricted?.ports.length &&
      guarded?.guarded.ports.length === row.guarded?.ports.length;
    return isWhole ? row : { ...row, virtualAddress, virtualAddress6, ports, ...restricted, ...guarded };
  }

  #addressProblem(address: string): string | undefined {
    const number = readIpv4(address);
    if (number === undefined) return `${quoted(address)} is not an IPv4 address`;
    const [lowest, highest] = this.#range;
    return number < lowest || number > highest ? `${address} is outside of the subnet` : this.#taken(address);
  }

  /** An unsigned row cannot take a service's address away. */
  #virtualAddressProblem(address: string): string | undefined {
    const holder = this.#holders.get(address);
    return typeof holder === "object" && holder.isDocker ? undefined : this.#addressProblem(address);
  }

  #address6Problem(address: string): string | undefined {
    return isSubnetAddress6(address) ? this.#taken(address) : `${quoted(address)} is not an IPv6 address`;
  }

  #tunnelProblem({ nodeId, tunnelAddress: address, isDocker }: Endpoint): string | undefined {
    const { nodeId: self, tunnelAddress: own } = this.#context;
    if (nodeId === self && !isDocker) return undefined;
    if (isDocker && (nodeId === self || address === own))
      return "the entry is left over from before this node was migrated from Docker Swarm";
    const number = readIpv4(address) ?? 0;
    const isHost = isIpv6(address) ? isSubnetAddress6(address) : number >= FIRST_UNICAST && number < FIRST_MULTICAST;
    const isReachable = isHost && (own === undefined || isIpv6(own) === isIpv6(address));
    return isReachable ? undefined : `no tunnel leads to ${quoted(address)}`;
  }

  #taken(value: string): string | undefined {
    const holder = this.#holders.get(value);
    return holder && `${value} belongs to ${nameOf(holder)}`;
  }

  #claim(holder: Endpoint | string, value: string, problem: string | undefined): boolean {
    if (problem === undefined) this.#holders.set(value, holder);
    return this.#accepts(holder, problem);
  }

  #accepts(holder: Endpoint | string, problem: string | undefined): boolean {
    const what = typeof holder === "string" ? "an address or port" : "an address";
    if (problem !== undefined) this.ignored.push(`${what} of ${nameOf(holder)}, because ${problem}`);
    return problem === undefined;
  }
}

function nameOf(holder: Endpoint | string): string {
  if (typeof holder === "string") return holder;
  const { taskName, id, nodeId, isDocker } = holder;
  return `task ${quoted(taskName || id)}${isDocker ? ` on Docker's node ${quoted(nodeId)}` : ""}`;
}

/** Keeps text that another node has chosen short, and on one line. */
function quoted(text: string): string {
  return JSON.stringify(text.slice(0, 100));
}
