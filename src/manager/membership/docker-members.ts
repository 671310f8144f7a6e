/** Tells which members of the log are Docker's managers. */
import { isDockerNode } from "../../model/labels/node-labels.js";
import { isSwarmKitPeer } from "../../raft/node/peers.js";
import type { Member, Raft } from "../../raft/node/raft.js";
import type { Store } from "../../store/store.js";

export type MemberSource = Pick<Raft<unknown>, "id" | "leadership" | "members" | "peers">;

/** The protocol of a member's connection decides. For a member that has not answered since this one started, the description of its node does. */
export function dockerMembers(store: Store, raft: MemberSource): readonly Member[] {
  const peers = raft.peers();
  return raft.members().filter(({ raftId, nodeId }) => {
    const peer = peers.find(({ id }) => id === raftId);
    if (raftId === raft.id || peer?.protocol === "stream") return false;
    return (peer && isSwarmKitPeer(peer)) || isDockerNode(store.view((read) => read.get("node", nodeId))?.description);
  });
}

/** Returns the leader if it is one of Docker's managers. */
export function dockerLeader(store: Store, raft: MemberSource): Member | undefined {
  const { leader } = raft.leadership;
  if (leader === raft.id) return undefined;
  return dockerMembers(store, raft).find(({ raftId }) => raftId === leader);
}
