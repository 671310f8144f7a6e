/** Warns of data that does not follow its task: before tasks leave their node. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { attempt } from "../../async/attempt.js";
import { nodeMatches, parseConstraints } from "../../model/constraint.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { ownerTaskId } from "../../model/sidecars.js";
import { anonymousData, anonymousText, unpinnedBinds } from "../../model/volumes/unpinned-data.js";
import { PIN_LABEL } from "../../model/volumes/volume-directories.js";
import { slotUser, volumeBinding, volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { listNodes, listServices, listTasks, nodeName, serviceName } from "../objects.js";
import { listPins } from "./pins.js";

/** A node answers within a second. */
export const ASK_TIMEOUT_MS = 3000;
/** How many warnings are shown when tasks leave a node. */
const MAX_LINES = 10;

/** Returns the warnings about the tasks that a drain replaces. @param movesVolumes whether tasks with pinned volumes go to other nodes too */
export function leftByDrain(connection: Connection, node: Node, movesVolumes: boolean): Promise<readonly string[]> {
  return leftBehind(connection, node.id, () => true, movesVolumes);
}

/** Returns the warnings about the tasks that follow a volume to another node. */
export function leftByMove(connection: Connection, move: VolumeMove): Promise<readonly string[]> {
  const isUser = (task: Task) => volumeUses(task).some((use) => move.volumes.some(({ name }) => name === use.name));
  const sandboxOf = (task: Task) => ownerTaskId(task) ?? task.id;
  const follows = (task: Task, all: readonly Task[]) =>
    all.some((one) => sandboxOf(one) === sandboxOf(task) && isUser(one));
  return leftBehind(connection, move.fromNodeId, follows, true);
}

async function leftBehind(
  connection: Connection,
  nodeId: string,
  leaves: (task: Task, all: readonly Task[]) => boolean,
  movesVolumes: boolean,
): Promise<readonly string[]> {
  const tasks = (await listTasks(connection, { nodeIds: [nodeId] })).filter(
    (task, _, all) =>
      task.status?.state === TaskState.RUNNING && task.desiredState === TaskState.RUNNING && leaves(task, all),
  );
  if (tasks.length === 0) return [];
  const [nodes, services, pins] = await Promise.all([
    listNodes(connection),
    listServices(connection),
    listPins(connection),
  ]);
  const node = nodes.find(({ id }) => id === nodeId);
  if (!node) return [];
  const name = nodeName(node) || nodeId;
  const serviceOf = (task: Task) => services.find(({ id }) => id === task.serviceId);
  const lines = tasks.flatMap((task) => {
    const targets = anonymousData(task, node, serviceOf(task));
    if (targets.length === 0) return [];
    const rescue = containerOf(task.spec)
      ? `; to save the files, use "docker cp" on node ${name} before the old container is cleaned up`
      : "";
    return `task ${taskLabel(task)} has files in ${anonymousText(targets)}, and its replacement starts without them${rescue}`;
  });
  const bindsOf = ({ id, spec }: Service): readonly Mount[] => {
    const isTied = pins.derived?.directories.some((one) => one.serviceId === id && one.isTied);
    if (isTied || isConstrained(spec, allowedNodes(spec, nodes))) return [];
    return movesVolumes && hasPinnedVolume(spec) ? unpinnedBinds(spec) : looseBinds(spec);
  };
  const leaving = [...new Set(tasks.flatMap((task) => serviceOf(task) ?? []))];
  const binds = leaving.flatMap(bindsOf);
  const found = binds.length === 0 ? [] : await localBinds(connection, node, binds);
  for (const service of leaving) {
    const local = bindsOf(service).filter((bind) => found?.includes(bind) ?? true);
    if (local.length === 0) continue;
    lines.push(
      `service ${serviceName(service)} ${found ? "keeps" : "may keep"} data in ${sourcesText(local)} on node ${name}, and that data does not move with the service; on its new node, the service starts without the data of that bind mount; if you need the data, copy it there yourself; or move the service back to ${name}, and then ${remedy(service.spec, local)}`,
    );
  }
  const more = lines.length - MAX_LINES;
  return more > 0
    ? [...lines.slice(0, MAX_LINES), `and ${more} more services that may leave data behind on node ${name}`]
    : lines;
}

/** Returns the bind mounts of a service with one replica that no pinned volume keeps on a node. */
function looseBinds(spec: ServiceSpec | undefined): readonly Mount[] {
  const isSingle = spec?.mode?.$case === "replicated" && spec.mode.value.replicas === 1;
  return isSingle && !hasPinnedVolume(spec) ? unpinnedBinds(spec) : [];
}

function hasPinnedVolume(spec: ServiceSpec | undefined): boolean {
  return volumeUses(slotUser("", spec, 1)).some((use) => volumeBinding(use, spec) === "pinned");
}

function constraintsOf(spec: ServiceSpec | undefined): readonly string[] {
  return spec?.task?.placement?.constraints ?? [];
}

/** The manager refuses a constraint that cannot be read. */
export function allowedNodes(spec: ServiceSpec | undefined, nodes: readonly Node[]): readonly Node[] {
  const constraints = attempt(() => parseConstraints(constraintsOf(spec)));
  return constraints ? nodes.filter((node) => nodeMatches(constraints, node)) : [];
}

function isConstrained(spec: ServiceSpec | undefined, allowed: readonly Node[]): boolean {
  return constraintsOf(spec).length > 0 && allowed.length <= 1;
}

/** Selects the mounts whose sources are, or will be created as, directories on a node's own disks. @returns undefined when the node cannot tell */
async function localBinds(
  connection: Connection,
  node: Node,
  binds: readonly Mount[],
): Promise<readonly Mount[] | undefined> {
  if (node.status?.state !== NodeState.READY) return undefined;
  // For a source with a template, the directory above the template stands in.
  const pathOf = ({ source }: Mount) => source.replace(/[^/]*\{\{.*/s, "");
  const request = { nodeId: node.id, paths: binds.map(pathOf), takesFiles: true };
  const answer = await unlessFailed(connection.call(VolumeAccessService.findDirectories, request, ASK_TIMEOUT_MS));
  if (!answer) return undefined;
  const isCreated = (bind: Mount) => bind.bindOptions?.createmountpoint && answer.missing.includes(pathOf(bind));
  return binds.filter((bind) => answer.local.includes(pathOf(bind)) || isCreated(bind));
}

function sourcesText(binds: readonly Mount[]): string {
  return [...new Set(binds.map(({ source }) => source))].join(", ");
}

function remedy(spec: ServiceSpec | undefined, binds: readonly Mount[]): string {
  const targets = [spec?.annotations?.labels[PIN_LABEL] ?? [], binds.map(({ target }) => target)].flat();
  return `add the service label ${PIN_LABEL}=${targets.join()} to keep the service with its data`;
}
