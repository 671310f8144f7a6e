/** Decides with which IPv4 address an IPv6 client of the relay appears to a task. The module is pure. */
import { createHash } from "node:crypto";
import { formatIpv4, ipToBytes } from "../../../native-bindings/address-text.js";
import { type RelayEnds, relayEnds } from "../network/rules/host-relay-rules.js";
import { PROXY_ADDRESS } from "../network/rules/host-restricted-ports.js";

const RANGE = 0xf000_0000;
const LOW_BITS = 0x00ff_ffff;
const UNIQUE_LOCAL = /^f[cd][0-9a-f]{2}:/;

/**
 * Returns an address in 240.0.0.0/4 that depends on nothing but the client's /64: the range, and bits 4 to 31 of the SHA-256 of
 * those eight bytes. Nodes of all releases must agree on it.
 */
export function pseudoIpv4(client: string): string {
  const network = ipToBytes(client.split("%")[0]!).subarray(0, 8);
  const address = createHash("sha256").update(network).digest().readUInt32BE(0) | RANGE;
  // This avoids 255.255.255.255, and the loopback's broadcast addresses, from which the relay could not connect.
  const low = address & LOW_BITS;
  return formatIpv4(low === 0 || low === LOW_BITS ? address ^ 1 : address);
}

/**
 * Returns the ends of the relay's connection for a client. Those that are neighbours indeed connect as a program of the host would.
 * @param isRestricted whether the port is published on some addresses only
 */
export function endsFor(client: string, isRestricted: boolean): RelayEnds {
  const isNeighbour = client === "::1" || (isRestricted && UNIQUE_LOCAL.test(client));
  if (!isNeighbour) return relayEnds(pseudoIpv4(client));
  return { destination: isRestricted ? PROXY_ADDRESS : "127.0.0.1" };
}
