/** This is the message that users get while there is no leader. */

import { LOST_QUORUM_TEXT } from "../../raft/node/errors.js";
import type { RaftStatus } from "../../raft/node/raft.js";
import { unavailable } from "../../rpc/status-error.js";

/** Returns one line that says what is lost, what still runs, and what to do. @param hostnameOf returns the name by which users know a node */
export function noLeaderText(
  status: Pick<RaftStatus, "members" | "peers"> | undefined,
  hostnameOf: (nodeId: string) => string | undefined,
): string {
  const refusal = status?.peers.find((peer) => peer.refusal)?.refusal;
  if (refusal) return `${LOST_QUORUM_TEXT} The other managers reject this one: ${refusal}`;
  const voters = status?.members.filter(({ isVoter }) => isVoter) ?? [];
  const lost = voters.filter(({ isSelf, isReachable }) => !isSelf && !isReachable);
  if (voters.length === 1 && lost.length === 0) {
    return `${LOST_QUORUM_TEXT} Running tasks and networks keep working, but nothing can be changed until the cluster's only manager is ready; if that takes long, read the log of tswarmd on that manager.`;
  }
  const quorum = Math.floor(voters.length / 2) + 1;
  const back = voters.length > 0 ? `${quorum} of ${voters.length} managers are` : "enough managers are";
  const clauses = ["Running tasks and networks keep working", `nothing can be changed until ${back} online`];
  if (lost.length > 0) {
    const names = lost.map(({ nodeId, address }) => `${hostnameOf(nodeId) || nodeId} (${address})`).join(", ");
    clauses.push(`this manager cannot reach ${names}`);
  }
  clauses.push("bring managers back, or run tswarmd --force-new-cluster on one remaining manager.");
  return `${LOST_QUORUM_TEXT} ${clauses.join("; ")}`;
}

export function noLeader(
  status: Pick<RaftStatus, "members" | "peers"> | undefined,
  hostnameOf: (nodeId: string) => string | undefined,
): Error {
  return unavailable(noLeaderText(status, hostnameOf));
}
