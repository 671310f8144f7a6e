/** Guards the features that a leader of an earlier release would ignore unsafely: it would start a second writer, or start tasks during a move. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasFeature } from "../../api/node-labels.js";
import { failedPrecondition } from "../../api/status-error.js";
import { AT_MOST_ONE_LABEL, atMostOneSetting } from "../../model/volume-use.js";
import type { StoreReader } from "../../store/tables.js";
import { isUnderWay } from "./move-steps.js";
import { hostnameOf, MOVES } from "./records.js";
import { serviceName } from "./task-demand.js";

export function knowsPins(node: Node | undefined): boolean {
  return hasFeature(node?.description, "volume-pins");
}

/** Lists the host names of the managers, and of the nodes about to become managers, that do not know pins. @param selfId this manager's node */
export function outdatedManagers(read: StoreReader, selfId: string): readonly string[] {
  const isManager = ({ role, spec }: Node) => role === NodeRole.MANAGER || spec?.desiredRole === NodeRole.MANAGER;
  const outdated = read.all("node").filter((node) => isManager(node) && node.id !== selfId && !knowsPins(node));
  return outdated.map(hostnameOf).sort();
}

/** @param what the feature, as the subject of a sentence @throws StatusError (FAILED_PRECONDITION) */
export function checkManagers(read: StoreReader, selfId: string, what: string): void {
  const outdated = outdatedManagers(read, selfId);
  if (outdated.length === 0) return;
  throw failedPrecondition(
    `${what} needs this release of tswarm on all managers: upgrade ${outdated.join(", ")} first`,
  );
}

/** Refuses to promote a node of an earlier release while such a feature is in use. @throws StatusError (FAILED_PRECONDITION) */
export function checkPromotion(read: StoreReader, node: Node): void {
  if (!node.description || knowsPins(node)) return;
  const service = read.all("service").find(({ spec }) => atMostOneSetting(spec) === true);
  const move = MOVES.all(read).find(isUnderWay);
  if (!service && !move) return;
  const what = service
    ? `the label ${AT_MOST_ONE_LABEL} of service ${serviceName(service)}`
    : `the move of volume ${move!.volumes[0]?.name}`;
  throw failedPrecondition(
    `node ${hostnameOf(node)} runs an older tswarm, which would ignore ${what}: upgrade it first`,
  );
}
