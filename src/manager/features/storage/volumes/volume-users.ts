/** Finds the services and tasks that use a volume, and restarts such tasks for a move, a backup or a restore. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { drainAllowanceMs, drainTimeoutMs } from "../../../../model/network/service-traffic.js";
import { ownerTaskId } from "../../../../model/sidecars.js";
import { hasFinished } from "../../../../model/stacks/runs-once.js";
import { stopGraceMs } from "../../../../model/task-limits.js";
import { isRemoteOrPerNode } from "../../../../model/volumes/joined-volumes.js";
import { namesVolumes, type VolumeUse, volumeBinding, volumeUses } from "../../../../model/volumes/volume-use.js";
import { newObjectId, type RandomBytes } from "../../../../store/object-id.js";
import { type StoreReader, slotKey } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { planResumption } from "../../../orchestrator/interruption.js";
import { defaultLogDriver, inVersionOf, newTask } from "../../../orchestrator/new-task.js";
import { evict } from "../../../task-rules/eviction.js";
import { replicasOf, sandboxServices, sidecarTasks } from "../../../task-rules/shared-sandboxes.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { PASSES_VOLUMES } from "../../../task-rules/task-succession.js";
import { taskSource } from "../../tasks/pre-start/task-source.js";
import { hasRuns } from "../../tasks/schedules/records.js";
import { newRunTask } from "../../tasks/schedules/run-task.js";
import { hasOwnVolumes, replicaUser, slotsWithOwnVolumes } from "./own-volumes.js";
import { PINS } from "./records.js";
import { roleOf } from "./task-demand.js";

/** A slot of a service with its named volumes. It stands for all slots where their volumes are the same. */
export interface SlotUses {
  readonly service: Service;
  readonly slot: number;
  readonly uses: readonly VolumeUse[];
}

/** The limit on slots whose volumes are listed for one service. Larger services have their further volumes listed once those have pins. */
const MAX_SLOTS = 20_000;
/** The time that a node gets beyond a task's drain timeout and grace period to report its end. */
const STOP_REPORT_MS = 30_000;
/** The service is down while its tasks stop, so their end is looked for often. That reads only memory. */
export const STOP_POLL_MS = 25;

export function slotsOf(service: Service, read: StoreReader): readonly SlotUses[] {
  const { id, spec } = service;
  const hasOwn = hasOwnVolumes(read, service);
  if (!hasOwn && !namesVolumes(spec?.task, spec?.annotations)) return [];
  const inSlot = (slot: number): SlotUses => ({ service, slot, uses: volumeUses(replicaUser(read, service, slot)) });
  const first = inSlot(1);
  const mode = spec?.mode;
  if (!hasOwn && !first.uses.some(({ isPerSlot }) => isPerSlot)) return [first];
  if (mode?.$case !== "replicated" && mode?.$case !== "replicatedJob") {
    return [{ ...first, uses: first.uses.filter(({ isPerSlot }) => !isPerSlot) }];
  }
  const count = mode.$case === "replicated" ? mode.value.replicas : mode.value.totalCompletions;
  const slots = new Set(Array.from({ length: Math.min(count, MAX_SLOTS) }, (_, at) => at + 1));
  for (const task of read.find("task", "service", id)) if (isWanted(task)) slots.add(task.slot);
  // Slots that were scaled away keep their volumes for their return.
  const hasPin = (slot: number) => inSlot(slot).uses.some(({ name, isPerSlot }) => isPerSlot && PINS.get(read, name));
  for (let slot = slots.size > 0 ? count + 1 : 1; slot <= MAX_SLOTS && hasPin(slot); slot++) slots.add(slot);
  for (const slot of slotsWithOwnVolumes(read, service)) slots.add(slot);
  return [...slots].map(inSlot);
}

/** Lists the named volumes of all of a service's slots. */
export function usesOf(service: Service, read: StoreReader): readonly VolumeUse[] {
  return slotsOf(service, read).flatMap(({ uses }) => uses);
}

export function volumeNamesOf(service: Service, read: StoreReader): readonly string[] {
  return usesOf(service, read).map(({ name }) => name);
}

export function allSlots(read: StoreReader): readonly SlotUses[] {
  return read.all("service").flatMap((service) => slotsOf(service, read));
}

/** Returns the slots and those of their owners and sidecars, which need the same node, each once. */
export function withSandboxSlots(slots: readonly SlotUses[], read: StoreReader): readonly SlotUses[] {
  const all = [...slots, ...slots.flatMap((slot) => slotsBeside(slot, read))];
  return [...new Map(all.map((one) => [slotKey(one.service.id, one.slot), one])).values()];
}

function slotsBeside(own: SlotUses, read: StoreReader): readonly SlotUses[] {
  const isPerSlot = own.uses.some((use) => use.isPerSlot);
  const count = isPerSlot ? 1 : Math.min(replicasOf(own.service) || 1, MAX_SLOTS);
  return sandboxServices(read, own.service)
    .filter(({ id }) => id !== own.service.id)
    .flatMap((service) =>
      Array.from({ length: count }, (_, at) => own.slot + at)
        .map((slot) => ({ service, slot, uses: volumeUses(replicaUser(read, service, slot)) }))
        // A slot that was scaled away needs its volumes beside the others when it returns.
        .filter(
          ({ slot, uses }) =>
            slot <= (replicasOf(service) ?? 0) ||
            uses.some((use) => (use.isPerSlot || slot === 1) && PINS.get(read, use.name)),
        ),
    );
}

/** Whether the service's tasks run only where this volume is. */
export function isTiedTo(use: VolumeUse, service: Service, read: StoreReader): boolean {
  const pin = PINS.get(read, use.name);
  const role = roleOf(use, pin, service);
  if (role === "free" || isRemoteOrPerNode(pin)) return false;
  return role === "bound" || volumeBinding(use, service.spec) === "pinned";
}

/** Lists the tasks on a node that mount one of the volumes and have not ended. */
export function liveUsers(read: StoreReader, nodeId: string, names: readonly string[]): readonly Task[] {
  const uses = (task: Task) => volumeUses(task).some(({ name }) => names.includes(name));
  return read.find("task", "node", nodeId).filter((task) => isOnNode(task) && uses(task));
}

/** Lists the tasks that a move of the volumes stops: a sidecar can follow its volume only with its owner. */
export function usersWithOwners(read: StoreReader, nodeId: string, names: readonly string[]): readonly Task[] {
  const users = liveUsers(read, nodeId, names);
  const owners = users.flatMap((task) => read.get("task", ownerTaskId(task) ?? "") ?? []);
  return [...new Set([...users, ...owners.filter(isOnNode)])];
}

/** Finds a task that was told to stop at a moment, and whose end is past due. */
export function lateUser(read: StoreReader, users: readonly Task[], sinceMs: number, nowMs: number): Task | undefined {
  const stopMs = (task: Task) =>
    drainAllowanceMs(task, drainTimeoutMs(read.get("service", task.serviceId)?.spec)) + stopGraceMs(task.spec);
  return users.find((task) => {
    const sidecarsMs = Math.max(0, ...sidecarTasks(read, task).map(stopMs));
    return nowMs > sinceMs + sidecarsMs + stopMs(task) + STOP_REPORT_MS;
  });
}

/** Whether a task's replacement would follow the volumes to another node. True if it gets no replacement. */
export function followsVolumes(task: Task, names: readonly string[], read: StoreReader): boolean {
  const service = read.get("service", task.serviceId);
  if (!service || !isWanted(task)) return true;
  return volumeUses(task).every((use) => !names.includes(use.name) || isTiedTo(use, service, read));
}

/**
 * Stops a task, and gives its slot another one whatever its restart policy says. The new task starts when this one has ended.
 * @param passesVolumes whether the new task gets this one's anonymous volumes, if it runs on the same node
 */
export function restartElsewhere(
  tx: Transaction,
  taskId: string,
  reason: string,
  random: RandomBytes,
  nowMs: number,
  passesVolumes = true,
): void {
  const task = tx.get("task", taskId);
  const service = task && tx.get("service", task.serviceId);
  if (!task || !isWanted(task) || hasFinished(task)) return;
  evict(tx, task, reason, passesVolumes ? { [PASSES_VOLUMES]: "true" } : {});
  const next = service && planResumption(tx, service, task, nowMs);
  if (!next) return;
  for (const successor of next.cancelled) evict(tx, successor, reason);
  const place = { id: newObjectId(random), slot: task.slot, nodeId: "", desiredState: TaskState.READY };
  if (task.jobIteration && hasRuns(tx, service.id)) {
    const options = { ...place, nodeId: task.slot > 0 ? "" : task.nodeId, logDriver: defaultLogDriver(tx) };
    tx.create("task", newRunTask(inVersionOf(service, task), task.jobIteration.index, options, nowMs));
    return;
  }
  const source = next.like ? inVersionOf(service, next.like) : taskSource(tx, service, task)!;
  tx.create("task", newTask(source, { ...place, labels: next.labels, logDriver: defaultLogDriver(tx) }, nowMs));
}
