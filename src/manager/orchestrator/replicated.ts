/** Pure functions that add slots to a replicated service or job, or remove them. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ownerName } from "../../model/sidecars.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { isUnfinished } from "../../model/updates/last-converged.js";
import { containerHolder } from "../task-rules/own-container.js";
import { isOver } from "../task-rules/task-life.js";
import type { ActionGroup } from "./action.js";
import { jobSize } from "./job.js";
import type { JobTally } from "./job-tally.js";
import { specVersionOf } from "./new-task.js";
import { isAvailable } from "./node-condition.js";
import { removeSlot, replacement } from "./reconcile-slot.js";
import { surplusSlots } from "./scale-down.js";
import type { ServiceRules } from "./service-rules.js";
import { type ClusterContext, isOpen, type Slot, wantedTasks } from "./slot.js";
import type { SlotTable } from "./slot-table.js";

export interface ScalePlan {
  readonly steps: readonly ActionGroup[];
  /** The slots that are removed from the service. */
  readonly removed: readonly Slot[];
  /** Whether there is more to do than the limit allowed. */
  readonly isPartial: boolean;
  /** The closed slots that get a task again, and must keep the one with their container. */
  readonly reopened?: readonly Slot[];
}

const NO_CHANGE: ScalePlan = { steps: [], removed: [], isPartial: false };

/**
 * Adds the slots that are missing, or removes those that are surplus.
 * @param limit how many slots to change at most in one pass
 */
export function* scaleReplicas(
  rules: ServiceRules,
  table: SlotTable,
  context: ClusterContext,
  limit: number,
): Generator<undefined, ScalePlan> {
  const { mode } = rules.service.spec ?? {};
  const replicas = mode?.$case === "replicated" ? mode.value.replicas : 0;
  const missing = replicas - table.open;
  if (missing > 0) {
    const stopped = hasComposeMeaning(rules.service.spec?.annotations?.labels) ? stoppedSlots(table) : [];
    // Slots with volumes of their own come back in the order of their numbers.
    const first = context.volumes?.isOrdered ? [] : stopped.map(({ number }) => number);
    const count = Math.min(missing, limit);
    const numbers = [...new Set([...first, ...table.lowestFree(count)])].slice(0, count);
    const reopened = stopped.filter(({ number }) => missing > limit || numbers.includes(number));
    const like = modelWhilePaused(rules, table, context);
    return { ...NO_CHANGE, steps: createSlots(numbers, table, rules, like), isPartial: missing > limit, reopened };
  }
  if (missing === 0) return NO_CHANGE;
  const surplus = Math.min(-missing, limit);
  const open = openSlots(table);
  const isProven = (slot: Slot) => provenTask(slot, rules, context) !== undefined;
  const removed = replicas === 0 ? firstOf(open, surplus) : yield* surplusSlots(open, surplus, context, isProven);
  return { steps: removed.flatMap((slot) => removeSlot(slot).steps), removed, isPartial: -missing > limit };
}

/** Finds a task that serves in the version from before an unfinished update, to which a rollback returns. */
function provenTask(slot: Slot, rules: ServiceRules, context: ClusterContext): Task | undefined {
  if (!isUnfinished(rules.service)) return undefined;
  const isRollback = rules.service.updateStatus!.state >= UpdateState.ROLLBACK_STARTED;
  return wantedTasks(slot).find((task) => isAvailable(task, context) && rules.isClean(task) === isRollback);
}

/** Finds the task whose version new replicas get instead of one that has failed. None may bypass a sidecar's owner. */
function modelWhilePaused(rules: ServiceRules, table: SlotTable, context: ClusterContext): Task | undefined {
  const { spec, updateStatus } = rules.service;
  if (updateStatus?.state !== UpdateState.PAUSED) return undefined;
  return [...table.slots()]
    .flatMap((slot) => provenTask(slot, rules, context) ?? [])
    .sort((a, b) => specVersionOf(a) - specVersionOf(b))
    .find((task) => ownerName(task.spec) === ownerName(spec?.task) && !context.isObsolete?.(task));
}

/** Starts the slots of a replicated job whose turn it is, the lowest numbers first. */
export function scaleJob(rules: ServiceRules, table: SlotTable, tally: JobTally, limit: number): ScalePlan {
  const size = jobSize(rules);
  const missing = tally.missing(size);
  const numbers = tally.lowestOpen((number) => table.get(number), size.completions, Math.min(missing, limit));
  return { ...NO_CHANGE, steps: createSlots(numbers, table, rules), isPartial: missing > limit };
}

/** Creates a task for each slot. While an old task of the slot is stopping, the new one waits for it, so that no slot runs twice. */
function createSlots(
  numbers: readonly number[],
  table: SlotTable,
  { goal }: ServiceRules,
  like?: Task,
): readonly ActionGroup[] {
  return numbers.map((number) => {
    const isFree = table.get(number)?.tasks.every(isOver) ?? true;
    return [{ ...replacement({ number, nodeId: "" }, isFree ? goal : TaskState.READY), ...(like && { like }) }];
  });
}

/** Lists the closed slots whose replicas still have their containers, the lowest numbers first. */
function stoppedSlots(table: SlotTable): readonly Slot[] {
  const closed = [...table.slots()].filter((slot) => !isOpen(slot) && containerHolder(slot.tasks));
  return closed.sort((a, b) => a.number - b.number);
}

function* openSlots(table: SlotTable): Generator<Slot> {
  for (const slot of table.slots()) if (isOpen(slot)) yield slot;
}

function firstOf(slots: Iterable<Slot>, count: number): readonly Slot[] {
  const found: Slot[] = [];
  for (const slot of slots) {
    if (found.length >= count) break;
    found.push(slot);
  }
  return found;
}
