/** Says which limits a task has reached, in the same words for `why`, `top` and the dashboard. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskResources } from "../../api/generated/tswarm/v1/resource_report.js";
import { NOTABLE_THROTTLED_PERCENT } from "../../model/nodes/usage-history.js";
import { SHM_PATH } from "../../model/shared-memory.js";
import { resourceLimits } from "../../model/task-limits.js";
import { hasEnded } from "../../model/task-states.js";
import { NANO } from "../../model/text/amount.js";
import { counted, formatBytes } from "../../model/text/format.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";

export interface MeasuredTask extends TaskResources {
  readonly task: Task;
}

/** Pairs what a node has measured with its tasks that have not ended. A node cannot speak for the tasks of another. */
export function measuredTasks(
  { tasks }: ClusterSnapshot,
  nodeId: string,
  measured: readonly TaskResources[] = [],
): readonly MeasuredTask[] {
  return measured.flatMap((one) => {
    const task = tasks.get(one.taskId);
    return task?.nodeId === nodeId && !hasEnded(task) ? { ...one, task } : [];
  });
}

export function killsNote({ task, oomKills }: MeasuredTask): string {
  const { memoryBytes } = resourceLimits(task.spec);
  const limit = memoryBytes > 0 ? `its limit is ${formatBytes(memoryBytes)}` : "it has no limit";
  return `the kernel has killed ${oomKills} of its processes for lack of memory; ${limit}`;
}

export function throttlingNote({ task, throttledPercent }: MeasuredTask): string {
  const limit = counted(resourceLimits(task.spec).nanoCpus / NANO, "CPU");
  return `it is throttled ${Math.round(throttledPercent)}% of the time at its limit of ${limit}`;
}

export function forksNote({ task, refusedForks }: MeasuredTask): string {
  return `the kernel has refused it a new process or thread ${counted(refusedForks, "time")}; its limit is ${resourceLimits(task.spec).pids}`;
}

export function shmNote({ shm }: MeasuredTask): string {
  const { usedBytes = 0, sizeBytes = 0 } = shm ?? {};
  return `it has filled its ${SHM_PATH}: ${formatBytes(usedBytes)} of ${formatBytes(sizeBytes)} were used`;
}

export function zombiesNote({ zombies }: MeasuredTask): string {
  return `at least ${zombies?.count ?? 0} of its processes have ended and stay as zombies`;
}

export function limitNotes(measured: MeasuredTask): readonly string[] {
  return [
    ...(measured.oomKills > 0 ? [killsNote(measured)] : []),
    ...(measured.refusedForks > 0 ? [forksNote(measured)] : []),
    ...(measured.shmFull ? [shmNote(measured)] : []),
    ...(measured.unreaped ? [zombiesNote(measured)] : []),
    ...(measured.throttledPercent >= NOTABLE_THROTTLED_PERCENT ? [throttlingNote(measured)] : []),
  ];
}

export function sumOf<Item>(items: readonly Item[], amountOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + amountOf(item), 0);
}
