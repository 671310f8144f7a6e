/**
 * The role plan says what must be done so that the nodes that should manage the cluster do so. It is pure: it depends only on the store and the
 * members.
 */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { MemberId } from "../../raft/core/member-id.js";

export interface RoleMember {
  readonly raftId: MemberId;
  readonly nodeId: string;
}

export type RoleStep =
  /** The node is a manager from now on: its agent starts a manager, which asks to join. */
  | { readonly kind: "promote"; readonly nodeId: string }
  /** The node is no longer a manager, because it is not a member of the log any more. */
  | { readonly kind: "demote"; readonly nodeId: string }
  /** The member is removed, because its node should be a worker, or is not part of the cluster. */
  | { readonly kind: "remove-member"; readonly raftId: MemberId; readonly nodeId: string }
  /** This manager itself should be removed, so it transfers leadership; the next leader removes it. */
  | { readonly kind: "hand-over" };

export interface RolePlan {
  readonly steps: readonly RoleStep[];
  /** Desired changes that are not possible now, with one line for each. */
  readonly blocked: readonly string[];
}

export interface RoleFacts {
  readonly nodes: readonly Pick<Node, "id" | "role" | "spec">[];
  readonly members: readonly RoleMember[];
  /** The leader's own node, on which the plan is made. */
  readonly selfNodeId: string;
  /** Returns whether the reachable members would still be a quorum without this one. */
  readonly canRemove: (raftId: MemberId) => boolean;
  /** Returns the name by which people know a node. */
  readonly nameOf?: (nodeId: string) => string;
}

/**
 * Plans the next steps. A demotion has two steps in this order: the member is removed, then the node becomes a worker. Wherever it is interrupted,
 * the next plan continues from there. A plan removes at most one member, because whether another may be removed must be checked again after that.
 */
export function planRoles({ nodes, members, selfNodeId, canRemove, nameOf = (id) => id }: RoleFacts): RolePlan {
  const steps: RoleStep[] = [];
  const blocked: string[] = [];
  const memberOf = new Map(members.map((member) => [member.nodeId, member]));
  const known = new Set(nodes.map(({ id }) => id));
  const leaving: RoleMember[] = members.filter(({ nodeId }) => !known.has(nodeId));
  for (const { id, role, spec } of nodes) {
    const member = memberOf.get(id);
    if (spec?.desiredRole === NodeRole.MANAGER) {
      if (role !== NodeRole.MANAGER) steps.push({ kind: "promote", nodeId: id });
    } else if (member) leaving.push(member);
    else if (role === NodeRole.MANAGER) steps.push({ kind: "demote", nodeId: id });
  }
  // The leader itself comes last; the next leader then continues.
  leaving.sort((a, b) => Number(a.nodeId === selfNodeId) - Number(b.nodeId === selfNodeId));
  const next = leaving.find((member) => member.nodeId === selfNodeId || canRemove(member.raftId));
  for (const { nodeId, raftId } of leaving) {
    if (nodeId !== next?.nodeId && !canRemove(raftId)) {
      blocked.push(
        `manager ${nameOf(nodeId)} cannot be removed now: the remaining reachable managers would not form a quorum`,
      );
    }
  }
  if (next?.nodeId === selfNodeId) {
    if (members.length > 1) steps.push({ kind: "hand-over" });
    else blocked.push(`manager ${nameOf(selfNodeId)} cannot be removed, because it is the last manager of the cluster`);
  } else if (next) steps.push({ kind: "remove-member", raftId: next.raftId, nodeId: next.nodeId });
  return { steps, blocked };
}
