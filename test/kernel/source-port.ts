import type { LocalAddress } from "../../netns/sockets.js";

/** Below the ports that the kernel assigns, and below those that a cluster publishes. */
const PORTS = { first: 10_000, last: 29_999 };
let port = PORTS.first;

/**
 * Returns a source port that no recent flow of this process has had. The kernel picks ports at random, so one occasionally continues a tracked
 * flow, with its old backend or translation. And two connections from one port that reach one backend through two addresses have the same replies.
 * IPVS then passes only the first until its entry expires, and so does connection tracking once the NAT rules are gone.
 */
export function nextSourcePort(): number {
  port = port < PORTS.last ? port + 1 : PORTS.first;
  return port;
}

/** Returns the wildcard address of the given address's family. */
export function anyAddress(address: string): string {
  return address.includes(":") ? "::" : "0.0.0.0";
}

/** The local address of a new flow to `destination`. */
export function nextSource(destination: string, port = nextSourcePort()): LocalAddress {
  return { address: anyAddress(destination), port };
}
