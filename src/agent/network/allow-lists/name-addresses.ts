/**
 * Remembers the addresses that the node's resolver has given each service for each name of its list. The class is pure.
 */
import { getOrAdd } from "../../../async/get-or-add.js";
import { RECENT_ADDRESSES } from "../../dns/listed-names.js";

/** The bound of one name. S3 answers with other addresses each time. */
export const MAX_ADDRESSES = 4096;
/** Finding the addresses with connections takes a walk over all connections, so this many make room at once. */
const ROOM = 256;
/** The resolver gives out the latest addresses without asking again, so these never make room. */
const NEWEST_KEPT = 4 * RECENT_ADDRESSES;
const NONE: ReadonlySet<string> = new Set();

/** The addresses of one name, the oldest first. The owner is a service, or a task without one. */
export type NameEntry = readonly [ownerId: string, pattern: string, addresses: readonly string[]];

export class NameAddresses {
  readonly #owners = new Map<string, Map<string, Set<string>>>();

  get entries(): readonly NameEntry[] {
    return [...this.#owners].flatMap(([ownerId, names]) =>
      [...names].map(([pattern, addresses]): NameEntry => [ownerId, pattern, [...addresses]]),
    );
  }

  of(ownerId: string, pattern: string): ReadonlySet<string> {
    return this.#owners.get(ownerId)?.get(pattern) ?? NONE;
  }

  /** Returns a name that has had an address. */
  nameOf(ownerId: string, address: string): string | undefined {
    return [...(this.#owners.get(ownerId) ?? [])].find(([, addresses]) => addresses.has(address))?.[0];
  }

  /** Makes some addresses the newest of a name. @returns those that it has not had */
  add(ownerId: string, pattern: string, addresses: readonly string[]): readonly string[] {
    const names = getOrAdd(this.#owners, ownerId, () => new Map<string, Set<string>>());
    const known = getOrAdd(names, pattern, () => new Set<string>());
    const fresh = addresses.filter((address) => !known.delete(address));
    for (const address of addresses) known.add(address);
    return fresh;
  }

  /**
   * Brings a name back within its bound. Its oldest addresses without a connection go, or else the newest ones.
   * @param connected returns the addresses to which the owner's tasks have connections
   * @returns the addresses that were removed
   */
  makeRoom(ownerId: string, pattern: string, connected: () => ReadonlySet<string>): readonly string[] {
    const known = this.#owners.get(ownerId)?.get(pattern);
    if (!known || known.size <= MAX_ADDRESSES) return [];
    const [all, inUse, excess] = [[...known], connected(), known.size - MAX_ADDRESSES];
    const idle = all.slice(0, -NEWEST_KEPT).filter((address) => !inUse.has(address));
    const removed = [...idle.slice(0, Math.max(excess, ROOM)), ...all.slice(MAX_ADDRESSES + idle.length)];
    for (const address of removed) known.delete(address);
    return removed;
  }

  /** @returns whether any name has lost its addresses */
  forget(isUnlisted: (ownerId: string, pattern: string) => boolean): boolean {
    let hasForgotten = false;
    for (const [ownerId, names] of this.#owners) {
      for (const pattern of names.keys()) if (isUnlisted(ownerId, pattern)) hasForgotten = names.delete(pattern);
      if (names.size === 0) this.#owners.delete(ownerId);
    }
    return hasForgotten;
  }
}
