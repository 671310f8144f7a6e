/** The errors that callers get, in words that help people to act on them. */
import type { ProposalRefusal } from "../core/machine.js";
import { RaftError } from "./raft.js";

export const LOST_QUORUM_TEXT =
  "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";

export const noLeader = () => new RaftError("not-leader", LOST_QUORUM_TEXT);

export const notLeader = () => new RaftError("not-leader", "this manager is not the leader");

export const proposalDropped = () =>
  new RaftError(
    "not-leader",
    "the change was not applied, because another manager became the leader before the change was committed; try again",
  );

export const outcomeUnknown = () =>
  new RaftError(
    "outcome-unknown",
    "this manager is no longer the leader: the change may or may not have been applied; check the current state before you try again",
  );

export const stopped = () => new RaftError("stopped", "this manager has stopped");

export const wasRemoved = () => new RaftError("removed", "this manager was removed from the cluster's managers");

export const timedOut = (what: string) => new RaftError("timeout", `${what} timed out: try again`);

/** Returns the message of an error for a log, whose reader has nothing to try again. */
export const withoutRetryAdvice = ({ message }: Error): string => message.replace(/: try again$/, "");

/** Converts the reason why the core has rejected a proposal to an error. */
export function refusal(reason: ProposalRefusal): RaftError {
  switch (reason) {
    case "not-leader":
      return notLeader();
    case "transferring":
      return new RaftError("busy", "a leadership transfer is in progress: try again");
    case "busy":
      return new RaftError("busy", "too many changes in progress: try again");
    case "too-large":
      return new RaftError(
        "too-large",
        "the change was not applied, because it is too large for one Raft log entry; make the object smaller, or change fewer objects at once",
      );
    case "membership-change-pending":
      return new RaftError("membership-refused", "another membership change is in progress: try again");
    case "membership-change-invalid":
      return new RaftError(
        "membership-refused",
        'the managers were not changed, because the change does not fit the current set of managers; to see the current managers, run "tsctl node ls"',
      );
  }
}
