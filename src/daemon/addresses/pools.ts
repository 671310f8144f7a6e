/** Checks the values of `--default-addr-pool` and `--data-path-port`, and chooses the pool of a new cluster. Pure. */
import {
  DEFAULT_ADDRESS_POOL,
  formatIp,
  formatRange,
  type IpRange,
  overlaps,
  parseRange,
  rangeOf,
} from "../../model/network/address.js";
import { isSpecificRoute } from "../../model/network/gateway-subnet.js";
import { AddressError } from "./choose.js";

/** The default prefix length of a network's subnet, the same as in Docker Swarm. */
const DEFAULT_MASK_LENGTH = 24;
/** The longest mask of a subnet: a longer one leaves no room for the addresses that every network needs for itself. */
const MAX_PREFIX_LENGTH = 29;
/** The data path port must be a registered port (RFC 6335), as in Docker Swarm. */
const MIN_PORT = 1024;
const MAX_PORT = 49_151;

/**
 * Checks that the default address pools are disjoint IPv4 ranges with room for at least one subnet each.
 * @param maskLength the prefix length of the subnets that networks get; 0 for the default
 * @throws AddressError
 */
export function checkAddressPools(pools: readonly string[], maskLength: number): void {
  const length = maskLength || DEFAULT_MASK_LENGTH;
  if (maskLength !== 0 && pools.length === 0) {
    throw new AddressError("--default-addr-pool-mask-length needs --default-addr-pool");
  }
  if (length > MAX_PREFIX_LENGTH)
    throw new AddressError(
      `subnet size is out of range: ${length}; set --default-addr-pool-mask-length to at most ${MAX_PREFIX_LENGTH}`,
    );
  const ranges = pools.map((text) => {
    const range = parseRange(text);
    if (range?.family !== 4) {
      throw new AddressError(`invalid default address pool "${text}": must be an IPv4 subnet, such as 10.20.0.0/16`);
    }
    if (range.length > length) {
      throw new AddressError(
        `the default address pool ${text} is smaller than one subnet of /${length}; each network gets a subnet of that size, so use a larger pool, or raise --default-addr-pool-mask-length`,
      );
    }
    return { ...range, text };
  });
  for (const [index, one] of ranges.entries()) {
    const other = ranges.slice(index + 1).find((later) => overlaps(one, later));
    if (other) throw new AddressError(`the default address pools ${one.text} and ${other.text} overlap`);
  }
}

/** The pool to use where the host has routes to all of the default one. */
const FALLBACK_POOL = "192.168.0.0/16";
/** The prefix length of the smallest pool, which has room for 256 networks. */
const MAX_POOL_PREFIX_LENGTH = 16;

/**
 * Chooses the pool of a cluster that was not given one. A network with the same subnet as the host's LAN would take over its addresses, and
 * clients on the LAN would get no answer.
 * @param routes the destinations of the host's routes, without the default route
 * @returns undefined when the default pool is free, else the largest part of it that is free
 */
export function freePool(routes: readonly string[]): string | undefined {
  const taken = routes.filter(isSpecificRoute).flatMap((text) => rangeOf(text) ?? []);
  const isFree = (range: IpRange) => !taken.some((other) => overlaps(range, other));
  const whole = parseRange(DEFAULT_ADDRESS_POOL)!;
  if (isFree(whole)) return undefined;
  for (let length = whole.length + 1; length <= MAX_POOL_PREFIX_LENGTH; length++) {
    const size = 2n ** BigInt(32 - length);
    for (let first = whole.first; first < whole.first + 2n ** BigInt(32 - whole.length); first += size) {
      const part = parseRange(`${formatIp(4, first)}/${length}`)!;
      if (isFree(part)) return formatRange(part);
    }
  }
  return isFree(parseRange(FALLBACK_POOL)!) ? FALLBACK_POOL : undefined;
}

/** Compose files name subnets in this range, so the larger default subnets stay out of it. */
const NAMED_RANGE = "10.0.0.0/16";
/** The pools of a host without routes into 10.0.0.0/8. They also leave out the low ranges that most LANs use. */
const ROOMY_POOLS: readonly string[] = ["10.64.0.0/10", "10.128.0.0/9"];
/** These subnets give out 1,021 addresses, and 4,093 on the ingress network. */
const ROOMY = { maskLength: 22, ingressLength: 20 } as const;

/** The subnets of a cluster that was given neither a pool nor a mask. */
export interface ChosenPools {
  readonly pools: readonly string[];
  /** 0 for Docker's default. */
  readonly maskLength: number;
  readonly ingressLength?: number;
  /** Whether the host's routes have decided the pool. */
  readonly avoidsRoutes: boolean;
}

/**
 * Chooses the pools and the sizes of subnets. The cluster stores them as if they were given, so every manager, also
 * Docker's, allocates by them. A pool of /16 keeps subnets of /24, or it would hold only 60 networks.
 * @param routes as for {@link freePool}
 * @param gatewaySubnet is avoided too, if that is possible
 */
export function choosePools(routes: readonly string[], gatewaySubnet: string): ChosenPools {
  const isSmall = (pool: string): boolean => parseRange(pool)!.length >= MAX_POOL_PREFIX_LENGTH;
  const freeBeside = (taken: readonly string[]) => freePool([...taken, gatewaySubnet]) ?? freePool(taken);
  // Where nothing is free, as behind a VPN that routes all private ranges, the host's LANs can still be avoided.
  const lans = routes.filter((route) => (rangeOf(route)?.length ?? 0) >= MAX_POOL_PREFIX_LENGTH);
  const avoided = freeBeside(routes) === undefined ? lans : routes;
  const free = freeBeside(avoided);
  if (free === undefined) return { pools: ROOMY_POOLS, ...ROOMY, avoidsRoutes: false };
  const roomy = overlaps(parseRange(free)!, parseRange(NAMED_RANGE)!) ? freeBeside([...avoided, NAMED_RANGE]) : free;
  if (roomy === undefined || isSmall(roomy)) return { pools: [free], maskLength: 0, avoidsRoutes: true };
  return { pools: [roomy], ...ROOMY, avoidsRoutes: true };
}

/** Checks that the VXLAN port is in the permitted range. @param port the UDP port of the overlays; 0 for the default @throws AddressError */
export function checkDataPathPort(port: number): void {
  if (port !== 0 && (port < MIN_PORT || port > MAX_PORT)) {
    throw new AddressError(`the data path port ${port} is out of range: must be between ${MIN_PORT} and ${MAX_PORT}`);
  }
}
