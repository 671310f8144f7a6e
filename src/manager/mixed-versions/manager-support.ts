/** Finds the managers that lack a feature, for the calls that must be refused until all have it. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Feature, hasFeature, isDockerNode } from "../../model/labels/node-labels.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { hostnameOf } from "../calls/names.js";
import { isDrained } from "../task-rules/task-life.js";
import { checkNoDockerManager, dockerManagers } from "./docker-support.js";

/** Lists the host names of the managers, and of the nodes about to become managers, whose tswarm lacks a feature. @param selfId this manager's node */
export function outdatedManagers(read: StoreReader, selfId: string, feature: Feature): readonly string[] {
  const isManager = ({ role, spec }: Node) => role === NodeRole.MANAGER || spec?.desiredRole === NodeRole.MANAGER;
  // The temporary identity of `tsctl migrate` is drained, and neither registers nor joins Raft.
  const isIdentity = (node: Node) => isDrained(node) && !node.description && !node.managerStatus;
  const others = read.all("node").filter((node) => isManager(node) && !isIdentity(node) && node.id !== selfId);
  return others
    .filter(({ description }) => !hasFeature(description, feature) && !isDockerNode(description))
    .map(hostnameOf)
    .sort();
}

/** Returns whether every manager that may come to lead has a feature. @param selfId this manager's node */
export function allManagersHave(read: StoreReader, selfId: string, feature: Feature): boolean {
  return dockerManagers(read).length === 0 && outdatedManagers(read, selfId, feature).length === 0;
}

/** @param what the feature, as the subject of a sentence @throws StatusError (FAILED_PRECONDITION) */
export function checkManagers(read: StoreReader, selfId: string, feature: Feature, what: string): void {
  checkNoDockerManager(read, what, "Docker's managers ignore it");
  checkManagerReleases(read, selfId, feature, what);
}

/** Does the same as {@link checkManagers} for a feature that Docker has too. */
export function checkManagerReleases(read: StoreReader, selfId: string, feature: Feature, what: string): void {
  const outdated = outdatedManagers(read, selfId, feature);
  if (outdated.length === 0) return;
  throw failedPrecondition(
    `${what} needs this release of tswarm on all managers; upgrade ${outdated.join(", ")} first`,
  );
}
