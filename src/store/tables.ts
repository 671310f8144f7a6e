/** The tables of the store, their indexes, and the interface for reading them. */

import type {
  Cluster,
  Config,
  Extension,
  Network,
  Node,
  Resource,
  Secret,
  Service,
  Task,
  Volume,
} from "../api/generated/docker/swarmkit/v1/objects.js";
import { type PortConfig, TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import { taskLabel } from "../model/labels/task-label.js";
import { ownerName } from "../model/sidecars.js";
import { runtimeName } from "../model/workload.js";

export interface ObjectTypes {
  readonly cluster: Cluster;
  readonly node: Node;
  readonly service: Service;
  readonly task: Task;
  readonly network: Network;
  readonly secret: Secret;
  readonly config: Config;
  readonly extension: Extension;
  readonly resource: Resource;
  readonly volume: Volume;
}

export type Kind = keyof ObjectTypes;
export type StoredObject = ObjectTypes[Kind];

/** Returns the keys under which an object is found in an index. */
export type IndexKeys<T> = (object: T) => readonly string[];

/** Returns the key for a name. Lookups ignore the case, and names are unique in the tables that {@link UNIQUE_NAMES} lists. */
export const nameKey = (name: string) => name.toLowerCase();
export const slotKey = (serviceId: string, slot: number) => `${serviceId}/${slot}`;
/** Returns the key for a published port, such as "80/0", which has the protocol as a number. */
export const portKey = ({ publishedPort, protocol }: Pick<PortConfig, "publishedPort" | "protocol">) =>
  `${publishedPort}/${protocol}`;
/** Returns the slot of a global service's task, which is its node. */
const nodeSlotKey = (serviceId: string, nodeId: string) => `${serviceId}/${nodeId}`;

const named = (object: {
  readonly spec: { readonly annotations: { readonly name: string } | undefined } | undefined;
}) => [nameKey(object.spec?.annotations?.name ?? "")];
const annotated = (object: { readonly annotations: { readonly name: string } | undefined }) => [
  nameKey(object.annotations?.name ?? ""),
];

const NO_KEYS: readonly string[] = Object.freeze([]);

export const INDEXES = {
  cluster: { name: named },
  node: {
    name: (node: Node) => [nameKey(node.description?.hostname ?? "")],
    role: (node: Node) => [String(node.role)],
    membership: (node: Node) => [String(node.spec?.membership ?? 0)],
  },
  service: {
    name: named,
    network: (service: Service) => referencedNetworks(service),
    runtime: (service: Service) => [runtimeName(service.spec?.task)],
    /** The sidecars, by the name of the service whose network they use. */
    owner: (service: Service) => [ownerName(service.spec?.task) ?? []].flat().map(nameKey),
    /** The published ports, both requested and allocated ones; see {@link portKey}. */
    publishedPort: (service: Service) => publishedPorts(service),
  },
  task: {
    name: annotated,
    service: (task: Task) => [task.serviceId],
    /** The tasks that are assigned to a node. */
    node: (task: Task) => (task.nodeId === "" ? NO_KEYS : [task.nodeId]),
    slot: (task: Task) => [taskSlotKey(task)],
    /** The tasks by a name such as `web.1`, which a service shares with a removed one of its name. */
    label: (task: Task) => [nameKey(taskLabel(task))],
    desiredState: (task: Task) => [TaskState[task.desiredState] ?? ""],
    state: (task: Task) => [TaskState[task.status?.state ?? 0] ?? ""],
    network: (task: Task) => taskNetworks(task),
    runtime: (task: Task) => [runtimeName(task.spec)],
  },
  network: { name: named },
  secret: { name: named },
  config: { name: named },
  extension: { name: annotated },
  resource: { name: annotated, kind: (resource: Resource) => [resource.kind] },
  volume: {
    name: named,
    group: (volume: Volume) => [volume.spec?.group ?? ""],
    driver: (volume: Volume) => [volume.spec?.driver?.name ?? ""],
  },
} as const satisfies { readonly [K in Kind]: Readonly<Record<string, IndexKeys<ObjectTypes[K]>>> };

export type IndexName<K extends Kind> = keyof (typeof INDEXES)[K] & string;

/**
 * The indexes that a table builds only when they are first used, because they rarely are: for 100,000 tasks each would take
 * about 10 MB. The others exist from the start.
 */
export const LAZY_INDEXES: { readonly [K in Kind]?: readonly IndexName<K>[] } = {
  task: ["name", "slot", "label", "desiredState", "state", "runtime"],
};

/** Checks for indexes where it is cheaper to see that the keys are unchanged than to compute them. */
export const UNCHANGED: {
  readonly [K in Kind]?: { readonly [I in IndexName<K>]?: (before: ObjectTypes[K], now: ObjectTypes[K]) => boolean };
} = {
  task: {
    service: (before, now) => before.serviceId === now.serviceId,
    node: (before, now) => before.nodeId === now.nodeId,
    network: (before, now) => before.networks === now.networks && before.spec === now.spec,
  },
};

export const KINDS = Object.keys(INDEXES) as Kind[];

export const UNIQUE_NAMES: ReadonlySet<Kind> = new Set([
  "cluster",
  "service",
  "network",
  "secret",
  "config",
  "extension",
  "resource",
  "volume",
]);

/** Returns the slot of a task, which is a number in a replicated service and the node in a global one. */
export function taskSlotKey(task: Task): string {
  return task.slot === 0 ? nodeSlotKey(task.serviceId, task.nodeId) : slotKey(task.serviceId, task.slot);
}

/** Returns the ids of the networks in a service's specification. The deprecated field is used while the new one is empty. */
export function referencedNetworks(service: Service): readonly string[] {
  const attachments = service.spec?.task?.networks.length ? service.spec.task.networks : (service.spec?.networks ?? []);
  return [...new Set(attachments.map((attachment) => attachment.target))];
}

function publishedPorts(service: Service): readonly string[] {
  const ports = [...(service.spec?.endpoint?.ports ?? []), ...(service.endpoint?.ports ?? [])];
  return [...new Set(ports.filter(({ publishedPort }) => publishedPort > 0).map(portKey))];
}

function taskNetworks(task: Task): readonly string[] {
  const ids: string[] = [];
  for (const { target } of task.spec?.networks ?? []) if (!ids.includes(target)) ids.push(target);
  for (const { network } of task.networks) if (network && !ids.includes(network.id)) ids.push(network.id);
  return ids;
}

/**
 * A consistent view of the store. Objects and lists are shared and never change, and reading a list again costs nothing while its objects
 * are unchanged. The reader is valid only within the call that has received it.
 */
export interface StoreReader {
  get<K extends Kind>(kind: K, id: string): ObjectTypes[K] | undefined;
  all<K extends Kind>(kind: K): readonly ObjectTypes[K][];
  /** Returns all objects with this key in an index; see INDEXES for the keys. */
  find<K extends Kind>(kind: K, index: IndexName<K>, key: string): readonly ObjectTypes[K][];
}
