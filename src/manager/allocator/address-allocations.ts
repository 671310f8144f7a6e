/**
 * Allocates the addresses that the objects of one kind need. An allocation is planned in memory and committed; then the store is read, and
 * addresses that it does not contain are put back. The module keeps track of which object holds what, and which one waits for what.
 */
import type { Clock } from "../../async/clock.js";
import { LargeMap } from "../../store/large-map.js";
import { MAX_CHANGES_PER_COMMIT, type Store } from "../../store/store.js";
import type { ObjectTypes, StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import { type Allocation, eachAddress, releasedAddresses, sameAddresses, without } from "./allocation.js";
import { AllocationError, type Blocker } from "./allocation-error.js";
import { BlockedAllocations } from "./blocked-allocations.js";
import type { HeldAddress, NetworkPools, TakeOptions } from "./network-pools.js";
import { spareOf, withSpare } from "./network-record.js";

export type AddressedKind = "node" | "service" | "task";

export interface AllocationPlan<T> {
  /** All addresses that the object holds afterwards. */
  readonly allocation: Allocation;
  /** Why some of the object's addresses cannot be allocated yet. */
  readonly lacking?: AllocationError | undefined;
  /** Returns the object with its addresses; undefined when it has changed so that the plan no longer fits. */
  write(current: T): T | undefined;
}

/** Takes addresses of a network; see {@link NetworkPools.takeAddresses}. */
export type TakeAddresses = (networkId: string, options?: TakeOptions) => readonly HeldAddress[];

export interface AllocationRules<K extends AddressedKind> {
  readonly kind: K;
  /** Returns the addresses that the object lists. A task that has terminated holds none. */
  allocationOf(object: ObjectTypes[K]): Allocation;
  /** Returns whether the object rightly holds an address that another one holds too. */
  shares?(object: ObjectTypes[K], address: HeldAddress, read: StoreReader): boolean;
  /**
   * Plans what an object is to be given.
   * @param take takes addresses of a network; they are put back when the plan fails
   * @returns undefined when the object needs nothing
   * @throws AllocationError when something is not available now
   */
  plan(object: ObjectTypes[K], read: StoreReader, take: TakeAddresses): AllocationPlan<ObjectTypes[K]> | undefined;
}

interface Planned<T> {
  readonly id: string;
  readonly grant: AllocationPlan<T>;
  readonly taken: readonly HeldAddress[];
  /** Whether the plan was written in the last run of the transaction. */
  isWritten: boolean;
}

/** The maximum number of commits in flight. A few let planning overlap with replication without crowding out other writers. */
const MAX_IN_FLIGHT = 4;

export class AddressAllocations<K extends AddressedKind> {
  /** The ids of the objects that are to be reconciled. */
  readonly dirty = new Set<string>();
  /** The objects whose allocation is blocked. They are reconciled again after {@link retry}. */
  readonly waiting = new BlockedAllocations();
  /** The ids of objects whose reason to wait is new. The caller removes them when it has reported the reason. */
  readonly explained = new Set<string>();
  readonly #held = new LargeMap<string, Allocation>();
  readonly #inFlight = new Set<string>();
  readonly #rules: AllocationRules<K>;
  readonly #pools: NetworkPools;
  readonly #store: Store;
  readonly #clock: Clock;

  constructor(rules: AllocationRules<K>, pools: NetworkPools, store: Store, clock: Clock) {
    this.#rules = rules;
    this.#pools = pools;
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Registers the addresses that an object holds already.
   * @throws AllocationError when another object holds some of them; the rest are registered
   */
  restore(object: ObjectTypes[K]): void {
    const conflicts: (HeldAddress & { readonly reason: string })[] = [];
    const allocation = this.#rules.allocationOf(object);
    eachAddress(allocation, (networkId, address) => {
      // Docker lists an empty virtual IP for a network that is local to the nodes.
      if (address === "") return;
      try {
        this.#pools.claimAddress(networkId, address);
      } catch (error) {
        if (!(error instanceof AllocationError)) throw error;
        const isShared = this.#store.view((read) => this.#rules.shares?.(object, { networkId, address }, read));
        if (isShared) this.#pools.shareAddress(networkId, address);
        else conflicts.push({ networkId, address, reason: error.message });
      }
    });
    this.#hold(object.id, conflicts.length > 0 ? without(allocation, conflicts) : allocation);
    if (conflicts.length === 0) return;
    throw new AllocationError(conflicts.map(({ address, reason }) => `${address}: ${reason}`).join("; "));
  }

  /**
   * Releases the addresses of an object that was deleted or is over.
   * @param slot the key of a task's slot
   * @returns whether the object held any
   */
  release(id: string, slot?: string): boolean {
    this.dirty.delete(id);
    this.waiting.delete(id);
    this.explained.delete(id);
    const held = this.#held.get(id);
    if (!held) return false;
    const now = this.#clock.now();
    eachAddress(held, (networkId, address) => this.#pools.releaseAddress(networkId, address, now, slot));
    this.#held.delete(id);
    return true;
  }

  /**
   * Reconciles objects again that wait for a blocker.
   * @param limit how many objects to retry at most
   * @returns how many objects are retried
   */
  retry(kind: Blocker["kind"], blockerId: string, limit = Number.POSITIVE_INFINITY): number {
    let count = 0;
    for (const id of this.waiting.waitingFor(kind, blockerId)) {
      if (count >= limit) break;
      this.dirty.add(id);
      count++;
    }
    return count;
  }

  /** Reconciles all dirty objects. */
  async run(): Promise<void> {
    const commits: Promise<void>[] = [];
    const failures: unknown[] = [];
    while (this.dirty.size > 0 && failures.length === 0) {
      const ids = this.#next();
      if (ids.length === 0) {
        // All dirty objects have changed while they were being written, so they are planned again when that is done.
        await commits.shift();
        continue;
      }
      const planned = this.#store.view((read) => ids.flatMap((id) => this.#plan(id, read)));
      if (planned.length > 0) commits.push(this.#commit(planned).catch((error: unknown) => void failures.push(error)));
      if (commits.length >= MAX_IN_FLIGHT) await commits.shift();
      if (this.dirty.size > 0) await this.#store.turns.next();
    }
    await Promise.all(commits);
    if (failures.length > 0) throw failures[0];
  }

  #next(): readonly string[] {
    const ids: string[] = [];
    for (const id of this.dirty) {
      if (this.#inFlight.has(id)) continue;
      ids.push(id);
      if (ids.length === MAX_CHANGES_PER_COMMIT) break;
    }
    for (const id of ids) this.dirty.delete(id);
    return ids;
  }

  #plan(id: string, read: StoreReader): readonly Planned<ObjectTypes[K]>[] {
    const object = read.get(this.#rules.kind, id);
    const taken: HeldAddress[] = [];
    const markBlocked = (error: AllocationError) => {
      if (this.waiting.set(id, error)) this.explained.add(id);
    };
    try {
      const grant =
        object &&
        this.#rules.plan(object, read, (networkId, options) => {
          const addresses = this.#pools.takeAddresses(networkId, this.#clock.now(), options);
          taken.push(...addresses);
          return addresses;
        });
      if (grant?.lacking) markBlocked(grant.lacking);
      else this.waiting.delete(id);
      return grant ? [{ id, grant, taken, isWritten: false }] : [];
    } catch (error) {
      if (!(error instanceof AllocationError)) throw error;
      this.#giveBack(taken);
      markBlocked(error);
      return [];
    }
  }

  async #commit(planned: readonly Planned<ObjectTypes[K]>[]): Promise<void> {
    for (const { id } of planned) this.#inFlight.add(id);
    let isCommitted = false;
    try {
      // Planning has used up a time slice, so other work runs first.
      await this.#store.turns.next();
      await this.#store.batch(planned, (tx, one) => {
        const current = tx.get(this.#rules.kind, one.id);
        const written = current && one.grant.write(current);
        one.isWritten = written !== undefined;
        if (!written) return;
        tx.update(this.#rules.kind, written);
        for (const { networkId } of one.taken) this.#writeSpare(tx, networkId);
      });
      isCommitted = true;
    } finally {
      this.#store.view((read) => {
        for (const one of planned) this.#settle(one, read, isCommitted);
      });
    }
  }

  /** Writes the spare addresses together with those that were taken, so that the next leader does not allocate the same ones again. */
  #writeSpare(tx: Transaction, networkId: string): void {
    const network = tx.get("network", networkId);
    const spare = this.#pools.spareOf(networkId);
    if (network && spareOf(network) !== spare) tx.update("network", withSpare(network, spare));
  }

  #settle({ id, grant, taken, isWritten }: Planned<ObjectTypes[K]>, read: StoreReader, isCommitted: boolean): void {
    this.#inFlight.delete(id);
    if (!isCommitted) this.dirty.add(id);
    const object = read.get(this.#rules.kind, id);
    if (!object || !sameAddresses(this.#rules.allocationOf(object), grant.allocation)) {
      // Addresses that were in the store for a moment are quarantined like all others that are released.
      if (isCommitted && !isWritten) this.#giveBack(taken);
      else this.#releaseAll(taken);
      return;
    }
    const before = this.#held.get(id);
    if (before) this.#releaseAll(releasedAddresses(before, grant.allocation));
    this.#hold(id, grant.allocation);
  }

  #giveBack(addresses: readonly HeldAddress[]): void {
    const now = this.#clock.now();
    for (const held of addresses) this.#pools.giveBackAddress(held, now);
  }

  #releaseAll(addresses: readonly HeldAddress[]): void {
    const now = this.#clock.now();
    for (const { networkId, address } of addresses) this.#pools.releaseAddress(networkId, address, now);
  }

  #hold(id: string, allocation: Allocation): void {
    if (allocation.length > 0) this.#held.set(id, allocation);
    else this.#held.delete(id);
  }
}
