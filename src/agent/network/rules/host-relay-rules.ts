/**
 * Gives the connections that the relay makes for IPv6 clients a source in 240.0.0.0/4. The host has no address or route for that
 * range, so the relay spells the source with two loopback addresses, and source NAT puts them together:
 *
 * ```
 *  from 127.B.C.D to 127.6.0.A   leaves as   from (240 + A).B.C.D to the sandbox that the port leads to
 * ```
 */
import type { PacketRule } from "../../../../netns/packet-filter/rules.js";

/** The destinations of these connections. */
export const RELAY_RANGE = "127.6.0.0/28";
const FIRST_OCTETS = Array.from({ length: 16 }, (_, index) => 240 + index);

/** The two ends of a connection on the host's loopback. */
export interface RelayEnds {
  /** Left to the kernel when absent. */
  readonly source?: string;
  readonly destination: string;
}

/** Returns the ends of a connection that reaches a task from an address in 240.0.0.0/4. */
export function relayEnds(address: string): Required<RelayEnds> {
  const [first, ...rest] = address.split(".");
  return { source: `127.${rest.join(".")}`, destination: destinationOf(Number(first)) };
}

function destinationOf(firstOctet: number): string {
  return `127.6.0.${firstOctet - FIRST_OCTETS[0]!}`;
}

/** These must come before the rule that masquerades the host's own connections. */
export function relayRules(hasPublishedPorts: boolean): PacketRule[] {
  // The relay may listen a moment longer than a port is published. A program of the host would take its clients for local ones.
  const untranslated: PacketRule = {
    key: "relay/unpublished",
    hook: "output",
    match: { destination: RELAY_RANGE },
    action: { kind: "reject" },
  };
  const sources = FIRST_OCTETS.map(
    (octet): PacketRule => ({
      key: `relay/source/${octet}`,
      hook: "postrouting",
      match: { source: "127.0.0.0/8", originalDestination: destinationOf(octet) },
      action: { kind: "map-source", prefix: `${octet}.0.0.0/8` },
    }),
  );
  return hasPublishedPorts ? [untranslated, ...sources] : [untranslated];
}
