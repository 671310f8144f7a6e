/** The pending proposals of this process, by their index in the log. */
import { outcomeUnknown, proposalDropped } from "./errors.js";
import type { RaftError } from "./raft.js";

export interface Proposal<Local> {
  readonly term: number;
  readonly local: Local | undefined;
  resolve(): void;
  reject(error: RaftError): void;
  /** Whether its promise is settled. The entry may still be committed after that. */
  settled: boolean;
  /** An earlier proposal at the same index, from a previous term in which this member was the leader. */
  readonly older: Proposal<Local> | undefined;
}

export class Proposals<Local> {
  readonly #byIndex = new Map<number, Proposal<Local>>();
  /** The ticks since this member lost leadership; undefined while it leads. */
  #orphanedForTicks: number | undefined;

  get size(): number {
    return this.#byIndex.size;
  }

  /** Adds a proposal. @returns a promise that resolves when the entry of this term is applied at this index */
  add(index: number, term: number, local: Local | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const older = this.#byIndex.get(index);
      this.#byIndex.set(index, { term, local, resolve, reject, settled: false, older });
    });
  }

  /**
   * Takes the proposal for an entry that is committed with this term at this index. Other proposals at the same index have failed.
   * @returns the proposal that was made here, if there is one
   */
  claim(index: number, term: number): Proposal<Local> | undefined {
    const newest = this.#byIndex.get(index);
    if (!newest) return undefined;
    this.#byIndex.delete(index);
    let winner: Proposal<Local> | undefined;
    for (let one: Proposal<Local> | undefined = newest; one; one = one.older) {
      if (one.term === term) winner = one;
      else reject(one, proposalDropped);
    }
    return winner;
  }

  /** Rejects the proposals up to an index whose entries a snapshot has replaced: it is unknown which entries these were. */
  forgetUpTo(index: number): void {
    for (const [at, newest] of this.#byIndex) {
      if (at > index) continue;
      this.#byIndex.delete(at);
      rejectAll(newest, outcomeUnknown);
    }
  }

  /** Handles the first entry of a term: proposals of earlier terms that are not applied by now never will be. */
  termOpened(term: number): void {
    for (const [index, newest] of this.#byIndex) {
      for (let one: Proposal<Local> | undefined = newest; one; one = one.older)
        if (one.term < term) reject(one, proposalDropped);
      if (newest.term < term) this.#byIndex.delete(index);
    }
  }

  /** Records that this member has become the leader. */
  leading(): void {
    this.#orphanedForTicks = undefined;
  }

  /** Records that this member has lost leadership, which starts the timeout of its pending proposals. */
  ledNoMore(): void {
    this.#orphanedForTicks = 0;
  }

  /** Advances the time. For `timeoutTicks` after leadership was lost, the next leader may still commit the pending proposals. */
  tick(timeoutTicks: number): void {
    if (this.#orphanedForTicks === undefined || ++this.#orphanedForTicks !== timeoutTicks) return;
    // The proposals are kept: if an entry is committed after all, the state machine gets the local data that were proposed with it.
    for (const newest of this.#byIndex.values()) rejectAll(newest, outcomeUnknown);
  }

  /** Rejects all proposals, because nothing is applied here any more. */
  end(reason: () => RaftError): void {
    for (const newest of this.#byIndex.values()) rejectAll(newest, reason);
    this.#byIndex.clear();
  }
}

function rejectAll<Local>(newest: Proposal<Local>, reason: () => RaftError): void {
  for (let one: Proposal<Local> | undefined = newest; one; one = one.older) reject(one, reason);
}

function reject<Local>(proposal: Proposal<Local>, reason: () => RaftError): void {
  if (proposal.settled) return;
  proposal.settled = true;
  proposal.reject(reason());
}
