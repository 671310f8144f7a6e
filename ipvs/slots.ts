/**
 * Implements round robin as a row of slots: the counter of a service steps through the slots, and each new connection takes the
 * next one. A destination has slots in proportion to its weight. They are spread over the row, so that a destination with a large
 * weight gets no bursts.
 *
 * With source hash, the hash of the client's address selects the slot, and the row is the same in every namespace.
 */
import type { Destination, VirtualService } from "./load-balancer.js";

/**
 * The maximum length of a row, unless there are more destinations: then each has one slot. A longer row follows the weights more
 * exactly, but each slot is a map element in every namespace.
 */
export const SLOTS_TARGET = 256;

/** The lengths of a row of source hash. They are far apart, because most clients move when a row changes its length. */
const HASHED_LENGTHS: readonly number[] = [SLOTS_TARGET, 2048, 16384];
/** The fewest slots that such a row should have for each destination, so that chance leaves none without a share. */
const HASHED_SHARE = 16;

const FNV_BASIS = 0x811c9dc5;

type Backends = Pick<VirtualService, "destinations" | "algorithm" | "virtual">;

/**
 * Builds the row of slots of a service in one namespace. A destination with weight 0 has no slot.
 *
 * Every namespace starts at the beginning of its own row. The rows differ by namespace (by the address that clients there call
 * from), because otherwise the first connection out of each of a hundred sandboxes would go to the same destination.
 */
export function slotsOf(service: Backends): readonly string[] {
  if (service.algorithm === "source-hash") return hashedSlots(service.destinations);
  const ordered = inNamespaceOrder(service).filter(({ weight }) => weight > 0);
  if (ordered.length === 0) return [];
  if (ordered.every(({ weight }) => weight === ordered[0]!.weight)) return ordered.map(({ address }) => address);
  return spread(ordered, slotCounts(ordered.map(({ weight }) => weight)));
}

/**
 * Builds a row with the same share for each destination as {@link slotsOf}, and changes as few slots of an existing row as it can. With equal
 * weights, a destination that comes or goes changes two slots, however many there are. A new one takes a slot that differs by namespace.
 */
export function slotsAfter(before: readonly (string | undefined)[], service: VirtualService): readonly string[] {
  if (before.length === 0 || service.algorithm === "source-hash") return slotsOf(service);
  const active = service.destinations.filter(({ weight }) => weight > 0);
  if (active.some(({ weight }) => weight !== active[0]!.weight)) return slotsOf(service);
  const missing = new Set<string | undefined>();
  for (const { address } of active) missing.add(address);
  const row = before.slice();
  const free: number[] = [];
  for (let index = 0; index < row.length; index++) if (!missing.delete(row[index])) free.push(index);
  const salt = saltOf(service);
  for (const address of missing) {
    const index = free.pop();
    if (index !== undefined) row[index] = address;
    else {
      const taken = hash(address!, salt) % (row.length + 1);
      row.push(row[taken]);
      row[taken] = address;
    }
  }
  for (const index of free.reverse()) {
    const last = row.pop();
    if (index < row.length) row[index] = last;
  }
  return row as string[];
}

/**
 * Sorts the destinations into this namespace's order, which does not depend on the order in which they are given. With source
 * hash, all namespaces have the same.
 */
export function inNamespaceOrder(service: Backends): readonly Destination[] {
  const { destinations } = service;
  if (destinations.length < 2) return destinations;
  const salt = saltOf(service);
  return destinations
    .map((destination) => ({ destination, order: hash(destination.address, salt) }))
    .sort((a, b) => a.order - b.order || (a.destination.address < b.destination.address ? -1 : 1))
    .map(({ destination }) => destination);
}

function saltOf({ virtual, algorithm }: Backends): number {
  return hash(algorithm === "source-hash" ? "" : (virtual?.sourceAddress ?? ""), FNV_BASIS);
}

/**
 * Works out how many slots each weight gets: in proportion to the weight, at least one each, and together at most
 * {@link SLOTS_TARGET} or one each.
 */
export function slotCounts(weights: readonly number[]): number[] {
  const divisor = weights.reduce(greatestCommonDivisor, 0);
  const sum = weights.reduce((total, weight) => total + weight, 0);
  if (sum / divisor <= SLOTS_TARGET) return weights.map((weight) => weight / divisor);
  const free = Math.max(0, SLOTS_TARGET - weights.length);
  return weights.map((weight) => 1 + Math.floor((free * weight) / sum));
}

/**
 * Distributes the slots by smooth weighted round robin: each turn adds every destination's count to its credit, and the
 * destination with the highest credit takes the slot and pays the row's length.
 */
function spread(destinations: readonly Destination[], counts: readonly number[]): string[] {
  const length = counts.reduce((total, count) => total + count, 0);
  const credits = counts.map(() => 0);
  return Array.from({ length }, () => {
    let best = 0;
    for (let index = 0; index < counts.length; index++) {
      credits[index]! += counts[index]!;
      if (credits[index]! > credits[best]!) best = index;
    }
    credits[best]! -= length;
    return destinations[best]!.address;
  });
}

/** Rows of source hash, which are remembered because namespaces share their lists of destinations. */
const hashedRows = new WeakMap<object, readonly string[]>();

/**
 * Fills a row by weighted rendezvous hashing: each destination draws a number for each slot, and the best draw takes it. So a
 * destination that comes or goes moves only its own clients, unless the row changes its length. Destinations of weight 0 count
 * for the length, so that draining never changes it.
 */
function hashedSlots(destinations: readonly Destination[]): readonly string[] {
  const known = hashedRows.get(destinations);
  if (known) return known;
  const length = HASHED_LENGTHS.find((slots) => slots >= destinations.length * HASHED_SHARE) ?? HASHED_LENGTHS.at(-1)!;
  const row: string[] = [];
  const best = new Float64Array(length).fill(Number.NEGATIVE_INFINITY);
  const active = destinations.filter(({ weight }) => weight > 0).sort((a, b) => (a.address < b.address ? -1 : 1));
  for (const { address, weight } of active) {
    const seed = hash(address, FNV_BASIS);
    for (let index = 0; index < length; index++) {
      const draw = Math.log((mix(mix(index) ^ seed) + 1) / 2 ** 32) / weight;
      if (draw <= best[index]!) continue;
      best[index] = draw;
      row[index] = address;
    }
  }
  hashedRows.set(destinations, row);
  return row;
}

/** The finalizer of MurmurHash3, in which every bit of the input affects every bit of the result. */
function mix(input: number): number {
  let value = Math.imul(input ^ (input >>> 16), 0x85ebca6b);
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35);
  return (value ^ (value >>> 16)) >>> 0;
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}

/**
 * Hashes a text with FNV-1a, and mixes the result once more, so that addresses that differ only in their last digit are far
 * apart.
 */
function hash(text: string, seed: number): number {
  let value = seed;
  for (let index = 0; index < text.length; index++) value = Math.imul(value ^ text.charCodeAt(index), 0x01000193);
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  return (value ^ (value >>> 13)) >>> 0;
}
