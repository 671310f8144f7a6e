/** Lists and finds the cluster's objects, formats their names, and reads the status of the manager that answers. */

import {
  type ListClustersRequest_Filters as ClusterFilters,
  ControlService,
  type ListNodesRequest,
  type ListServicesRequest,
  type ListNetworksRequest_Filters as NetworkFilters,
  type ListNodesRequest_Filters as NodeFilters,
  type ListSecretsRequest_Filters as PayloadFilters,
  type ListServicesRequest_Filters as ServiceFilters,
  type ListTasksRequest_Filters as TaskFilters,
} from "../api/generated/docker/swarmkit/v1/control.js";
import type {
  Cluster,
  Config,
  Network,
  Node,
  Secret,
  Service,
  Task,
} from "../api/generated/docker/swarmkit/v1/objects.js";
import { LocalManagerService, type ManagerStatusResponse } from "../api/generated/tswarm/v1/manager.js";
import { isOneOff } from "../model/labels/task-label.js";
import { nodeName } from "../model/nodes/node-name.js";
import { createdMs } from "../model/task-states.js";
import { compareBytes } from "../model/text/format.js";
import { type Connection, unlessStatus } from "./connection.js";
import { ClientError, NotFoundError } from "./failure.js";
import { withLogin } from "./nodes/host-command.js";
import { mayBeId, pickOne } from "./resolve.js";
import { Status } from "./rpc-status.js";

/** Lists the nodes that fit the filters; all of them without filters. */
export async function listNodes(connection: Connection, filters?: Partial<NodeFilters>): Promise<readonly Node[]> {
  const { nodes } = await connection.call(ControlService.listNodes, nodesRequest(filters));
  return nodes.map((node) => withLogin(connection, node));
}

export function nodesRequest(filters?: Partial<NodeFilters>): ListNodesRequest {
  return { filters: filters && { ...NO_NODE_FILTERS, ...filters } };
}

export async function listServices(
  connection: Connection,
  filters?: Partial<ServiceFilters>,
): Promise<readonly Service[]> {
  return (await connection.call(ControlService.listServices, servicesRequest(filters))).services;
}

export function servicesRequest(filters?: Partial<ServiceFilters>): ListServicesRequest {
  return { filters: filters && { ...NO_SERVICE_FILTERS, ...filters } };
}

export async function listTasks(connection: Connection, filters?: Partial<TaskFilters>): Promise<readonly Task[]> {
  const request = { filters: filters && { ...NO_TASK_FILTERS, ...filters } };
  return (await connection.call(ControlService.listTasks, request)).tasks;
}

export async function listNetworks(
  connection: Connection,
  filters?: Partial<NetworkFilters>,
): Promise<readonly Network[]> {
  const request = { filters: filters && { ...NO_NETWORK_FILTERS, ...filters }, appdata: undefined };
  return (await connection.call(ControlService.listNetworks, request)).networks;
}

export async function listClusters(
  connection: Connection,
  filters?: Partial<ClusterFilters>,
): Promise<readonly Cluster[]> {
  const request = { filters: filters && { ...NO_CLUSTER_FILTERS, ...filters } };
  return (await connection.call(ControlService.listClusters, request)).clusters;
}

export type { PayloadFilters };

/** Lists secrets, without their data. */
export async function listSecrets(
  connection: Connection,
  filters?: Partial<PayloadFilters>,
): Promise<readonly Secret[]> {
  const request = { filters: filters && { ...NO_NETWORK_FILTERS, ...filters } };
  return (await connection.call(ControlService.listSecrets, request)).secrets;
}

export async function listConfigs(
  connection: Connection,
  filters?: Partial<PayloadFilters>,
): Promise<readonly Config[]> {
  const request = { filters: filters && { ...NO_NETWORK_FILTERS, ...filters } };
  return (await connection.call(ControlService.listConfigs, request)).configs;
}

const NO_NETWORK_FILTERS: NetworkFilters = { names: [], idPrefixes: [], labels: {}, namePrefixes: [] };
const NO_CLUSTER_FILTERS: ClusterFilters = NO_NETWORK_FILTERS;
const NO_SERVICE_FILTERS: ServiceFilters = { ...NO_NETWORK_FILTERS, runtimes: [] };
const NO_NODE_FILTERS: NodeFilters = { ...NO_NETWORK_FILTERS, nodeLabels: {}, memberships: [], roles: [] };
const NO_TASK_FILTERS: TaskFilters = {
  ...NO_NETWORK_FILTERS,
  serviceIds: [],
  nodeIds: [],
  desiredStates: [],
  runtimes: [],
  upToDate: false,
};

/** As in Docker, this word means the node of the manager that answers, unless a node has this name. */
export const SELF = "self";

/** Finds a node by id, hostname or prefix of an id. @throws ClientError */
export async function findNode(connection: Connection, argument: string): Promise<Node> {
  if (argument === SELF && (await listNodes(connection, { names: [SELF] })).length === 0) return ownNode(connection);
  return find<Node>("node", argument, nodeName, (filters) => listNodes(connection, filters));
}

async function ownNode(connection: Connection): Promise<Node> {
  const nodeId = (await readManagerStatus(connection))?.nodeId;
  const [node] = nodeId ? await listNodes(connection, { idPrefixes: [nodeId] }) : [];
  if (!node)
    throw new ClientError(
      'cannot tell which node is meant by "self", because the manager did not report its node ID; give the hostname or ID of the node instead',
    );
  return node;
}

/** Finds a service by id, name or prefix of an id. @throws ClientError */
export async function findService(connection: Connection, argument: string): Promise<Service> {
  return find("service", argument, serviceName, (filters) => listServices(connection, filters));
}

/** Finds a cluster by id, name or prefix of an id. @throws ClientError */
export async function findCluster(connection: Connection, argument: string): Promise<Cluster> {
  return find("cluster", argument, clusterName, (filters) => listClusters(connection, filters));
}

/** Returns the only cluster that a manager knows. @throws ClientError */
export async function currentCluster(connection: Connection): Promise<Cluster> {
  const [cluster] = await listClusters(connection);
  if (!cluster) throw new ClientError("the manager returned no cluster");
  return cluster;
}

/** Finds a network by id, name or prefix of an id. @throws ClientError */
export async function findNetwork(connection: Connection, argument: string): Promise<Network> {
  return find("network", argument, networkName, (filters) => listNetworks(connection, filters));
}

/** Finds a secret or a config by id, name or prefix of an id. @throws ClientError */
export async function findPayload(
  connection: Connection,
  kind: "secret" | "config",
  argument: string,
): Promise<Secret | Config> {
  const list: (filters: Partial<PayloadFilters>) => Promise<readonly (Secret | Config)[]> = (filters) =>
    kind === "secret" ? listSecrets(connection, filters) : listConfigs(connection, filters);
  return find(kind, argument, ({ spec }) => spec?.annotations?.name ?? "", list);
}

/**
 * Finds a task by id, full name, prefix of an id, or as `SERVICE.SLOT`, which means the newest task of the slot, with preference for one that shall
 * run.
 * @throws ClientError
 */
export async function findTask(connection: Connection, argument: string): Promise<Task> {
  const slot = /^(.+)\.(\d+)$/.exec(argument);
  if (slot) {
    const services = await listServices(connection, { names: [slot[1]!] });
    const service = services.find((one) => serviceName(one) === slot[1]);
    if (service !== undefined) {
      const tasks = await listTasks(connection, { serviceIds: [service.id] });
      const inSlot = tasks.filter((task) => task.serviceId === service.id && task.slot === Number(slot[2]));
      const newest = inSlot.sort((a, b) => a.desiredState - b.desiredState || createdMs(b) - createdMs(a))[0];
      if (newest !== undefined) return newest;
      throw new NotFoundError(`no such task: service ${slot[1]} has no slot ${slot[2]}`);
    }
  }
  return find(
    "task",
    argument,
    ({ annotations }) => annotations?.name ?? "",
    (filters) => listTasks(connection, filters),
  );
}

async function find<T extends { readonly id: string }>(
  kind: string,
  argument: string,
  nameOf: (object: T) => string,
  list: (filters: { names?: string[]; idPrefixes?: string[] }) => Promise<readonly T[]>,
): Promise<T> {
  const found = await Promise.all([
    argument === "" ? [] : list({ names: [argument] }),
    mayBeId(argument) ? list({ idPrefixes: [argument] }) : [],
  ]);
  const candidates = found.flat().map((object) => ({ id: object.id, name: nameOf(object), object }));
  return pickOne(kind, argument, candidates).object;
}

export { nodeName };

export function serviceName(service: Service): string {
  return service.spec?.annotations?.name ?? "";
}

export function clusterName(cluster: Cluster): string {
  return cluster.spec?.annotations?.name ?? "";
}

export function networkName(network: Network): string {
  return network.spec?.annotations?.name ?? "";
}

/** Returns a task's name: `web.2`, or for a task of a global service `web.` and its node's id. */
export function taskName(task: Task): string {
  const service = task.serviceAnnotations?.name || task.serviceId;
  if (service === "" || isOneOff(task)) return task.annotations?.name || task.id;
  return `${service}.${task.slot > 0 ? task.slot : task.nodeId || task.id}`;
}

/** Names a service's mode: `replicated` or `global`, or the same for a job. */
export function serviceMode(service: Service): string {
  switch (service.spec?.mode?.$case) {
    case "global":
      return "global";
    case "replicatedJob":
      return "replicated-job";
    case "globalJob":
      return "global-job";
    default:
      return "replicated";
  }
}

export { createdMs };

const PARTS = /\d+|\D+/g;

/**
 * Compares names as people do: web.2 comes before web.10. It does without the system's collation rules, which take longer to load than the cluster
 * takes to answer.
 */
export function byName(a: string, b: string): number {
  const ofA: readonly string[] = a.match(PARTS) ?? [];
  const ofB: readonly string[] = b.match(PARTS) ?? [];
  for (let at = 0; at < Math.min(ofA.length, ofB.length); at++) {
    const one = ofA[at]!;
    const other = ofB[at]!;
    const difference = Number(one) - Number(other) || compareBytes(one.toLowerCase(), other.toLowerCase());
    if (difference !== 0) return difference;
  }
  return ofA.length - ofB.length || compareBytes(a, b);
}

/** Returns the status of the manager that answers; undefined over TCP, since only its control socket has the call. */
export async function readManagerStatus(connection: Connection): Promise<ManagerStatusResponse | undefined> {
  return unlessStatus(Status.UNIMPLEMENTED, connection.call(LocalManagerService.status, {}));
}
