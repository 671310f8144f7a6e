import { NOBODY } from "../raft/core/member-id.js";
import { noLeader } from "../raft/node/errors.js";
import { type Raft, RaftError } from "../raft/node/raft.js";
import type { Acceptance, Proposal, Proposer } from "./proposer.js";

/** The part of a member of the replicated log that is needed to make proposals. */
export type ProposalLog = Pick<Raft<Proposal>, "id" | "leadership" | "nextIndex" | "propose">;

/** Proposes to this process's member of the replicated log. */
export class RaftProposer implements Proposer {
  #raft: ProposalLog | undefined;

  attach(raft: ProposalLog): void {
    this.#raft = raft;
  }

  get nextVersion(): number | undefined {
    return this.#raft?.nextIndex;
  }

  /** The term of the announced leadership. A leader is announced once it has applied all entries of earlier terms. */
  get term(): number {
    return this.#raft?.leadership.term ?? 0;
  }

  refusal(): Error {
    const leader = this.#raft?.leadership.leader ?? NOBODY;
    if (leader === NOBODY) return noLeader();
    if (leader === this.#raft?.id) {
      return new RaftError("not-leader", "this manager was just elected and is still applying the Raft log: try again");
    }
    return new RaftError("not-leader", `this manager is not the leader: send changes to the leader, ${leader}`);
  }

  propose(proposal: Proposal): Acceptance {
    const raft = this.#raft!;
    let applied: Promise<void>;
    try {
      applied = raft.propose(proposal.data, proposal);
    } catch (error) {
      return { accepted: false, reason: Promise.resolve(error) };
    }
    // The log has not grown, so the proposal was rejected.
    if (raft.nextIndex === proposal.version) {
      return {
        accepted: false,
        reason: applied.then(() => new Error("applied without being appended to the log"), same),
      };
    }
    return { accepted: true, applied };
  }
}

const same = (error: unknown) => error;
