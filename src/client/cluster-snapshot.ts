import type { Network, Node, Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { BackupOverview } from "../api/generated/tswarm/v1/backups.js";
import type { ClusterImage } from "../api/generated/tswarm/v1/cluster_images.js";
import type { IngressStatus } from "../api/generated/tswarm/v1/ingress.js";
import type { NotificationTarget } from "../api/generated/tswarm/v1/notifications.js";
import type { ScheduleStatus } from "../api/generated/tswarm/v1/schedules.js";
import { type ListPinsResponse, VolumePinsService } from "../api/generated/tswarm/v1/volume_pins.js";
import { getOrAdd } from "../async/get-or-add.js";
import { STRATEGY_LABEL } from "../model/labels/spec-labels.js";
import { findBackups } from "./backups/calls.js";
import type { Connection } from "./connection.js";
import { unlessFailed } from "./failure.js";
import { findUsedImages } from "./image/kept-images.js";
import { getIngress } from "./ingress/status.js";
import { findSchedules } from "./jobs/calls.js";
import { askIfLeaderless, type Leaderless, nodeAsSeen } from "./leaderless.js";
import { askForReports, type NodeReports } from "./node-reports.js";
import { findNotificationTargets } from "./notification-targets.js";
import { listClusters, listNetworks, listNodes, listServices, listTasks } from "./objects.js";
import { NO_PINS, unlessOutdated } from "./volumes/pins.js";

/** The cluster's objects at one moment, by their ids. An object that has not changed is the same object in a later snapshot. */
export interface ClusterSnapshot {
  readonly nodes: ReadonlyMap<string, Node>;
  readonly services: ReadonlyMap<string, Service>;
  readonly tasks: ReadonlyMap<string, Task>;
  readonly networks: ReadonlyMap<string, Network>;
  /** The tasks of each service and of each node that has any, including the task history. */
  readonly tasksByService: ReadonlyMap<string, readonly Task[]>;
  readonly tasksByNode: ReadonlyMap<string, readonly Task[]>;
  /** Undefined where the leader has not answered. */
  readonly pins: ListPinsResponse | undefined;
  /** Undefined where the leader has not answered, or does not know the ingress. */
  readonly ingress: IngressStatus | undefined;
  /** Undefined where the leader has not answered, or does not know backups. */
  readonly backups: BackupOverview | undefined;
  /** By the ids of their services; none where the leader has not answered. */
  readonly schedules: ReadonlyMap<string, ScheduleStatus>;
  /** Those of the cluster's own images that services or their previous specifications name; undefined where the leader has not answered. */
  readonly images?: readonly ClusterImage[] | undefined;
  /** Undefined where the leader has not answered, or does not know notifications. */
  readonly notifications?: readonly NotificationTarget[] | undefined;
  /** The placement strategy of services that name none; undefined where it is not known. */
  readonly strategy?: string | undefined;
  /** What the nodes that were asked have noticed on their hosts. */
  readonly reports: NodeReports;
  /** Set while there is no leader. The nodes then have the states in which they are seen, and all else is out of date. */
  readonly leaderless?: Leaderless | undefined;
}

/** The objects of a snapshot; a kind that is left out has none. */
export interface ClusterObjects {
  readonly nodes?: Iterable<Node>;
  readonly services?: Iterable<Service>;
  readonly tasks?: Iterable<Task>;
  readonly networks?: Iterable<Network>;
  readonly pins?: ListPinsResponse | undefined;
  readonly ingress?: IngressStatus | undefined;
  readonly backups?: BackupOverview | undefined;
  readonly schedules?: Iterable<ScheduleStatus> | undefined;
  readonly images?: readonly ClusterImage[] | undefined;
  readonly notifications?: readonly NotificationTarget[] | undefined;
  readonly strategy?: string | undefined;
  readonly reports?: NodeReports;
  readonly leaderless?: Leaderless | undefined;
}

/** Only the leader lists pins and routes. A cluster without one is described without them, and not after the whole timeout of a call. */
const LEADER_TIMEOUT_MS = 3000;

export function snapshotOf({
  nodes = [],
  services = [],
  tasks = [],
  networks = [],
  pins,
  ingress,
  backups,
  schedules = [],
  images,
  notifications,
  strategy,
  reports = new Map(),
  leaderless,
}: ClusterObjects): ClusterSnapshot {
  const tasksById = byId(tasks);
  const tasksByService = new Map<string, Task[]>();
  const tasksByNode = new Map<string, Task[]>();
  for (const task of tasksById.values()) {
    if (task.serviceId !== "") getOrAdd(tasksByService, task.serviceId, () => []).push(task);
    if (task.nodeId !== "") getOrAdd(tasksByNode, task.nodeId, () => []).push(task);
  }
  return {
    nodes: byId(leaderless ? [...nodes].map((node) => nodeAsSeen(node, leaderless)) : nodes),
    leaderless,
    services: byId(services),
    tasks: tasksById,
    networks: byId(networks),
    tasksByService,
    tasksByNode,
    pins,
    ingress,
    backups,
    schedules: new Map([...schedules].map((status) => [status.serviceId, status])),
    images,
    notifications,
    strategy,
    reports,
  };
}

/** Lists the cluster's objects once. @param leaderTimeoutMs for what only the leader knows @throws ClientError when the manager does not answer */
export async function takeSnapshot(connection: Connection, leaderTimeoutMs?: number): Promise<ClusterSnapshot> {
  const [listedNodes, listed] = [listNodes(connection), listServices(connection)];
  const [
    nodes,
    services,
    tasks,
    networks,
    pins,
    ingress,
    backups,
    schedules,
    images,
    notifications,
    strategy,
    reports,
  ] = await Promise.all([
    listedNodes,
    listed,
    listTasks(connection),
    listNetworks(connection),
    askForPins(connection, leaderTimeoutMs),
    askForIngress(connection, leaderTimeoutMs),
    findBackups(connection, leaderTimeoutMs),
    findSchedules(connection, [], leaderTimeoutMs),
    listed.then((all) => findUsedImages(connection, all, leaderTimeoutMs)),
    findNotificationTargets(connection, leaderTimeoutMs),
    askForStrategy(connection),
    listedNodes.then((all) => askForReports(connection, all, leaderTimeoutMs)),
  ]);
  const leaderless = await askIfLeaderless(connection);
  return snapshotOf({
    nodes,
    services,
    tasks,
    networks,
    pins,
    ingress,
    backups,
    schedules,
    images,
    notifications,
    strategy,
    reports,
    leaderless,
  });
}

/** Lists the pins; undefined when no leader answers. */
export async function askForPins(
  connection: Connection,
  timeoutMs = LEADER_TIMEOUT_MS,
): Promise<ListPinsResponse | undefined> {
  const call = unlessOutdated(connection.call(VolumePinsService.listPins, {}, timeoutMs));
  return unlessFailed(call.then((pins) => pins ?? NO_PINS));
}

/** Reads the state of the ingress; undefined when no leader that knows it answers. */
export async function askForIngress(
  connection: Connection,
  timeoutMs = LEADER_TIMEOUT_MS,
): Promise<IngressStatus | undefined> {
  return unlessFailed(getIngress(connection, timeoutMs));
}

/** Reads the cluster's placement strategy; undefined when the manager does not answer. */
export async function askForStrategy(connection: Connection): Promise<string | undefined> {
  const clusters = await unlessFailed(listClusters(connection));
  return clusters && (clusters[0]?.spec?.annotations?.labels[STRATEGY_LABEL] ?? "spread");
}

function byId<T extends { readonly id: string }>(objects: Iterable<T>): ReadonlyMap<string, T> {
  const map = new Map<string, T>();
  for (const object of objects) map.set(object.id, object);
  return map;
}
