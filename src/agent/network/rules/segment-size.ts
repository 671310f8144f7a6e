/**
 * Makes TCP handshakes announce segments that fit the whole path through a node. A task derives its size from its
 * default route, and knows neither the tunnel nor the uplink. Larger segments would get through only after an ICMP
 * error, which costs a retransmission, and which many networks drop.
 */
import type { PacketRule, RuleFamily } from "../../../../netns/packet-filter/rules.js";

/** The headers of IP and TCP, without options. */
const HEADER_BYTES = { ip: 40, ip6: 60 } as const;

/**
 * Returns the rules of the ingress sandbox, which must come first in their chains. IPVS and the proxy take their
 * requests on input. One rule in prerouting would do, but its chain would cost every packet time.
 */
export function meshSegmentRules(overlayMtu: number, family: RuleFamily): PacketRule[] {
  const action = { kind: "clamp-mss", bytes: overlayMtu - HEADER_BYTES[family] } as const;
  const rule = { family, match: { protocol: "tcp" }, action } as const;
  return [
    { ...rule, key: `mesh/mss/input/${family}`, hook: "input" },
    { ...rule, key: `mesh/mss/forward/${family}`, hook: "forward", stage: "filter" },
  ];
}

/** Returns the rules of the host, whose uplink may be narrower than the gateway bridge. */
export function hostSegmentRules(bridge: string): PacketRule[] {
  const rule = { hook: "forward", stage: "filter", action: { kind: "clamp-mss" } } as const;
  return [
    { ...rule, key: "bridge/mss/in", match: { outInterface: bridge, protocol: "tcp" } },
    { ...rule, key: "bridge/mss/out", match: { inInterface: bridge, protocol: "tcp" } },
  ];
}
