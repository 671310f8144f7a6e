/** Decides which tasks may connect to IPv6 addresses outside of the cluster, and what they can reach from this host. The module is pure. */
import type { LocalTask } from "../local-task.js";

/** The prefixes to which the host has a route. */
export type Destinations = "all" | readonly string[];

export interface HostReach {
  /** Present on a host without IPv4, which may still have private IPv4 networks. */
  readonly ip?: Destinations;
  readonly ip6: Destinations;
}

/** A host that has no IPv6 route at all is left as it is. Whether the task has a gateway is not asked here. */
export function hasIpv6Egress(
  { ipv6Egress }: LocalTask,
  { hostReach }: { readonly hostReach?: HostReach | undefined },
): boolean {
  if (!ipv6Egress || !hostReach || (hostReach.ip6 !== "all" && hostReach.ip6.length === 0)) return false;
  return ipv6Egress === "all-hosts" || hostReach.ip !== undefined;
}
