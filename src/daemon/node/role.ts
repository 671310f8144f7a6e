/** Decides what to do when the cluster reports the node's role. Pure. */
import type { Membership } from "../state/membership.js";

export type RoleStep = "promote" | "demote" | "none";

/**
 * Decides whether to promote or demote the node when the cluster reports its role.
 * @param role the role in the node object
 * @param isPromotedAgain whether the cluster still wants a manager here. After a removal, that means that a promotion has
 * followed the demotion, which the node need not have seen
 * @returns what has to be done, and the membership after that
 */
export function onRole(
  membership: Membership,
  role: Membership["role"],
  isPromotedAgain = false,
): readonly [RoleStep, Membership] {
  if (role === "worker") {
    const now: Membership = { ...membership, role, isExpelled: false };
    return [membership.role === "worker" ? "none" : "demote", now];
  }
  // A manager that was just removed ignores its old role until the node object has changed too.
  if (membership.role === "manager" || (membership.isExpelled && !isPromotedAgain)) return ["none", membership];
  return ["promote", { ...membership, role, isExpelled: false }];
}

/** Returns the membership after the manager's process has reported that it was removed from the cluster's managers. */
export function onRemovedFromRaft(membership: Membership): Membership {
  // The node object has already reported this.
  if (membership.role === "worker") return membership;
  return { ...membership, role: "worker", isExpelled: true };
}
