/**
 * Decides which addresses a new task may share with older tasks of its slot, and which task has such an address in the
 * end. The module is pure; docs/design/node-failures.md has the reasons.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { compareTimes } from "../../api/time.js";
import {
  addressKey,
  attachedAddresses,
  haveSameAddress,
  reservedAddresses,
  type TaskAddress,
} from "../../model/network/slot-addresses.js";
import { isHostSilent } from "../../model/nodes/node-state.js";
import { type StoreReader, taskSlotKey } from "../../store/tables.js";
import { isOver, isWanted, stateOf } from "../task-rules/task-life.js";

/** Returns the tasks of a slot that have not ended, oldest first. */
export function liveTasks(read: StoreReader, slotKey: string): readonly Task[] {
  return read
    .find("task", "slot", slotKey)
    .filter((task) => task.serviceId !== "" && !isOver(task))
    .sort((a, b) => compareTimes(a.meta?.createdAt, b.meta?.createdAt));
}

/** Returns the addresses that a task's slot holds, and that no task uses on a host which may be reachable. */
export function sharableAddresses(read: StoreReader, task: Task): readonly TaskAddress[] {
  const tasks = liveTasks(read, taskSlotKey(task));
  const used = tasks.filter((other) => !isOnSilentHost(read, other)).flatMap(attachedAddresses);
  const usedKeys = new Set(used.map(addressKey));
  return tasks.flatMap(reservedAddresses).filter((address) => !usedKeys.has(addressKey(address)));
}

/** Returns whether another task of a task's slot holds an address too. */
export function isSharedInSlot(read: StoreReader, task: Task, address: TaskAddress): boolean {
  const others = liveTasks(read, taskSlotKey(task)).filter(({ id }) => id !== task.id);
  return others.flatMap(reservedAddresses).map(addressKey).includes(addressKey(address));
}

/** Returns those tasks of a slot that are attached with the same address as another one. */
export function contestants(tasks: readonly Task[]): readonly Task[] {
  return tasks.filter((task) => tasks.some((other) => other !== task && haveSameAddress(task, other)));
}

/**
 * Returns the contestants that lose their networks now.
 * @param tasks oldest first
 */
export function losers(read: StoreReader, tasks: readonly Task[]): readonly Task[] {
  const wanted = tasks.filter(isWanted);
  const newest = wanted.at(-1);
  if (!newest) return [];
  const hasStarted = stateOf(newest) >= TaskState.STARTING;
  const returned = wanted.slice(0, -1).findLast((task) => !isOnSilentHost(read, task));
  const owner = hasStarted ? newest : returned;
  // While it is open whether the replacement will ever start, the task on the silent host keeps its address.
  return tasks.filter((task) => (owner ? task !== owner : !isWanted(task)));
}

function isOnSilentHost(read: StoreReader, { nodeId }: Task): boolean {
  return isHostSilent(read.get("node", nodeId));
}
