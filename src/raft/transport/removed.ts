/** The error by which a member learns from others that it was removed. Its code and text are SwarmKit's. */
import { status } from "@grpc/grpc-js";
import { notFound } from "../../api/status-error.js";

/** SwarmKit's error message for a removed member, by which the error is recognized. */
const MEMBER_REMOVED = "raft: member was removed from the cluster";

/** Creates the error by which a member learns from its peers that it was removed. Its code and text are SwarmKit's. */
export const memberRemoved = () => notFound(MEMBER_REMOVED);

/** Matches the error for a node that was removed from the cluster, and not only demoted from manager. */
const NODE_REMOVED = / was removed from swarm$/;

/** Whether a peer's error means that this member, or its whole node, was removed. */
export function saysRemoved({ code, details }: { readonly code: status; readonly details: string }): boolean {
  if (code === status.PERMISSION_DENIED) return NODE_REMOVED.test(details);
  return code === status.NOT_FOUND && details === MEMBER_REMOVED;
}
