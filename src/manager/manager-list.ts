/** The manager list tells nodes which managers exist. The module is pure. */
import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import {
  RaftMemberStatus_Reachability as Reachability,
  type WeightedPeer,
} from "../api/generated/docker/swarmkit/v1/types.js";

export interface MemberAddress {
  readonly nodeId: string;
  readonly address: string;
}

/**
 * A node picks a manager by weight. The leader has a lower weight because it has the most to do, and an unreachable manager is hardly ever picked.
 */
const WEIGHT = { leader: 5, reachable: 10, unreachable: 1 } as const;

/**
 * Lists the managers with their weights.
 * @param nodes nodes that all have the role of a manager
 * @param members the members of the log, for nodes whose status is not stored: that is so while one of the managers is Docker's
 * @returns the managers in the order of their ids
 */
export function managerPeers(nodes: readonly Node[], members: readonly MemberAddress[] = []): readonly WeightedPeer[] {
  return nodes
    .flatMap(({ id, managerStatus }) => {
      if (!managerStatus?.addr) {
        const addr = members.find(({ nodeId }) => nodeId === id)?.address;
        return addr ? [{ peer: { nodeId: id, addr }, weight: WEIGHT.reachable }] : [];
      }
      const { addr, leader, reachability } = managerStatus;
      const reach = reachability === Reachability.UNREACHABLE ? WEIGHT.unreachable : WEIGHT.reachable;
      return [{ peer: { nodeId: id, addr }, weight: leader ? WEIGHT.leader : reach }];
    })
    .sort((a, b) => (a.peer.nodeId < b.peer.nodeId ? -1 : 1));
}

export function samePeers(a: readonly WeightedPeer[], b: readonly WeightedPeer[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ peer, weight }, i) => {
      const other = b[i]!;
      return weight === other.weight && peer?.nodeId === other.peer?.nodeId && peer?.addr === other.peer?.addr;
    })
  );
}
