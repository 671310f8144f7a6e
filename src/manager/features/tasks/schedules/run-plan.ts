/** Decides what a run needs next, and when it has ended. Each run has slots of its own, which follow the orchestrator's rules. The module is pure. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  ServiceSpec,
} from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { JobRun } from "../../../../api/generated/tswarm/v1/schedules.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { isActive, isDown } from "../../../../model/nodes/node-state.js";
import type { Action, ActionGroup, Outcome } from "../../../orchestrator/action.js";
import { mustLeave } from "../../../orchestrator/global.js";
import type { JobPhase } from "../../../orchestrator/job-tally.js";
import { nodeCondition } from "../../../orchestrator/node-condition.js";
import { reapableTasks } from "../../../orchestrator/reaper.js";
import { reconcileSlot, replacement, type SlotRules, stopSlot } from "../../../orchestrator/reconcile-slot.js";
import { mayRestart } from "../../../orchestrator/restart.js";
import type { ServiceRules } from "../../../orchestrator/service-rules.js";
import type { ServiceStoreView } from "../../../orchestrator/service-store-view.js";
import { type ClusterContext, isExclusive, newestTask, type Slot } from "../../../orchestrator/slot.js";
import { hasEnded, isOver, isSchedulable, isWanted, stateOf } from "../../../task-rules/task-life.js";

export interface RunFacts {
  readonly run: JobRun;
  /** All tasks of the service, the oldest first. */
  readonly tasks: readonly Task[];
  /** An earlier run that is still under way. */
  readonly earlier: JobRun | undefined;
  readonly rules: ServiceRules;
  readonly view: ServiceStoreView;
}

export interface RunPlan extends Outcome {
  /** Why the run cannot begin yet. */
  readonly waits?: string;
  /** Whether steps are left for another transaction. */
  readonly isPartial?: boolean;
  /** Set when the run has ended. Without a reason or a task, it has succeeded. */
  readonly end?: { readonly reason?: string; readonly failed?: Task };
}

interface SlotPlan extends Outcome {
  readonly phase: JobPhase;
  readonly reason?: string;
}

/** The steps of a run share a transaction, and each may write a task with the whole specification. */
const MAX_STEPS = 20;
const MAX_STEPS_BYTES = 128 * 1024;
/** The tasks that a slot keeps when restarts that use no attempts follow each other. */
const SLOT_HISTORY = 5;

const sizes = new WeakMap<ServiceSpec, number>();

export function planRun(facts: RunFacts): RunPlan {
  const { run, rules } = facts;
  const slots = slotsOf(facts);
  const waits = run.started ? undefined : whyWaiting(facts);
  if (waits !== undefined) return { steps: [], waits };
  const model = facts.tasks.find((task) => isOfRun(task, run) && !facts.view.isObsolete?.(task));
  const plans = [...slots.values()].map((slot) => ({ slot, ...planSlot(slot, facts, model) }));
  const running = plans.filter(({ phase }) => phase === "running").length;
  const added = rules.isGlobal ? nodeSlots(facts, slots) : numberedSlots(run, slots, running);
  const steps = [
    ...added.map((place) => inOwnVersion([replacement(place, TaskState.COMPLETE)], model)),
    ...plans.flatMap((plan) => [...plan.steps, ...reaped(plan.slot)]),
  ];
  const limit = stepLimit(rules.service);
  if (steps.length > limit) return { steps: steps.slice(0, limit), isPartial: true };
  if (running > 0 || added.length > 0) {
    const wakeAtMs = plans.reduce((soonest, plan) => Math.min(soonest, plan.wakeAtMs ?? soonest), Infinity);
    return { steps, wakeAtMs: Number.isFinite(wakeAtMs) ? wakeAtMs : undefined };
  }
  if (plans.length === 0 && rules.isGlobal) {
    return { steps, end: { reason: run.started ? "its tasks were removed" : "no active node meets its constraints" } };
  }
  const failure = plans.find(({ phase }) => phase === "failed");
  return { steps, end: failure ? { reason: failure.reason, failed: newestTask(failure.slot) } : {} };
}

/** Returns how many tasks of a service are written at once. */
export function stepLimit({ spec }: Service): number {
  const bytes = getOrAdd(sizes, spec!, () => ServiceSpec.encode(spec!).finish().length);
  return Math.min(MAX_STEPS, Math.ceil(MAX_STEPS_BYTES / bytes));
}

export function isOfRun(task: Task, { number }: JobRun): boolean {
  return task.jobIteration?.index === number;
}

/** Whether the task has not ended, and its node will say when it does. */
export function isLive(task: Task, context: Pick<ClusterContext, "node">): boolean {
  if (isOver(task)) return false;
  const node = context.node(task.nodeId);
  return task.nodeId === "" || (node !== undefined && node.status?.state !== NodeState.DOWN);
}

function slotsOf({ run, tasks, rules }: RunFacts): ReadonlyMap<number | string, Slot> {
  const slots = new Map<number | string, Slot & { readonly tasks: Task[] }>();
  for (const task of tasks) {
    if (!isOfRun(task, run)) continue;
    const nodeId = rules.isGlobal ? task.nodeId : "";
    getOrAdd(slots, nodeId || task.slot, () => ({ number: task.slot, nodeId, tasks: [] })).tasks.push(task);
  }
  return slots;
}

/** A run begins when those that it replaces have stopped. Where a slot must never have two live tasks, it waits for all others, however long. */
function whyWaiting({ run, tasks, earlier, rules, view }: RunFacts): string | undefined {
  const isAlone = isExclusive({ number: 1, nodeId: "", tasks: [] }, view);
  if (isAlone && earlier)
    return `waits for run ${earlier.number} to end, because only one task of the job may run at a time`;
  // A global run has no slots on the nodes that are down.
  const mayRun = (task: Task) => (isAlone && !rules.isGlobal ? !isOver(task) : isLive(task, view));
  const isAwaited = (task: Task) => mayRun(task) && (isAlone || !isWanted(task));
  const rival = tasks.find((task) => !isOfRun(task, run) && isAwaited(task));
  return rival && `waits for task ${rival.id} to stop`;
}

/** A run is for the nodes that are there when it begins. After an election, that includes those that have yet to register again. */
function nodeSlots(
  { run, rules, view }: RunFacts,
  slots: ReadonlyMap<number | string, Slot>,
): readonly Pick<Slot, "number" | "nodeId">[] {
  if (run.started) return [];
  return view
    .nodes()
    .filter((node) => !slots.has(node.id) && isActive(node) && !isDown(node))
    .filter((node) => (node.description || node.status?.state === NodeState.READY) && rules.fits(node))
    .map(({ id }) => ({ number: 0, nodeId: id }));
}

function numberedSlots(
  { completions, concurrent }: JobRun,
  slots: ReadonlyMap<number | string, Slot>,
  running: number,
): readonly Pick<Slot, "number" | "nodeId">[] {
  const count = Math.min(concurrent - running, MAX_STEPS + 1);
  const added = [];
  for (let number = 1; number <= completions && added.length < count; number++) {
    if (!slots.has(number)) added.push({ number, nodeId: "" });
  }
  return added;
}

function planSlot(slot: Slot, facts: RunFacts, model: Task | undefined): SlotPlan {
  const { rules, view } = facts;
  const slotRules: SlotRules = {
    isClean: () => true,
    meaningOfEnd: () => undefined,
    update: undefined,
    settings: rules.settings,
  };
  if (slot.tasks.some((task) => stateOf(task) === TaskState.COMPLETE)) {
    return { ...reconcileSlot(slot, slotRules, view), phase: "complete" };
  }
  const isStopping = slot.tasks.some((task) => isLive(task, view));
  const reason = whyGivenUp(slot, facts);
  if (reason !== undefined) return { ...stopSlot(slot), phase: isStopping ? "running" : "failed", reason };
  const newest = newestTask(slot)!;
  if (isStuck(newest) && newest.specVersion?.index !== rules.service.specVersion?.index) {
    // The update may be what lets it start. Otherwise a wrong constraint would hold up this run and all later ones.
    const again = replacement(slot, newest.desiredState === TaskState.READY ? TaskState.READY : TaskState.COMPLETE);
    return { steps: [[{ kind: "delete", taskId: newest.id }, again]], phase: "running" };
  }
  const isRetried = newest.desiredState < TaskState.REMOVE && mayRestart(slot, newest);
  const isAlive = isStopping || isRetried || slot.tasks.some((task) => isWanted(task) && !hasEnded(task));
  const { steps, wakeAtMs } = reconcileSlot(slot, slotRules, view);
  return { steps: steps.map((step) => inOwnVersion(step, model)), wakeAtMs, phase: isAlive ? "running" : "failed" };
}

function isStuck(task: Task): boolean {
  return isSchedulable(task) && Boolean(task.status?.err);
}

/** A run keeps the version that it began with, although the service is updated meanwhile. */
function inOwnVersion(step: ActionGroup, like: Task | undefined): ActionGroup {
  return step.map((action) => (action.kind === "create" ? { ...action, like } : action));
}

/** An ordinary job would wait for its node to return. A run must end, or one dead node would hold up all later runs. */
function whyGivenUp(slot: Slot, { rules, view }: RunFacts): string | undefined {
  const newest = newestTask(slot)!;
  const isRetried = mayRestart(slot, newest);
  if (hasEnded(newest) && !isRetried) return undefined;
  if (!rules.isGlobal) {
    return !isRetried && nodeCondition(newest, view) === "unreachable" ? "its node is down" : undefined;
  }
  const node = view.node(slot.nodeId);
  if (!node) return "its node was removed";
  if (node.status?.state === NodeState.DOWN) return "its node is down";
  const isPaused = node.spec?.availability === Availability.PAUSE && stateOf(newest) < TaskState.ASSIGNED;
  const isDrained = node.spec?.availability === Availability.DRAIN;
  if (isPaused || isDrained) return `its node is ${isPaused ? "paused" : "drained"}`;
  // A change of the service's constraints stops no task that has begun.
  const mayStay = stateOf(newest) >= TaskState.ASSIGNED && nodeCondition(newest, view) === "suitable";
  return mustLeave(node, rules) && !mayStay ? "its node no longer meets the constraints" : undefined;
}

function reaped(slot: Slot): readonly ActionGroup[] {
  return reapableTasks(slot, SLOT_HISTORY, undefined).map((taskId): readonly Action[] => [{ kind: "delete", taskId }]);
}
