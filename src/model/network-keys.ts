/** Reads when the cluster's network keys were rotated. Nothing else of them is ever shown. */

/** The interval between rotations of the network keys, which is 12 hours as in SwarmKit. */
export const ROTATION_MS = 12 * 3_600_000;
/** A Lamport time that reads as more than a year ago is a plain counter, such as SwarmKit's, and not a timestamp. */
const MAX_KEY_AGE_MS = 365 * 86_400_000;

/**
 * Returns when the keys were rotated last, whichever manager led then: a key's Lamport time is the second in which the key was created, or the next
 * free one. To SwarmKit's nodes it is a counter.
 * @param lamportTime that of the newest key
 * @returns milliseconds since 1970; undefined when the key does not say (another manager's clock was far ahead, or SwarmKit created it)
 */
export function keysRotatedAtMs(lamportTime: number, nowMs: number): number | undefined {
  const rotatedMs = lamportTime * 1000;
  return rotatedMs > nowMs - MAX_KEY_AGE_MS && rotatedMs <= nowMs + ROTATION_MS ? rotatedMs : undefined;
}
