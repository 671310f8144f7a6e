/** Below the ports that the kernel assigns, and below those that a cluster publishes. */
const PORTS = { first: 10_000, last: 29_999 };
let port = PORTS.first;

/**
 * Returns a source port that no recent flow of this process has had. The kernel picks ports at random, so one occasionally continues a tracked
 * flow, with its old backend or translation. And if two connections from one port reach one backend through two virtual addresses, IPVS passes only
 * the first until its entry expires.
 */
export function nextSourcePort(): number {
  port = port < PORTS.last ? port + 1 : PORTS.first;
  return port;
}
