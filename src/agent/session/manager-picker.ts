/**
 * Chooses the manager to connect to. The local one comes first, then those that the cluster names, then those that the node was given to
 * join the cluster; one that failed comes last, and one that did not even answer later still. Pure: time and randomness are passed in.
 */
import type { ManagerFailure } from "../link/link-client.js";

/** The managers that a node knows of; everything that uses the list sees each change. */
export class ManagerList {
  readonly #joinAddresses: readonly string[];
  #local: string | undefined;
  #known: readonly string[] = [];

  /**
   * Creates the list from the join addresses.
   * @param joinAddresses the addresses that the node was given to join the cluster; they are kept as a last resort, whatever the cluster says
   */
  constructor(joinAddresses: readonly string[]) {
    this.#joinAddresses = joinAddresses;
  }

  /** Sets the address of the manager on this host, while it runs. */
  setLocal(address: string | undefined): void {
    this.#local = address;
  }

  /** Sets the addresses of the managers on other hosts, as the cluster names them. */
  setKnown(addresses: readonly string[]): void {
    this.#known = addresses;
  }

  /** Returns the addresses in order of preference; those of the same rank are grouped. */
  ranks(): readonly (readonly string[])[] {
    const local = this.#local === undefined ? [] : [this.#local];
    return [local, this.#known, this.#joinAddresses.filter((address) => !this.#known.includes(address))];
  }
}

/** A manager that did not answer is retried this much later than one that refused, because each attempt at it costs a whole timeout. */
const UNREACHABLE_PENALTY_MS = 5000;
/** A failure is forgotten after this time, which is longer than an election, so that a preferred manager is used again once it has recovered. */
const FAILURE_TTL_MS = 15_000;

/** Remembers which managers failed for one of their users, and picks the next one. */
export class ManagerPicker {
  readonly #list: ManagerList;
  readonly #random: () => number;
  /** The time at which each address counts as having failed last, by the clock that is passed in. */
  readonly #failures = new Map<string, number>();

  constructor(list: ManagerList, random: () => number) {
    this.#list = list;
    this.#random = random;
  }

  /** Picks the manager to connect to next. @throws Error when no manager is known */
  pick(nowMs: number): string {
    for (const [address, failedAtMs] of this.#failures) {
      if (nowMs - failedAtMs > FAILURE_TTL_MS) this.#failures.delete(address);
    }
    const ranks = this.#list.ranks();
    for (const rank of ranks) {
      const good = rank.filter((address) => !this.#failures.has(address));
      if (good.length > 0) return good[Math.floor(this.#random() * good.length)]!;
    }
    const [longestAgo] = ranks.flat().sort((a, b) => this.#failures.get(a)! - this.#failures.get(b)!);
    if (longestAgo === undefined) throw new Error("no manager of the cluster is known");
    return longestAgo;
  }

  failed(address: string, failure: ManagerFailure, nowMs: number): void {
    this.#failures.set(address, failure === "silent" ? nowMs + UNREACHABLE_PENALTY_MS : nowMs);
  }
}
