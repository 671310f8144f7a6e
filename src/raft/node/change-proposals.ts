/** Proposes a membership change, once no other one is pending. */
import type { ConfChange } from "../../api/generated/raftpb/raft.js";
import type { RaftMachine } from "../core/machine.js";
import { refusal, timedOut } from "./errors.js";
import type { Proposals } from "./proposals.js";

/** Each attempt waits until the whole log is applied, so the second one usually succeeds. The limit only keeps the loop finite. */
const MAX_ATTEMPTS = 10;

export interface ChangeProposalOptions<Local> {
  readonly core: RaftMachine;
  readonly proposals: Proposals<Local>;
  /** Checks that this member is the leader. @throws RaftError */
  assertLeading(): void;
  wake(): void;
  /** Resolves when everything that was written so far is durable. */
  sync(): Promise<void>;
  /** Resolves when this entry is applied here, and rejects after an election timeout. */
  applied(index: number): Promise<void>;
}

/** Proposes a membership change. Resolves when it is applied and durable. @throws RaftError */
export async function proposeChange<Local>(change: ConfChange, options: ChangeProposalOptions<Local>): Promise<void> {
  const { core, proposals } = options;
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    options.assertLeading();
    const result = core.proposeMembershipChange({ kind: "v1", change });
    if (result.accepted) {
      options.wake();
      await proposals.add(result.index, result.term, undefined);
      return options.sync();
    }
    if (result.reason !== "membership-change-pending") throw refusal(result.reason);
    await options.applied(core.lastIndex);
  }
  throw timedOut("another membership change");
}
