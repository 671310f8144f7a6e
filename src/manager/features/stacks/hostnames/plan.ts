/** Decides which host name each replica of a service has. The functions are pure. */
import { createHash } from "node:crypto";
import type { Node, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { HOSTNAME_LABEL } from "../../../../model/labels/task-label.js";
import { networkOfNode } from "../../../../model/network/node-local-networks.js";
import { engineHostname, keepsHostname, keptHostname } from "../../../../model/stacks/kept-hostname.js";
import { taskSlotKey } from "../../../../store/tables.js";
import { changedMs } from "../../../orchestrator/slot.js";
import { lacksEngine } from "../../../scheduler/plugins.js";
import { hasEnded, isWanted } from "../../../task-rules/task-life.js";
import { startsAfter } from "../../../task-rules/task-succession.js";

export interface SlotName {
  /** The number of the slot, or its node in a global service. */
  readonly slot: string;
  readonly hostname: string;
}

/** Those of the slots that were open last come first. */
export type Names = readonly SlotName[];

export function slotOf({ slot, nodeId }: Task): string {
  return String(slot || nodeId);
}

/** A container on the host's network has the host's name, as under Compose. */
export function needsHostname(task: Task): boolean {
  const isReplica = task.serviceId !== "" && task.jobIteration === undefined;
  return isReplica && keepsHostname(task.spec, task.serviceAnnotations) && networkOfNode(task) !== "host";
}

/** Returns a task's host name, unless it only stands in. Earlier leaders have left it to the engine. */
export function nameOf(task: Task): string | undefined {
  if (task.annotations?.labels[HOSTNAME_LABEL] !== undefined) return keptHostname(task);
  return needsHostname(task) ? engineHostname(task) : undefined;
}

/** Gives each open slot the name of its task that has run last. */
export function observeNames(stored: Names, tasks: readonly Task[]): Names {
  const ran = tasks.filter((task) => isOpen(task) && task.status?.runtimeStatus && nameOf(task));
  const observed = [...Map.groupBy(ran, slotOf)].map(([slot, own]): SlotName => {
    const last = own.find((task) => !hasEnded(task) && isWanted(task));
    return { slot, hostname: nameOf(last ?? own.reduce((a, b) => (changedMs(a) > changedMs(b) ? a : b)))! };
  });
  const added = observed.filter(({ slot }) => !stored.some((one) => one.slot === slot));
  const all = [...stored.map((one) => observed.find(({ slot }) => slot === one.slot) ?? one), ...added];
  const open = openSlots(tasks);
  return all.sort((a, b) => Number(open.has(b.slot)) - Number(open.has(a.slot)));
}

/**
 * Returns the names with one for a task's slot.
 * @param tasks all tasks of its service
 * @param replicas how many replicas share their data, so that a new slot may continue a closed one of another number; 0
 * if the data belongs to the slot
 */
export function withNameFor(names: Names, task: Task, tasks: readonly Task[], replicas: number): Names {
  const slot = slotOf(task);
  const own = names.find((one) => one.slot === slot);
  const isNew = !tasks.some((one) => one.slot === task.slot && one.nodeId !== "" && isOpen(one));
  const latest = isNew ? names.slice(0, replicas) : [];
  const open = openSlots(tasks);
  const closed = own && latest.includes(own) ? undefined : latest.find((one) => !open.has(one.slot));
  if (closed)
    return names.map((one) => (one === closed ? { ...one, slot } : one === own ? { ...one, slot: closed.slot } : one));
  if (own) return names;
  for (let round = 0; ; round++) {
    const hostname = derivedName(task.serviceAnnotations!.name, slot, round);
    if (!names.some((one) => one.hostname === hostname)) return [...names, { slot, hostname }];
  }
}

/**
 * Returns a name that looks like a container's. Every cluster gives the same one, so it fits a volume that is restored
 * elsewhere. It begins with a letter, since digits alone would be read as an address.
 */
export function derivedName(service: string, slot: string, round = 0): string {
  return `a${createHash("sha256").update(`${service}/${slot}/${round}`).digest("hex").slice(0, 11)}`;
}

/**
 * Whether a task may get the name of one that has not ended. The orchestrator then starts it only after that end, which
 * must not delay a task that would otherwise start.
 * @param isExclusive whether the task's slot never has two live tasks
 */
export function mayFollow(task: Task, holder: Task, node: Node | undefined, isExclusive: boolean): boolean {
  const isHeard = node?.status?.state === NodeState.READY && !lacksEngine(holder, node);
  // The scheduler lets it pass a removed task only when its data has been restored on another node.
  if (taskSlotKey(holder) !== taskSlotKey(task)) return isExclusive && !isOpen(holder) && !isHeard;
  if (isExclusive) return true;
  return task.desiredState === TaskState.READY && isHeard && (!isWanted(holder) || startsAfter(task) === holder.id);
}

function isOpen({ desiredState }: Task): boolean {
  return desiredState < TaskState.REMOVE;
}

function openSlots(tasks: readonly Task[]): ReadonlySet<string> {
  return new Set(tasks.filter(isOpen).map(slotOf));
}
