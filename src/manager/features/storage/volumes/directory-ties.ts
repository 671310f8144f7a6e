/**
 * Keeps a service on the node whose local directory it has written to. Unlike a pin, a tie belongs to one service, so the same path may
 * have other data on other nodes. The functions read and write the store, and ask no node.
 */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { WrittenDirectory } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { isDisposable } from "../../../../model/volumes/image-volumes.js";
import { unpinnedBinds } from "../../../../model/volumes/unpinned-data.js";
import { cleanPath, directoryOf, systemPathReason } from "../../../../model/volumes/volume-directories.js";
import { slotUser, tasksAtOnce, unpinnedUse } from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import { createdMs } from "../../../orchestrator/slot.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../../resource-records.js";
import { readConstraints } from "../../../scheduler/requirements.js";
import { isWanted, stateOf } from "../../../task-rules/task-life.js";

export interface DirectoryTie {
  readonly path: string;
  readonly nodeId: string;
  readonly nodeName: string;
  /** The service that has written the files. The record outlives it, for a later service of the same name. */
  readonly serviceId: string;
  /** An "untied" directory waits for the next change of its service. The service of a "left" one has started on another node. */
  readonly state: "tied" | "untied" | "left";
}

export interface ServiceDirectories {
  readonly serviceName: string;
  /** Whether the service was created or changed since ties could begin. */
  readonly isChanged: boolean;
  readonly ties: readonly DirectoryTie[];
  /** The waiting task for which the node of its predecessor has been asked. */
  readonly askedFor?: string | undefined;
  /** The task whose files the operator has given up. */
  readonly releasedTaskId?: string | undefined;
}

export const DIRECTORIES = new Records<ServiceDirectories>(
  "tswarm.service-directories",
  "tswarm.v1.ServiceDirectories",
  jsonCodec(),
  (record) => record.serviceName,
);

/** Lists the paths of the host that can tie a service. */
export function tiePaths(serviceId: string, spec: ServiceSpec | undefined): readonly string[] {
  if (spec?.mode?.$case !== "replicated") return [];
  return unpinnedBinds(spec).flatMap((mount) => {
    const use = unpinnedUse(slotUser(serviceId, spec, 1), mount);
    const path = use?.kind === "local" && !use.isPerSlot ? directoryOf(use.name) : undefined;
    if (path === undefined || isDisposable(path) || isDisposable(cleanPath(mount.target))) return [];
    // Programs keep data in folders such as /etc/letsencrypt. The other system directories are mounted to look at the host.
    return systemPathReason(path) === undefined || path.startsWith("/etc/") ? path : [];
  });
}

/** Returns what a task has mounted of those paths. */
export function tiePathsOfTask(task: Task, { id, spec }: Service): readonly string[] {
  return tiePaths(id, spec && { ...spec, task: task.spec });
}

/** Lists the written directories that a service mounts. */
export function writtenBy(read: StoreReader, service: Service): readonly DirectoryTie[] {
  const ties = DIRECTORIES.get(read, serviceName(service))?.ties ?? [];
  const paths = ties.length > 0 ? tiePaths(service.id, service.spec) : [];
  return ties.filter(({ path }) => paths.includes(path));
}

/** Lists the directories that keep a service's tasks on their node. */
export function tiesOf(read: StoreReader, service: Service): readonly DirectoryTie[] {
  return writtenBy(read, service).filter(({ state }) => state === "tied");
}

export function listWritten(read: StoreReader): readonly WrittenDirectory[] {
  return (DIRECTORIES.all(read).length > 0 ? read.all("service") : []).flatMap((service) =>
    writtenBy(read, service).map(({ path, nodeId, nodeName, state }) => ({
      serviceId: service.id,
      serviceName: serviceName(service),
      path,
      nodeId,
      nodeName: nodeNameOf(read, nodeId, nodeName),
      isTied: state === "tied",
      isLeft: state === "left",
    })),
  );
}

/** The last task of a service with one replica, and its directories that are not known to be written. */
export interface OpenPaths {
  readonly task: Task;
  readonly paths: readonly string[];
}

export function openPaths(read: StoreReader, service: Service): OpenPaths | undefined {
  const own = tiePaths(service.id, service.spec);
  if (own.length === 0 || (tasksAtOnce(service.spec) ?? 0) > 1) return undefined;
  const placed = read.find("task", "service", service.id).filter(({ nodeId }) => nodeId !== "");
  // After scaling down, the task that stays need not be the newest.
  const [task] = placed.sort((a, b) => Number(isRunning(b)) - Number(isRunning(a)) || createdMs(b) - createdMs(a));
  const record = DIRECTORIES.get(read, serviceName(service));
  if (!task || task.id === record?.releasedTaskId) return undefined;
  const paths = tiePathsOfTask(task, service).filter(
    (path) => own.includes(path) && !record?.ties.some((tie) => tie.path === path && tie.state !== "left"),
  );
  return paths.length > 0 ? { task, paths } : undefined;
}

export function isRunning(task: Task): boolean {
  return isWanted(task) && stateOf(task) === TaskState.RUNNING;
}

/** Whether a task must not leave its predecessor's node before that node has said what was written there. */
export function awaitsAnswer(read: StoreReader, task: Task, service: Service): boolean {
  const record = DIRECTORIES.get(read, serviceName(service));
  if (!record?.isChanged || record.askedFor === task.id || waitingTask(read, service)?.id !== task.id) return false;
  const nodeId = openPaths(read, service)?.task.nodeId ?? "";
  return read.get("node", nodeId)?.status?.state === NodeState.READY && mayBeginDefault(read);
}

export function waitingTask(read: StoreReader, { id }: Service): Task | undefined {
  const waiting = read.find("task", "service", id).filter((task) => isWanted(task) && task.nodeId === "");
  return waiting.sort((a, b) => createdMs(b) - createdMs(a))[0];
}

/** Lets the directories of a service that is being written tie it from now on. */
export function beginTies(tx: RecordWriter, service: Service): void {
  if (tiePaths(service.id, service.spec).length === 0 || !mayBeginDefault(tx)) return;
  const inherited = tx.get("service", service.id) ? [] : tiesUnderOtherNames(tx, service);
  changeDirectories(tx, serviceName(service), ({ ties }) => ({
    isChanged: true,
    ties: [...ties, ...inherited].map((tie) => (tie.state === "untied" ? { ...tie, state: "tied" } : tie)),
  }));
}

/**
 * Finds the directories that a new service mounts, and that a removed or stopped one has written to, as before a rename. A path counts only if just
 * one of the nodes that suit the service is known to have data there.
 */
function tiesUnderOtherNames(read: StoreReader, service: Service): readonly DirectoryTie[] {
  if ((tasksAtOnce(service.spec) ?? 0) > 1) return [];
  const constraints = readConstraints(service.spec?.task?.placement?.constraints ?? []) ?? [];
  const suits = ({ nodeId, state }: DirectoryTie): boolean => {
    const node = read.get("node", nodeId);
    return state !== "left" && node !== undefined && nodeMatches(constraints, node);
  };
  const isUnused = ({ serviceId }: DirectoryTie): boolean => !tasksAtOnce(read.get("service", serviceId)?.spec);
  const own = writtenBy(read, service).map(({ path }) => path);
  const known = DIRECTORIES.all(read).flatMap(({ ties }) => ties.filter(suits));
  return [...new Set(tiePaths(service.id, service.spec))].flatMap((path) => {
    const ties = own.includes(path) ? [] : known.filter((tie) => tie.path === path);
    return new Set(ties.map(({ nodeId }) => nodeId)).size === 1 ? (ties.find(isUnused) ?? []) : [];
  });
}

export function changeDirectories(
  tx: RecordWriter,
  name: string,
  change: (record: ServiceDirectories) => Partial<ServiceDirectories>,
): void {
  const record = DIRECTORIES.get(tx, name) ?? { serviceName: name, isChanged: false, ties: [] };
  addExtension(tx, DIRECTORIES.kind);
  DIRECTORIES.put(tx, { ...record, ...change(record) });
}
