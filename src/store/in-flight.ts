/**
 * The transactions that are in the log but not applied yet, and the state of the objects after them. The next transaction is based on
 * that state and does not need to wait: it follows them in the log, so it takes effect only if they do.
 */

import { getOrAdd } from "../async/get-or-add.js";
import { Overlay } from "./overlay.js";
import type { Proposal } from "./proposer.js";
import type { Kind, StoreReader } from "./tables.js";

export class InFlight {
  readonly #committed: StoreReader;
  readonly #overlay: Overlay;
  /** The last proposal that has changed each object of the overlay. */
  readonly #owners = new Map<Kind, Map<string, Proposal>>();
  /** The proposals in the order of the log, each with a promise of its outcome: applied (true) or lost (false). */
  readonly #outcomes = new Map<Proposal, Promise<boolean>>();
  #term = 0;
  #isBroken = false;
  /** Callbacks for callers that wait until it is known whether all proposals in flight are applied. */
  #lossListeners: (() => void)[] = [];

  constructor(committed: StoreReader) {
    this.#committed = committed;
    this.#overlay = new Overlay(committed);
  }

  get size(): number {
    return this.#outcomes.size;
  }

  /** Whether a proposal was lost while later ones are still pending. The state for the next transaction is unknown then. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  /** The objects as they will be after all proposals in flight. */
  get expected(): StoreReader {
    return this.#outcomes.size > 0 ? this.#overlay : this.#committed;
  }

  /** Starts a new term. Proposals of an earlier term that are still in flight are not in the log any more. */
  enterTerm(term: number): void {
    if (term === this.#term) return;
    this.#term = term;
    this.#outcomes.clear();
    this.break();
  }

  /** Adds a proposal. @param applied a promise that rejects when the proposal is lost or its outcome is unknown */
  add(proposal: Proposal, applied: Promise<void>): void {
    const outcome = applied.then(
      () => true,
      () => {
        if (this.#outcomes.delete(proposal)) this.break();
        return false;
      },
    );
    this.#outcomes.set(proposal, outcome);
    for (const { kind, action, object } of proposal.changes) {
      if (action === "remove") this.#overlay.remove(kind, object.id);
      else this.#overlay.put(kind, object);
      const owners = getOrAdd(this.#owners, kind, () => new Map());
      owners.set(object.id, proposal);
    }
  }

  /** Records that a proposal is applied, which can happen even after it was considered lost. */
  applied(proposal: Proposal): void {
    if (!this.#outcomes.delete(proposal)) return;
    if (this.#outcomes.size === 0) this.#isBroken = false;
    for (const { kind, object } of proposal.changes) {
      const owners = this.#owners.get(kind);
      if (owners?.get(object.id) !== proposal) continue;
      owners.delete(object.id);
      this.#overlay.forget(kind, object.id);
    }
  }

  /** Discards the expected state, because not all of these proposals will be applied. */
  break(): void {
    this.#isBroken = this.#outcomes.size > 0;
    this.#overlay.clear();
    this.#owners.clear();
    for (const notify of this.#lossListeners.splice(0)) notify();
  }

  /** Resolves to true when everything that is in flight now is applied, or to false when some of it is known to be lost. */
  holds(): Promise<boolean> {
    return new Promise((resolve) => {
      const notify = () => resolve(false);
      this.#lossListeners.push(notify);
      void Promise.all(this.#outcomes.values()).then((outcomes) => {
        this.#lossListeners = this.#lossListeners.filter((one) => one !== notify);
        resolve(outcomes.every((isApplied) => isApplied));
      });
    });
  }

  /** Resolves when the outcome of everything that is in flight now is known. */
  async settled(): Promise<void> {
    await Promise.all(this.#outcomes.values());
  }

  /** Resolves when the outcome of the oldest proposal in flight is known. */
  async oldestSettled(): Promise<void> {
    const [oldest] = this.#outcomes.values();
    await oldest;
  }
}
