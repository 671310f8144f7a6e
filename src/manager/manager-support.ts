/**
 * Guards the features that a leader of an earlier release would ignore unsafely: it would start a second writer, start tasks during a move,
 * skip a migration, give a container all rights on its engine, or balance in another way than was chosen.
 */

import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import { usesBackupLabels } from "../model/backups/labels.js";
import { chosenSocket, READ_ONLY_SOCKET_LABEL } from "../model/docker-socket.js";
import { HTTP_HOST_LABEL, serviceRouting } from "../model/http-routes.js";
import { type Feature, hasFeature, isDockerNode } from "../model/labels/node-labels.js";
import { ALGORITHM_LABEL, algorithmOf, driverChoiceOf } from "../model/load-balancing.js";
import { PRE_START_LABEL, stepsOf } from "../model/pre-start.js";
import { PUBLISH_LABEL, restrictsPorts } from "../model/publish-label.js";
import { runsOnSchedule } from "../model/schedules/labels.js";
import { AT_MOST_ONE_LABEL, atMostOneSetting } from "../model/volume-use.js";
import { containerOf } from "../model/workload.js";
import { failedPrecondition } from "../rpc/status-error.js";
import type { StoreReader } from "../store/tables.js";
import { TARGETS } from "./backups/records.js";
import { checkDockerManager, checkNoDockerManager } from "./docker-support.js";
import { ingressSettings } from "./ingress/settings.js";
import { hostnameOf, serviceName } from "./names.js";
import { isDrained } from "./task-life.js";
import { isUnderWay } from "./volumes/move-steps.js";
import { MOVES } from "./volumes/records.js";

export function knowsPins(node: Node | undefined): boolean {
  return hasFeature(node?.description, "volume-pins");
}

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

/** @param what the feature, as the subject of a sentence @throws StatusError (FAILED_PRECONDITION) */
export function checkManagers(read: StoreReader, selfId: string, feature: Feature, what: string): void {
  checkNoDockerManager(read, what, "Docker's managers ignore it");
  const outdated = outdatedManagers(read, selfId, feature);
  if (outdated.length === 0) return;
  throw failedPrecondition(
    `${what} needs this release of tswarm on all managers: upgrade ${outdated.join(", ")} first`,
  );
}

/** Refuses a read-only socket, where it is newly asked for, while a leader of an earlier release could ignore it. @throws StatusError (FAILED_PRECONDITION) */
export function checkReadOnlySocket(read: StoreReader, serviceId: string, spec: ServiceSpec, selfId = ""): void {
  if (!readsSocketOnly(spec) || readsSocketOnly(read.get("service", serviceId)?.spec)) return;
  checkManagers(read, selfId, "task-sockets", `the label ${READ_ONLY_SOCKET_LABEL}`);
}

/** Refuses to promote a node of an earlier release, or of Docker's, while such a feature is in use. @throws StatusError (FAILED_PRECONDITION) */
export function checkPromotion(read: StoreReader, node: Node): void {
  if (!node.description) return;
  if (isDockerNode(node.description)) {
    checkDockerManager(read, node);
    return;
  }
  const ignoresIngress = ingressSettings(read).isEnabled && !hasFeature(node.description, "http-routes");
  const what =
    (ignoresIngress ? "the ingress" : undefined) ??
    (knowsPins(node) ? undefined : useOfPins(read)) ??
    (hasFeature(node.description, "backups") ? undefined : useOfBackups(read)) ??
    (hasFeature(node.description, "schedules") ? undefined : useOfSchedules(read)) ??
    (hasFeature(node.description, "pre-start") ? undefined : useOfSteps(read)) ??
    (hasFeature(node.description, "publish-address") ? undefined : useOfPublishLabel(read)) ??
    (hasFeature(node.description, "http-routes") ? undefined : useOfRoutes(read)) ??
    (hasFeature(node.description, "task-sockets") ? undefined : useOfReadOnlySocket(read)) ??
    (hasFeature(node.description, "load-balancing") ? undefined : useOfLoadBalancing(read));
  if (what === undefined) return;
  throw failedPrecondition(
    `node ${hostnameOf(node)} runs an older tswarm, which would ignore ${what}: upgrade it first`,
  );
}

function useOfPins(read: StoreReader): string | undefined {
  const service = read.all("service").find(({ spec }) => atMostOneSetting(spec) === true);
  if (service) return `the label ${AT_MOST_ONE_LABEL} of service ${serviceName(service)}`;
  const move = MOVES.all(read).find(isUnderWay);
  return move && `the move of volume ${move.volumes[0]?.name}`;
}

function useOfBackups(read: StoreReader): string | undefined {
  const [target] = TARGETS.all(read);
  if (target) return `the backups to target ${target.name}`;
  const service = read.all("service").find(({ spec }) => usesBackupLabels(spec));
  return service && `the backups of service ${serviceName(service)}`;
}

function useOfSchedules(read: StoreReader): string | undefined {
  const service = read.all("service").find(runsOnSchedule);
  return service && `the schedule of service ${serviceName(service)}`;
}

function useOfSteps(read: StoreReader): string | undefined {
  const service = read.all("service").find(({ spec }) => stepsOf(spec).length > 0);
  return service && `the label ${PRE_START_LABEL} of service ${serviceName(service)}`;
}

function useOfPublishLabel(read: StoreReader): string | undefined {
  const service = read.all("service").find(({ spec }) => restrictsPorts(spec));
  return service && `the label ${PUBLISH_LABEL} of service ${serviceName(service)}`;
}

function useOfRoutes(read: StoreReader): string | undefined {
  const service = read.all("service").find(({ spec }) => serviceRouting(spec));
  return service && `the label ${HTTP_HOST_LABEL} of service ${serviceName(service)}`;
}

function useOfReadOnlySocket(read: StoreReader): string | undefined {
  const service = read.all("service").find(({ spec }) => readsSocketOnly(spec));
  return service && `the label ${READ_ONLY_SOCKET_LABEL} of service ${serviceName(service)}`;
}

function useOfLoadBalancing(read: StoreReader): string | undefined {
  if (driverChoiceOf(read.all("cluster")[0]?.spec) !== "auto") return "the cluster's choice of a load balancer";
  const service = read.all("service").find(({ spec }) => algorithmOf(spec) !== "round-robin");
  return service && `the label ${ALGORITHM_LABEL} of service ${serviceName(service)}`;
}

function readsSocketOnly(spec: ServiceSpec | undefined): boolean {
  return chosenSocket(containerOf(spec?.task)?.labels ?? {}) === "read-only";
}
