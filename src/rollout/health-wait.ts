/**
 * Limits a rollout's wait for tasks that are left running when they are unhealthy, as under Compose. They never fail,
 * and nothing tells a slow start from a broken check.
 */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../async/get-or-add.js";
import { illnessOf } from "../model/readiness/readiness.js";
import { whenUnhealthy } from "../model/readiness/readiness-checks.js";
import { hasEnded } from "../model/task-states.js";
import type { ServiceView } from "../operations/convergence/view.js";

const PATIENCE_MINUTES = 2;

export function unhealthyTask({ tasks, upToDate }: ServiceView): Task | undefined {
  return tasks
    .filter((task) => upToDate.has(task.id) && task.desiredState === TaskState.RUNNING && !hasEnded(task))
    .find((task) => illnessOf(task) !== undefined && whenUnhealthy(task) === "report");
}

export class HealthWait {
  readonly #sinceMs = new Map<string, number>();

  /** Restarts all time limits, because a service that the health checks may need is still starting. */
  extend(): void {
    this.#sinceMs.clear();
  }

  /** @returns undefined while the task is given more time */
  failure(service: string, { id, status }: Task, nowMs: number): string | undefined {
    if (nowMs - getOrAdd(this.#sinceMs, id, () => nowMs) < PATIENCE_MINUTES * 60_000) return undefined;
    const advice = "correct the healthcheck, or set its start_period if the service starts slowly";
    return `service ${service} runs, but has been unhealthy for ${PATIENCE_MINUTES} minutes: ${illnessOf({ status })}; ${advice}`;
  }
}
