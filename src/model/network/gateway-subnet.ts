/** Chooses and judges the subnet of a node's gateway bridge. No machine in it can talk to the host. Pure. */
import { formatRange, type IpRange, includes, overlaps, parseRange, rangeAround, rangeOf } from "./address.js";

/** Addresses that the host needs for something else. */
export interface AddressUse {
  /** A prefix or an address. */
  readonly prefix: string;
  /** Completes "it overlaps …". */
  readonly what: string;
  /** Whether an operator may give the bridge a part of them, as of a route to all of 10.0.0.0/8. */
  readonly isDivisible?: boolean;
}

/** An entry of the engine's `default-address-pools`. */
export interface AddressPool {
  readonly base: string;
  /** The prefix length of its subnets. */
  readonly size: number;
}

export interface GatewayHost {
  /** Without the two gateway bridges. */
  readonly uses: readonly AddressUse[];
  /** The engine's IPv4 pools; empty unless they are configured. */
  readonly pools: readonly AddressPool[];
  /** The subnet of `docker_gwbridge`. */
  readonly dockerSubnet?: string | undefined;
}

/** The candidates that come first, as in Docker: 172.18.0.0/16 … 172.31.0.0/16. */
export const DEFAULT_GATEWAY_SUBNETS: readonly string[] = Array.from(
  { length: 14 },
  (_, at) => `172.${18 + at}.0.0/16`,
);
const DOCKER0_SUBNET = "172.17.0.0/16";
/** Older swarms have their ingress network in 10.255.0.0/16. */
const FALLBACK_POOLS: readonly AddressPool[] = [
  { base: "192.168.0.0/16", size: 20 },
  { base: "10.254.0.0/16", size: 20 },
];
const RESERVED = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"];
const MIN_LENGTH = 8;
const MAX_LENGTH = 29;
/** A pool of tiny subnets is meant for networks of a few containers, but all tasks of the node share this bridge. */
const ROOMY_LENGTH = 24;

export const CHOOSE_GATEWAY = 'choose an unused subnet with "tsctl net gateway SUBNET"';

/** Whether a route leads to particular machines. VPNs replace the default route by 0.0.0.0/1 and 128.0.0.0/1. */
export function isSpecificRoute(destination: string): boolean {
  return (rangeOf(destination)?.length ?? 0) >= MIN_LENGTH;
}

/** Says why no host can have this subnet. */
export function invalidGatewaySubnet(text: string): string | undefined {
  const range = parseRange(text);
  const around = rangeAround(text);
  const example = around?.family === 4 ? formatRange(around) : "192.168.240.0/20";
  if (range?.family !== 4) return `${JSON.stringify(text)} is not an IPv4 subnet, such as ${example}`;
  if (range.length < MIN_LENGTH || range.length > MAX_LENGTH) {
    return `the prefix length of ${text} must be from ${MIN_LENGTH} to ${MAX_LENGTH}`;
  }
  const reserved = RESERVED.find((one) => overlaps(range, rangeOf(one)!));
  return reserved && `${text} overlaps the reserved range ${reserved}`;
}

/** Counts the tasks that fit beside the subnet's first and last address, the bridge and the ingress sandbox. */
export function gatewayCapacity(subnet: string): number {
  return 2 ** (32 - rangeOf(subnet)!.length) - 4;
}

/** Lists what a subnet overlaps. @param isChosen whether the operator has named it */
export function gatewayClashes(subnet: string, host: GatewayHost, isChosen: boolean): readonly string[] {
  const own = rangeOf(subnet)!;
  const clashes = (prefix: string, mayDivide = false): boolean => {
    const range = rangeOf(prefix);
    return range !== undefined && overlaps(own, range) && !(mayDivide && range.length < own.length);
  };
  const { uses, dockerSubnet = "" } = host;
  const docker = rangeOf(dockerSubnet);
  const isSetAside = isChosen || (docker !== undefined && includes(docker, own));
  const found = uses.filter(({ prefix, isDivisible }) => clashes(prefix, isSetAside && isDivisible));
  const ofDocker = clashes(dockerSubnet, true) ? [`docker_gwbridge (${dockerSubnet})`] : [];
  return [...new Set([...ofDocker, ...found.map(({ what }) => what)])];
}

export function describeGatewayClashes(status: {
  readonly subnet: string;
  readonly clashes: readonly string[];
}): string {
  // The clashes are part of released JSON, so a client is explained only here.
  const clients = status.clashes.filter((text) => /^the client \S+$/.test(text));
  const others = status.clashes.filter((text) => !clients.includes(text));
  const ofOthers = `the gateway bridge tswarm0 uses the subnet ${status.subnet}, which conflicts with ${others.join(", ")}, so packets to those addresses are lost`;
  const ofClients = `${clients.join(" and ")} cannot get replies from this host, because the subnet ${status.subnet} of the gateway bridge tswarm0 includes ${clients.length === 1 ? "the client's address" : "their addresses"}`;
  return [...(others.length > 0 ? [ofOthers] : []), ...(clients.length > 0 ? [ofClients] : [])].join("; ");
}

/** @returns undefined when no candidate is free */
export function chooseGatewaySubnet(host: GatewayHost): string | undefined {
  const used = host.uses.flatMap(({ prefix }) => rangeOf(prefix) ?? []);
  const docker = rangeOf(host.dockerSubnet ?? "");
  const taken = docker ? [docker, ...used] : used;
  const isFree = (subnet: string): boolean => !taken.some((other) => overlaps(rangeOf(subnet)!, other));
  if (docker && isCustomised(host, isFree)) return partOfDocker(host);
  const [defaults, pools] = host.pools.length > 0 ? [[], host.pools] : [DEFAULT_GATEWAY_SUBNETS, FALLBACK_POOLS];
  const roomy = pools.map(({ base, size }) => ({ base, size: Math.min(size, ROOMY_LENGTH) }));
  const ofPools = [...roomy, ...pools].flatMap((pool) => lastFree(pool, taken) ?? []);
  return defaults.find(isFree) ?? ofPools[0] ?? (docker && partOfDocker(host));
}

/** Whether `docker_gwbridge` has a subnet that the engine would not have given it. */
function isCustomised({ pools, dockerSubnet = "" }: GatewayHost, isFree: (subnet: string) => boolean): boolean {
  if (pools.length > 0) return !pools.some(({ base }) => includes(rangeOf(base)!, rangeOf(dockerSubnet)!));
  const at = DEFAULT_GATEWAY_SUBNETS.indexOf(dockerSubnet);
  return at < 0 ? dockerSubnet !== DOCKER0_SUBNET : DEFAULT_GATEWAY_SUBNETS.slice(0, at).some(isFree);
}

/**
 * The operator has set these addresses aside for this purpose. Docker's bridge keeps its route for the way back, so
 * ours needs a longer prefix: the upper half, or the third quarter if Docker's bridge has the last address.
 */
function partOfDocker(host: GatewayHost): string | undefined {
  const docker = rangeOf(host.dockerSubnet!)!;
  const first = (docker.first + docker.last + 1n) / 2n;
  return [1, 2]
    .map((bits) => formatRange({ ...docker, first, length: docker.length + bits }))
    .find((subnet) => !invalidGatewaySubnet(subnet) && gatewayClashes(subnet, host, true).length === 0);
}

/** Searches from the end, because LANs, the engine and the cluster all number their networks from the beginning. */
function lastFree({ base, size }: AddressPool, taken: readonly IpRange[]): string | undefined {
  if (size > MAX_LENGTH) return undefined;
  const pool = rangeOf(base)!;
  const step = 1n << BigInt(32 - size);
  for (let first = pool.last + 1n - step; first >= pool.first;) {
    const range: IpRange = { family: 4, first, last: first + step - 1n, length: size };
    const other = taken.find((one) => overlaps(range, one));
    if (!other) return formatRange(range);
    first = (other.first / step - 1n) * step;
  }
  return undefined;
}
