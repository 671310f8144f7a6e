/** Decides whether a task of a project starts in the container of an earlier one. The functions are pure. */

import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { withoutFileContents } from "../../../../model/stacks/project-files.js";
import { hasFailed } from "../../../../model/task-states.js";
import { containerOf } from "../../../../model/workload.js";
import { haveSameSpec, withoutPull } from "../../../orchestrator/dirty.js";
import type { FormerNode } from "../../../orchestrator/task-hooks.js";
import { evictionReason } from "../../../task-rules/eviction.js";
import { containerHolder, containerIdOf } from "../../../task-rules/own-container.js";
import { hasEnded, isWanted } from "../../../task-rules/task-life.js";
import { isRebalanced, predecessorId, startsAfter, volumeDonor } from "../../../task-rules/task-succession.js";

/** A restart raises a service's `forceUpdate`, as a forced update does. Only restarts lie between these two values of it. */
export interface Restarts {
  readonly first: number;
  readonly last: number;
}

/** Returns the restarts of a service whose `forceUpdate` is raised. */
export function afterForce(
  restarts: Restarts | undefined,
  before: number,
  after: number,
  isRestart: boolean,
): Restarts | undefined {
  if (isRestart) return { first: restarts && includes(restarts, before) ? restarts.first : before, last: after };
  // A rollback lowers the counter, so a forced update may get the value that a restart has had.
  return restarts && { first: restarts.first, last: Math.min(restarts.last, after - 1) };
}

/** Whether a container that was made for one of the tasks is right for the other. */
export function haveSameContainer(task: Task, other: Task, restarts: Restarts | undefined): boolean {
  const [own, others] = [task.spec?.forceUpdate ?? 0, other.spec?.forceUpdate ?? 0];
  if (own !== others && !(restarts && includes(restarts, own) && includes(restarts, others))) return false;
  const compared = (one: Task): Task => ({ ...one, specVersion: undefined, spec: one.spec && ofContainer(one.spec) });
  return haveSameSpec(compared(task), compared(other));
}

/** Finds the task whose container a new one continues with, if it gets the same node. @param slot the tasks of its slot */
export function continuedTask(task: Task, slot: readonly Task[], restarts: Restarts | undefined): Task | undefined {
  const holder = containerHolder(slot);
  if (!holder || !haveSameContainer(task, holder, restarts)) return undefined;
  const startsBeside = predecessorId(task) === holder.id && startsAfter(task) === undefined;
  return startsBeside && isWanted(holder) && !hasEnded(holder) ? undefined : holder;
}

/** Returns the node to which a task is to return for its container; none for a replica that was sent away from there. */
export function formerNodeOf(
  task: Task,
  slot: readonly Task[],
  restarts: Restarts | undefined,
): FormerNode | undefined {
  const holder = continuedTask(task, slot, restarts);
  if (!holder || isRebalanced(task)) return undefined;
  if (evictionReason(holder) !== undefined && volumeDonor(slot) !== holder) return undefined;
  const { nodeId } = holder;
  return { nodeId, failsToStart: slot.some((one) => one.nodeId === nodeId && hasFailed(one) && !containerIdOf(one)) };
}

function includes({ first, last }: Restarts, value: number): boolean {
  return first <= value && value <= last;
}

/** As under Compose, an edit of a mounted file is no change of the container. */
function ofContainer(spec: TaskSpec): TaskSpec {
  const container = containerOf(withoutPull(spec));
  const runtime = container ? ({ $case: "container", value: withoutFileContents(container) } as const) : spec.runtime;
  return { ...spec, runtime, placement: undefined, forceUpdate: 0 };
}
