/** The interface by which transactions become durable. */
import type { Change } from "./change.js";

/** A transaction that is to be written to the log. */
export interface Proposal {
  /** The version of its objects, which is the index of its entry. */
  readonly version: number;
  readonly changes: readonly Change[];
  /** The encoded entry. */
  readonly data: Uint8Array;
  /** Must be called with the proposal itself once it is committed, in the order of the log. */
  readonly apply: (proposal: Proposal) => void;
}

export type Acceptance =
  /**
   * The proposal is in the log, after all that were accepted before it. `applied` rejects when it is
   * lost, or when its outcome cannot be known.
   */
  | { readonly accepted: true; readonly applied: Promise<void> }
  /** The proposal was rejected and has had no effect. `reason` resolves to the error; after the RaftError busy, the caller can retry. */
  | { readonly accepted: false; readonly reason: Promise<unknown> };

export interface Proposer {
  /** The version of the next proposal; undefined while nothing can be proposed here. */
  readonly nextVersion: number | undefined;
  /** The current term. When it grows, proposals that are not applied by then never will be. */
  readonly term: number;
  /** Returns the reason why nothing can be proposed. */
  refusal(): Error;
  /**
   * Appends a proposal with {@link nextVersion} to the log, at once. Many can be in flight: they are applied in the order of the calls,
   * and when one is lost, all later ones are lost too.
   */
  propose(proposal: Proposal): Acceptance;
}

const APPLIED = Promise.resolve();

/** A proposer with a log that exists only in memory, in which every proposal is committed at once. */
export class MemoryProposer implements Proposer {
  readonly term = 0;
  #index = 0;

  get nextVersion(): number {
    return this.#index + 1;
  }

  refusal(): Error {
    return new Error("an in-memory log never rejects a proposal");
  }

  propose(proposal: Proposal): Acceptance {
    this.#index++;
    proposal.apply(proposal);
    return { accepted: true, applied: APPLIED };
  }
}
