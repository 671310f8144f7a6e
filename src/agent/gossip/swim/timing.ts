/** The periods of the protocol, which are memberlist's for a LAN, and how they grow with the number of live members. */

export const PROBE_INTERVAL_MS = 1000;
/** How long a direct ping may take before other members are asked. */
export const PROBE_TIMEOUT_MS = 500;
export const INDIRECT_PROBES = 3;
export const GOSSIP_INTERVAL_MS = 200;
export const GOSSIP_FANOUT = 3;
export const STREAM_TIMEOUT_MS = 10_000;
const PUSH_PULL_INTERVAL_MS = 30_000;

/**
 * Returns how often each member sends a rumour. With k repetitions some member misses it with a probability of about n / e^k, and one that misses
 * a refutation declares a healthy member dead. Here that is one rumour in 8,000; with memberlist's 4 repetitions for nine members it is one in ten.
 */
export function retransmitLimit(groupSize: number): number {
  return 9 + Math.ceil(Math.log(groupSize));
}

/** Returns the factor by which work that grows with the group is done less often: 1 up to 32 members, and one more for each doubling. */
export function slowdown(groupSize: number): number {
  return Math.max(1, Math.ceil(Math.log2(groupSize / 32)) + 1);
}

export function pushPullIntervalMs(groupSize: number): number {
  return PUSH_PULL_INTERVAL_MS * slowdown(groupSize);
}
