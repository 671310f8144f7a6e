/** Finds the owners of sidecars, and the sidecars of owners. The functions are pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type Annotations, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { networkOfNode } from "../../model/node-local-networks.js";
import { PHRASE } from "../../model/sentences.js";
import { ownerName, ownerTaskId } from "../../model/sidecars.js";
import { nameKey, type StoreReader, taskSlotKey } from "../../store/tables.js";
import { evictionReason } from "../eviction.js";
import { serviceName } from "../names.js";
import { createdMs } from "../orchestrator/slot.js";
import { isNodeLost, isOnNode, isWanted, stateOf } from "../task-life.js";

/** Finds an owner. It has to be in the sidecar's stack, because a certificate for one stack must not reach into another. */
export function findOwner(read: StoreReader, name: string, sidecar: Annotations | undefined): Service | undefined {
  const [owner] = read.find("service", "name", nameKey(name));
  return owner && isSameStack(owner.spec?.annotations, sidecar) ? owner : undefined;
}

export function sidecarsOf(read: StoreReader, owner: Annotations | undefined): readonly Service[] {
  const named = read.find("service", "owner", nameKey(owner?.name ?? ""));
  return named.filter(({ spec }) => isSameStack(spec?.annotations, owner));
}

function isSameStack(one: Annotations | undefined, other: Annotations | undefined): boolean {
  return one?.labels[STACK_LABEL] === other?.labels[STACK_LABEL];
}

/** Returns the number of replicas; undefined for a service of another mode. */
export function replicasOf({ spec }: Pick<Service, "spec">): number | undefined {
  return spec?.mode?.$case === "replicated" ? spec.mode.value.replicas : undefined;
}

/** Lists the tasks that a service has in the slot of a task, or on its node if that is global. */
export function tasksBeside(read: StoreReader, task: Task, serviceId: string): readonly Task[] {
  return read.find("task", "slot", taskSlotKey({ ...task, serviceId }));
}

/** The reason of a sidecar's task that its node has stopped together with its owner. */
export function dismissalReason(task: Task): string {
  return `stopped with task ${ownerTaskId(task)} of ${ownerName(task.spec)}, whose network it has used`;
}

/** Chooses the task in whose sandbox a sidecar's task is to run: one that runs, or else the newest. @returns why there is none, as a text */
export function chooseOwnerTask(read: StoreReader, task: Task): Task | string {
  const name = ownerName(task.spec)!;
  const owner = findOwner(read, name, task.serviceAnnotations);
  if (!owner) return `${PHRASE.ownerMissing} ${name}, which does not exist: create it, or remove this service`;
  // A node reports the end of a sidecar before that of its owner.
  const closing = tasksBeside(read, task, task.serviceId)
    .filter((one) => evictionReason(one) === dismissalReason(one))
    .map(ownerTaskId);
  const [chosen] = tasksBeside(read, task, owner.id)
    .filter((one) => isOnNode(one) && isWanted(one) && !isNodeLost(read.get("node", one.nodeId)))
    .filter((one) => evictionReason(one) === undefined && !closing.includes(one.id))
    .filter((one) => networkOfNode(one) === undefined && ownerName(one.spec) === undefined)
    .sort((a, b) => Number(isRunning(b)) - Number(isRunning(a)) || createdMs(b) - createdMs(a));
  const place = task.slot === 0 ? "on this node" : `in slot ${task.slot}`;
  return chosen ?? `${PHRASE.waitsForOwner} ${serviceName(owner)} ${place}, whose network it uses`;
}

function isRunning(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING;
}
