/**
 * Decides with which keys the node sends and receives on encrypted networks. Pure.
 *
 * The managers distribute three keys and replace the oldest one at each rotation. Nodes learn of a rotation at different times, or miss several. So each node
 * announces the newest key with which its kernel can receive, and others send to it with that one if they have it. Old keys are kept until nobody can use
 * them any more. Keys are ordered by their Lamport times; no rule depends on a node's wall clock.
 */
import { isDeepStrictEqual } from "node:util";

/** A key of encrypted networks. */
export interface NetworkKey {
  /** Orders the keys: a later key has a higher Lamport time. */
  readonly lamportTime: number;
  /** The key material, 16 bytes. */
  readonly key: Uint8Array;
}

export interface NetworkKeyRing {
  /** The Lamport times of the keys that the managers distribute, the oldest first. */
  readonly distributed: readonly number[];
  /** The keys with which this node receives, the oldest first. */
  readonly keys: readonly NetworkKey[];
  /** The Lamport time of the key with which this node sends to each other node, by node id. */
  readonly sending: ReadonlyMap<string, number>;
  /** The monotonic time since which all nodes have announced the newest key; undefined while one has not. */
  readonly agreedSinceMs?: number;
}

/** What the other nodes on this node's encrypted networks have announced, by node id; 0 for a node that announces nothing. */
export type Announcements = ReadonlyMap<string, number>;

export const NO_KEYS: NetworkKeyRing = { distributed: [], keys: [], sending: new Map() };
/** The limit on keys. A node that has missed so many rotations loses its connection instead of letting the number of keys grow without limit. */
export const MAX_KEYS = 8;
/**
 * How long all nodes must have announced the newest key before older ones are removed. A node sends with the newest key as soon as it has heard
 * of the others' announcements, which takes seconds; a node that hears no announcements is declared down long before this time is over.
 */
export const KEY_RETENTION_MS = 600_000;

/** Adds the keys that a manager distributes to those that the node has. */
export function withDistributed(ring: NetworkKeyRing, received: readonly NetworkKey[]): NetworkKeyRing {
  const byTime = new Map(
    [...ring.keys, ...received].map(({ lamportTime, key }) => [lamportTime, { lamportTime, key }]),
  );
  const distributed = received.map(({ lamportTime }) => lamportTime).sort(ascending);
  const keys = [...byTime.values()].sort((a, b) => a.lamportTime - b.lamportTime);
  if (isDeepStrictEqual(distributed, ring.distributed) && isDeepStrictEqual(keys, ring.keys)) return ring;
  const used = new Set([...distributed, ...ring.sending.values()]);
  return { distributed, keys: atMost(MAX_KEYS, keys, used), sending: ring.sending };
}

/** Follows what the other nodes have announced: chooses the key for each, and removes old keys once nobody uses them any more. */
export function withAnnouncements(ring: NetworkKeyRing, announcements: Announcements, nowMs: number): NetworkKeyRing {
  const next = withSending(ring, announcements);
  if (!isAgreed(ring, announcements))
    return next.agreedSinceMs === undefined ? next : { ...next, agreedSinceMs: undefined };
  const agreedSinceMs = ring.agreedSinceMs ?? nowMs;
  const agreed = agreedSinceMs === next.agreedSinceMs ? next : { ...next, agreedSinceMs };
  return nowMs - agreedSinceMs < KEY_RETENTION_MS ? agreed : withoutOldKeys(agreed);
}

/** Returns the Lamport time of the newest key; 0 without any. */
export function newestKey({ keys }: NetworkKeyRing): number {
  return keys.at(-1)?.lamportTime ?? 0;
}

/**
 * Chooses the key for each node. Those that have no rows now are remembered for as long as their key is there: a new leader may know their rows
 * later than those of others.
 */
function withSending(ring: NetworkKeyRing, announcements: Announcements): NetworkKeyRing {
  const times = new Set(ring.keys.map(({ lamportTime }) => lamportTime));
  const sending = new Map([...ring.sending].filter(([, time]) => times.has(time)));
  for (const [nodeId, announced] of announcements) {
    const chosen = chooseKey(ring, announced, ring.sending.get(nodeId));
    if (chosen !== undefined) sending.set(nodeId, chosen);
  }
  return isDeepStrictEqual(sending, ring.sending) ? ring : { ...ring, sending };
}

/** Removes the keys that are older than all distributed ones. */
function withoutOldKeys(ring: NetworkKeyRing): NetworkKeyRing {
  const oldest = ring.distributed[0] ?? 0;
  const keys = ring.keys.filter(({ lamportTime }) => lamportTime >= oldest);
  return keys.length === ring.keys.length ? ring : { ...ring, keys };
}

/** Returns whether every node that announces its keys has the newest one, so that older ones fall out of use. */
function isAgreed(ring: NetworkKeyRing, announcements: Announcements): boolean {
  const newest = newestKey(ring);
  return [...announcements.values()].every((announced) => announced === newest || announced === 0);
}

/**
 * Chooses the key for sending to a peer that has announced the given Lamport time.
 * @param before the key that was used until now
 */
function chooseKey({ distributed, keys }: NetworkKeyRing, announced: number, before?: number): number | undefined {
  const times = keys.map(({ lamportTime }) => lamportTime);
  // Nodes that announce nothing follow Docker's rule: the newest key is used only for receiving until the next rotation.
  if (announced === 0) return distributed[1] ?? distributed[0];
  if (times.includes(announced)) return announced;
  // This node has not heard of the announced key yet. The other one still has the key that was used before, but perhaps not those in between.
  if (before !== undefined && times.includes(before)) return before;
  return times.findLast((time) => time < announced) ?? distributed[0];
}

/** Leaves out the oldest keys beyond a number; those in use go last. */
function atMost(count: number, keys: readonly NetworkKey[], used: ReadonlySet<number>): readonly NetworkKey[] {
  const surplus = keys.length - count;
  if (surplus <= 0) return keys;
  const isUsed = ({ lamportTime }: NetworkKey) => used.has(lamportTime);
  const dropped = new Set([...keys.filter((key) => !isUsed(key)), ...keys.filter(isUsed)].slice(0, surplus));
  return keys.filter((key) => !dropped.has(key));
}

function ascending(a: number, b: number): number {
  return a - b;
}
