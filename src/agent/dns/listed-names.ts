/**
 * The resolver's side of the host names in `tswarm.allow-to`. It has the data plane allow the addresses of an answer
 * before the task gets it, and tells it of the names that were refused.
 */
import { getOrAdd } from "../../async/get-or-add.js";
import type { Log } from "../../log/log.js";
import type { AllowList } from "../../model/network/allow-lists.js";
import { patternsFor } from "../../model/network/listed-names.js";
import { namePattern } from "../../model/network/name-patterns.js";
import type { QuerySource } from "./missed-names.js";

/** How many addresses of a name are known to be allowed without asking the data plane. An answer has no more. */
export const RECENT_ADDRESSES = 256;
/** A task can send queries faster than the data plane reads messages, so refusals are passed on in batches. */
const BATCH = { delayMs: 100, maxNames: 256 } as const;

/** The addresses of one answer, and the names of a list that stand for its question. */
export interface NamedAddresses {
  /** See `nameOwnerOf`. */
  readonly ownerId: string;
  readonly patterns: readonly string[];
  readonly addresses: readonly string[];
}

export interface RefusedName {
  readonly serviceId: string;
  readonly taskId: string;
  readonly name: string;
  readonly count: number;
}

/** The data plane as the resolver uses it. */
export interface NameEnforcer {
  /** Resolves once the addresses are allowed. @returns what has failed, one line each */
  allowAddresses(named: NamedAddresses): Promise<readonly string[]>;
  noteRefusedNames(refused: readonly RefusedName[]): void;
}

export class ListedNames {
  readonly #enforcer: NameEnforcer;
  readonly #log: Log;
  /** The addresses that were allowed last, by owner and pattern. */
  readonly #recent = new Map<string, Map<string, Set<string>>>();
  readonly #refused = new Map<string, RefusedName>();
  #lastFailure = "";

  constructor(enforcer: NameEnforcer, log: Log) {
    this.#enforcer = enforcer;
    this.#log = log;
  }

  /** Must be called when a task of the owner comes, goes or gets another list. */
  forget(ownerId: string): void {
    this.#recent.delete(ownerId);
  }

  /** Never rejects. If the kernel refuses an address, the list refuses the connection, and reports that. */
  async allow({ ownerId, patterns, addresses: all }: NamedAddresses): Promise<void> {
    const addresses = all.slice(0, RECENT_ADDRESSES);
    const names = getOrAdd(this.#recent, ownerId, () => new Map<string, Set<string>>());
    if (patterns.every((pattern) => addresses.every((address) => names.get(pattern)?.has(address)))) return;
    const failures = await this.#enforcer
      .allowAddresses({ ownerId, patterns, addresses })
      .catch((error: Error) => [error.message]);
    if (failures.length > 0) {
      names.clear();
      this.#logOnce(`cannot allow the addresses of ${patterns[0]}: ${failures.join("; ")}`);
      return;
    }
    for (const pattern of patterns) {
      const recent = getOrAdd(names, pattern, () => new Set<string>());
      for (const address of addresses) recent.delete(address);
      for (const address of addresses) recent.add(address);
      while (recent.size > RECENT_ADDRESSES) recent.delete(recent.values().next().value!);
    }
  }

  refuse({ serviceId, taskId }: QuerySource, name: string): void {
    const key = `${taskId} ${name}`;
    const count = (this.#refused.get(key)?.count ?? 0) + 1;
    if (this.#refused.size === 0) setTimeout(() => this.#passOnRefusals(), BATCH.delayMs).unref();
    if (count > 1 || this.#refused.size < BATCH.maxNames) this.#refused.set(key, { serviceId, taskId, name, count });
  }

  #passOnRefusals(): void {
    this.#enforcer.noteRefusedNames([...this.#refused.values()]);
    this.#refused.clear();
  }

  #logOnce(line: string): void {
    if (line !== this.#lastFailure) this.#log(line, "warning");
    this.#lastFailure = line;
  }
}

/**
 * Whether a refused name is one that a person might add to the list. A C library also tries each search domain, and
 * programs ask for reverse names, and for records such as `_http._tcp` of a name that is listed.
 */
export function isWorthRemembering(key: string, list: AllowList, search: readonly string[]): boolean {
  if (namePattern(key) !== key || key.startsWith("*")) return false;
  if ([...search, "in-addr.arpa", "ip6.arpa"].some((domain) => key.endsWith(`.${domain}`))) return false;
  return patternsFor(list, key.replace(/^(?:_[^.]*\.)+/, "")).length === 0;
}
