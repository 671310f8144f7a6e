import type { MemberId } from "../../raft/core/member-id.js";
import type { Raft } from "../../raft/node/raft.js";
import { failedPrecondition, type StatusError } from "../../rpc/status-error.js";

/** These texts say why a manager does not leave without force, in Docker's words. */
const BEGIN = "You are attempting to leave the swarm on a node that is participating as a manager. ";
const FORCE =
  "The only way to restore a swarm that has lost consensus is to reinitialize it with `--force-new-cluster`. Use `--force` to suppress this message.";

export const LAST_MANAGER = `${BEGIN}Removing the last manager erases all current state of the swarm. Use \`--force\` to ignore this message. `;
/** This text is used when the state of the other managers is unknown. */
export const MAY_LOSE_CONSENSUS = `${BEGIN}Doing so may lose the consensus of your cluster. ${FORCE}`;

/**
 * Returns the message for a manager whose leaving would lose the quorum.
 * @param voters the present voters, one of which wants to leave, and whether each is reachable
 */
export function losesQuorumText(voters: readonly { readonly isReachable: boolean }[]): string {
  const left = voters.filter(({ isReachable }) => isReachable).length - 1;
  return `${BEGIN}Removing this node leaves ${left} managers out of ${voters.length}. Without a Raft quorum your swarm will be inaccessible. ${FORCE}`;
}

/**
 * Checks on the leader whether a member may be removed.
 * @throws StatusError (FAILED_PRECONDITION) while the other reachable members would be no quorum without it
 */
export async function checkRemovable(
  raft: Pick<Raft<unknown>, "untilRemovable" | "status">,
  id: MemberId,
): Promise<void> {
  if (await raft.untilRemovable(id)) return;
  throw losesQuorum(raft);
}

/** Returns the error that says why a voter does not leave, according to what this member knows of the others. */
export function losesQuorum(raft: Pick<Raft<unknown>, "status">): StatusError {
  return failedPrecondition(losesQuorumText(raft.status().members.filter(({ isVoter }) => isVoter)));
}
