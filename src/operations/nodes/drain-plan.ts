/** Asks the leader what a drain would do, and says why a task is still on a drained node. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type DrainPlan, DrainsService } from "../../api/generated/tswarm/v1/drains.js";
import { errorWithOptions } from "../../model/secrets/hidden-values.js";
import { readRefusal, writeAdvice, writeObjection } from "../../model/status/refusal.js";
import { stopGraceMs } from "../../model/task-limits.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import type { Connection } from "../connection.js";
import { unlessStatus } from "../connection.js";
import { Status } from "../rpc-status.js";

/**
 * @param volumes those that move first, in their order
 * @returns undefined when the leader is Docker's
 */
export function askDrainPlan(
  connection: Connection,
  nodeId: string,
  volumes: readonly string[] = [],
  timeoutMs?: number,
): Promise<DrainPlan | undefined> {
  return unlessStatus(Status.UNIMPLEMENTED, connection.call(DrainsService.planDrain, { nodeId, volumes }, timeoutMs));
}

/** Returns a line for each service that loses a task for as long as the node is away. */
export function drainWarnings(plan: DrainPlan | undefined): readonly string[] {
  const { unplaced = [], ending = [] } = plan ?? {};
  return [
    ...unplaced.map(
      ({ serviceName, reason }) => `a task of ${serviceName} will stay pending after the drain${waitCause(reason)}`,
    ),
    ...ending.map(({ serviceName, reason }) => `a task of ${serviceName} will stop and not be replaced: ${reason}`),
  ];
}

/** Rewords the scheduler's sentence. Its advice names what is missing, which is mostly no plugin to a reader. */
function waitCause(reason: string): string {
  const { kind, objections = [], advice } = readRefusal(reason);
  if (kind !== "no-node") return `: ${reason}`;
  // A single node that is not available is the drained one.
  const ofOthers = objections.filter(({ kind, nodes }) => kind !== "ready" || nodes !== 1);
  const shown = ofOthers.filter((one) => !advice || one.kind !== "plugins").map(writeObjection);
  const counts = shown.length > 0 ? ` (${shown.join(", ")})` : "";
  return `, because no other node can run the task${counts}${advice ? `; ${writeAdvice(advice)}` : ""}`;
}

/**
 * Says what a task on a drained node waits for, other than its budget.
 * @param tasks those of its service, among others
 * @returns the end of a sentence, which is empty while the leader has yet to act
 */
export function stopDelay(task: Task, tasks: readonly Task[]): string {
  if (!isWanted(task)) {
    return `: ${errorWithOptions(task) || `it waits for its open connections, and then has ${stopGraceMs(task.spec) / 1000}s to exit`}`;
  }
  const next = tasks.find(
    (one) => one.serviceId === task.serviceId && one.slot === task.slot && one.nodeId !== task.nodeId && isWanted(one),
  );
  if (!next || task.slot === 0) return "";
  const problem = next.status?.err ? ` (${errorWithOptions(next)})` : "";
  return `: it keeps running until its replacement is ready; the replacement is ${TaskState[stateOf(next)]?.toLowerCase()}${problem}`;
}
