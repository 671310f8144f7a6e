/** Decides whether a service is between two tasks, so that the proxies hold its requests while no task takes them. The module is pure. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { Deployment } from "../../../../api/generated/tswarm/v1/deployments.js";
import { taskTarget } from "../../../../model/ingress/http-targets.js";
import { REQUEST_HOLD_MS } from "../../../../model/ingress/request-hold.js";
import { silentRoutedPorts } from "../../../../model/ingress/silent-routes.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { isDown } from "../../../../model/nodes/node-state.js";
import { isScaledToZero, isStoppedByUser } from "../../../../model/stacks/user-stop.js";
import { isPassing, type Refusal } from "../../../../model/status/refusal.js";
import { taskRefusal } from "../../../../model/status/task-report.js";
import {
  changedMs,
  createdMs,
  hasEnded,
  hasEndedByItself,
  isOver,
  isRunning,
  isWanted,
  stateOf,
} from "../../../../model/task-states.js";
import { startingCheck } from "../../../../model/updates/awaited-checks.js";
import { isPaused, isUpdating } from "../../../../model/updates/last-converged.js";
import type { StoreReader } from "../../../../store/tables.js";
import { isMadeByUpdate } from "../../../orchestrator/task-marks.js";
import { evictionReason } from "../../../task-rules/eviction.js";
import { activeDeployment } from "../../stacks/deployments/records.js";

export interface ServiceState {
  readonly service: Service;
  readonly tasks: readonly Task[];
  /** The deployment that is writing the service's stack, or undoing it. */
  readonly deployment: Pick<Deployment, "changes"> | undefined;
  isNodeDown(nodeId: string): boolean;
}

const NOT_AT_ALL = 0;
const UNTIL_A_CHANGE = Number.POSITIVE_INFINITY;
/** The scheduler gets this long to give a task what the task before it has just freed. */
const PLACEMENT_MS = 2000;
/** What a task that is stopping may still occupy. */
const OCCUPIED: readonly string[] = ["resources", "host ports", "maximum replicas", "writer", "no-address"];

export function serviceState(read: StoreReader, service: Service): ServiceState {
  return {
    service,
    tasks: read.find("task", "service", service.id),
    deployment: activeDeployment(read, stackOf(service)),
    isNodeDown: (nodeId) => isDown(read.get("node", nodeId)),
  };
}

/**
 * The service is between two tasks from before its old task stops, so no request falls into a gap. The restart after a crash does not count: that
 * is an outage, and the request that has caused it may be sent again.
 * @returns the time in ms since 1970 at which that ends if nothing changes; 0 for a service that is not between two tasks
 */
export function betweenTasksUntilMs(state: ServiceState): number {
  const { service, tasks } = state;
  if (isScaledToZero(service.spec) || isStoppedByUser(service.spec)) return NOT_AT_ALL;
  const slots = Map.groupBy(tasks, ({ slot, nodeId }) => slot || nodeId).values();
  if (!isInRelease(state)) return latest(slots.map((slot) => movesUntilMs(slot, state)));
  // A task that has crashed may have no successor until the undo.
  return latest(slots.map((slot) => placeableUntilMs(slot.toSorted(newestFirst).find(isWanted), slot)));
}

/** A deployment may undo an update that has paused, and one whose task fails after the update has completed. */
function isInRelease({ service, deployment }: ServiceState): boolean {
  if (isUpdating(service)) return true;
  if (!deployment || !service.previousSpec) return false;
  return isPaused(service) || deployment.changes.some(({ id }) => id === service.id);
}

/** Judges a slot outside of a release, whose task a drain, an eviction or the work on a volume may be replacing. */
function movesUntilMs(slot: readonly Task[], { isNodeDown }: ServiceState): number {
  const [next, old] = slot.toSorted(newestFirst);
  if (!next || hasEnded(next)) return NOT_AT_ALL;
  // An eviction stops the task before the orchestrator creates its successor.
  if (!isWanted(next)) return isRunning(next) && evictionReason(next) !== undefined ? UNTIL_A_CHANGE : NOT_AT_ALL;
  if (!old || isMadeByUpdate(next) || old.desiredState === TaskState.REMOVE) return NOT_AT_ALL;
  const isLost = hasEnded(old) ? stateOf(old) === TaskState.ORPHANED : isNodeDown(old.nodeId);
  if (isLost || hasEndedByItself(old)) return NOT_AT_ALL;
  if (!isRunning(next)) return placeableUntilMs(next, slot);
  // A move has no deadline that would end the wait for a task that never answers.
  const isStarting = startingCheck(next) !== undefined || silentRoutedPorts(next, taskTarget(next)).length > 0;
  return isStarting ? changedMs(next) + REQUEST_HOLD_MS : NOT_AT_ALL;
}

/** Nobody waits for a task that finds no node, unless another task of its slot is making room. */
function placeableUntilMs(next: Task | undefined, slot: readonly Task[]): number {
  if (!next?.status?.err || stateOf(next) >= TaskState.ASSIGNED) return UNTIL_A_CHANGE;
  const refusal = taskRefusal(next.status);
  if (refusal.hold && isPassing(refusal.hold)) return UNTIL_A_CHANGE;
  if (!lacksRoom(refusal)) return NOT_AT_ALL;
  const others = slot.filter((task) => task !== next && task.nodeId !== "");
  return latest(others.map((task) => (isOver(task) ? changedMs(task) + PLACEMENT_MS : UNTIL_A_CHANGE)));
}

function lacksRoom(refusal: Refusal): boolean {
  return [refusal, refusal.hold, ...(refusal.objections ?? [])].some((one) => one && OCCUPIED.includes(one.kind));
}

function newestFirst(a: Task, b: Task): number {
  return createdMs(b) - createdMs(a);
}

function latest(timesMs: Iterable<number>): number {
  return Iterator.from(timesMs).reduce((a, b) => Math.max(a, b), NOT_AT_ALL);
}
