/**
 * A rehearsal is a copy of a cluster that runs beside it, with its secrets. The manager marks each of its tasks, and a marked task is confined unless its
 * service is allowed out. The module is pure.
 */
import { posix } from "node:path";
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { type Annotations, type Mount, Mount_Type as MountType } from "../api/generated/docker/swarmkit/v1/types.js";
import { isSocketMount, readsSocketOnly } from "./docker/docker-socket.js";
import { internalLabel, type Label, serviceLabel } from "./labels/label.js";
import { IMAGE_VOLUME_DRIVER } from "./labels/spec-labels.js";
import { isOneOff, TASK_REHEARSAL_LABEL } from "./labels/task-label.js";
import { lanNetworksOf } from "./network/lan-networks.js";
import { networkOfNode } from "./network/node-local-networks.js";
import { mayAdministerNetwork, readHostPrivileges } from "./privileges/host-privileges.js";
import { unmasksSystemPaths } from "./privileges/system-paths.js";
import { volumeKind } from "./volumes/volume-use.js";
import { containerOf, readWorkload } from "./workload.js";

/** Its value is the id of the rehearsal's cluster, so that a label which was written for any other cluster allows nothing. */
export const ALLOW_LABEL = "tswarm.rehearsal.allow";
/** Tells clients the id of the cluster of which this one is a copy. */
export const REHEARSAL_OF_LABEL = "tswarm.rehearsal-of";

export const REHEARSAL_LABELS: readonly Label[] = [
  serviceLabel(
    ALLOW_LABEL,
    "lets the service of a rehearsal reach the outside; a change replaces its tasks",
    "the ClusterID that tsctl info shows in the rehearsal",
  ),
  internalLabel(REHEARSAL_OF_LABEL, "cluster"),
];

/** The log drivers that write only to the node. */
const LOCAL_LOG_DRIVERS: readonly string[] = ["json-file", "local", "journald", "none"];
/** The paths that contain sockets of the host's programs, such as the engine's. */
const SOCKET_PATHS = /^\/$|^(?:\/var)?\/run(?:\/|$)/;

export function rehearsedClusterId(cluster: ClusterSpec | undefined): string | undefined {
  return cluster?.annotations?.labels[REHEARSAL_OF_LABEL];
}

/** Returns the id of the rehearsal that a service is allowed to leave. */
export function allowedIn(service: Annotations | undefined): string | undefined {
  return service?.labels[ALLOW_LABEL];
}

/** Returns the id of a task's cluster, if that is a rehearsal. */
export function rehearsalOf({ annotations }: Task): string | undefined {
  return annotations?.labels[TASK_REHEARSAL_LABEL];
}

export function isConfined(task: Task): boolean {
  const id = rehearsalOf(task);
  return id !== undefined && allowedIn(task.serviceAnnotations) !== id;
}

/**
 * Marks a task of a rehearsal. A confined container keeps its log on its node, because the engine would send it from the host's network.
 * @param clusterId undefined in any other cluster
 */
export function inRehearsal(task: Task, clusterId: string | undefined): Task {
  // An attachment only holds addresses for a container that a user of the host has started.
  if (clusterId === undefined || (task.serviceId === "" && !isOneOff(task))) return task;
  const labels = { ...task.annotations?.labels, [TASK_REHEARSAL_LABEL]: clusterId };
  const marked = { ...task, annotations: { name: "", indices: [], ...task.annotations, labels } };
  const driver = (task.logDriver ?? task.spec?.logDriver)?.name;
  const sendsLog = driver && !LOCAL_LOG_DRIVERS.includes(driver) && containerOf(task.spec);
  return sendsLog && isConfined(marked) ? { ...marked, logDriver: { name: "json-file", options: {} } } : marked;
}

/** Names what keeps a task from being confined, as a noun phrase; undefined when nothing does, or it need not be. */
export function confinementObstacle(task: Task): string | undefined {
  if (!isConfined(task)) return undefined;
  const [first] = obstacles(task);
  return first;
}

export function isRemoteVolume(driver: string, options: Readonly<Record<string, string>>): boolean {
  return driver !== IMAGE_VOLUME_DRIVER && volumeKind({ driver, options, labels: {} }) === "remote";
}

/** Says that a rehearsal refuses something, and how to allow it. @param what a noun phrase */
export function rehearsalRefusal(what: string, clusterId: string): string {
  return `a rehearsal does not allow ${what}, unless the service has the label ${ALLOW_LABEL}=${clusterId}`;
}

function* obstacles(task: Task): Iterable<string> {
  const network = networkOfNode(task);
  if (network) yield `the ${network} network`;
  for (const { spec } of lanNetworksOf(task)) {
    yield `the ${spec?.driverConfig?.name} network ${spec?.annotations?.name}, whose addresses the production cluster uses`;
  }
  const { mounts, capabilityAdd } = readWorkload(task.spec).settings;
  const { privileged, privilegedHook } = readHostPrivileges(containerOf(task.spec)?.labels ?? {});
  if (privileged || privilegedHook) yield "privileged containers";
  if (unmasksSystemPaths(containerOf(task.spec)?.labels)) yield "unconfined system paths";
  if (mayAdministerNetwork(false, capabilityAdd)) yield "the capability NET_ADMIN";
  for (const mount of mounts) {
    if (isSocketMount(mount) && readsSocketOnly(task.spec)) continue;
    const obstacle = mountObstacle(mount);
    if (obstacle) yield obstacle;
  }
}

function mountObstacle(mount: Mount): string | undefined {
  const { type, source, target, volumeOptions } = mount;
  if (isSocketMount(mount)) return "the Docker socket";
  if (type === MountType.BIND) {
    return SOCKET_PATHS.test(posix.resolve("/", source)) ? `the host's sockets in ${source}` : undefined;
  }
  const { name = "", options = {} } = volumeOptions?.driverConfig ?? {};
  const isRemote = type === MountType.CLUSTER || (type === MountType.VOLUME && isRemoteVolume(name, options));
  return isRemote ? `the remote volume ${source || `at ${target}`}` : undefined;
}
