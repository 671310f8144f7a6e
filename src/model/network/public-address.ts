/** Tells the addresses of the internet from those of private networks. */
import { contains, type IpRange, includes, parseAddress, parseRange, scopeOf } from "./address.js";
import { type AddressRun, mergeRuns, subtractRuns } from "./ip-ranges.js";

const CARRIERS = "100.64.0.0/10";
/** The ranges of RFC 1918, that of carriers' NAT which Tailscale uses too (RFC 6598), and the unique local addresses of IPv6 (RFC 4193). */
export const PRIVATE: readonly string[] = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", CARRIERS, "fc00::/7"];

/** All of IPv4, IPv6's global unicast range, and NAT64's well-known prefix, which only leads to public addresses. */
const UNICAST = ["0.0.0.0/0", "2000::/3", "64:ff9b::/96"];
/** "This network", the loopback, link-local addresses, and the multicast and reserved ranges. */
const UNROUTED = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"];

/** Returns the addresses of the internet. */
export function publicRuns(): readonly AddressRun[] {
  const ranges = (texts: readonly string[]) => texts.map((text) => parseRange(text)!);
  return subtractRuns(ranges(UNICAST), ranges([...PRIVATE, ...UNROUTED]));
}

/** Returns the addresses of private networks. */
export function privateRuns(): readonly AddressRun[] {
  return mergeRuns(PRIVATE.map((text) => parseRange(text)!));
}

/** Whether strangers may reach an address, or see its packets. Every range that is not known to be private counts as public. */
export function isPublicAddress(text: string): boolean {
  return realmOf(text) === "public";
}

/** Returns the private range that holds an address, or "public"; undefined for one that no router passes on. */
export function realmOf(text: string): string | undefined {
  const address = parseAddress(text);
  if (!address || scopeOf(text) !== "global") return undefined;
  return PRIVATE.find((range) => contains(parseRange(range)!, address)) ?? "public";
}

/**
 * Whether an address leads to no other host. Some providers give a host without IPv4 one of the carriers' range, with
 * routes to their own services only. Do not ask this of a VPN's address, whose routes come with its peers.
 * @param routes returns the destinations of the routes through the address's link
 */
export function isPlaceholder(text: string, routes: () => readonly IpRange[]): boolean {
  if (realmOf(text) !== CARRIERS) return false;
  const leadsToHosts = (range: IpRange) =>
    range.length < 32
      ? !includes(parseRange("169.254.0.0/16")!, range)
      : includes(parseRange(CARRIERS)!, range) && !contains(range, parseAddress(text)!);
  return !routes().some((range) => range.family === 4 && leadsToHosts(range));
}
