/**
 * Gives a new version further attempts while its release restarts a database. The cluster pauses an update at the first
 * crash, but goes on restarting the task. The module makes no call and reads no clock.
 */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { DeploymentPlan, PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { durationMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { DEFAULT_UPDATE } from "../../model/policy-defaults.js";
import { readUpdate } from "../../model/status/update-report.js";
import { hasEnded, isRunningWanted, isWanted } from "../../model/task-states.js";
import { permanentFailure } from "../../operations/convergence/permanent-failure.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { restartsDatabase } from "./restarts.js";

const NEVER = Number.POSITIVE_INFINITY;

export interface Resumptions {
  /** The services whose updates can go on now. */
  readonly services: readonly Service[];
  /** The time after which a further one can. */
  readonly dueMs: number;
}

export class EarlyCrashes {
  readonly #plan: DeploymentPlan;
  /** When each restarted task was first seen running, by its id. */
  readonly #sinceMs = new Map<string, number>();

  constructor(plan: DeploymentPlan) {
    this.#plan = plan;
  }

  /**
   * Whether a paused update is no failure yet, so that only a crash loop makes it one.
   * @param planned a service that the deployment has written
   */
  excuses(planned: PlannedService, view: ServiceView): boolean {
    const { updateStatus } = view.service;
    if (updateStatus?.state !== UpdateState.PAUSED || planned.runsOnce) return false;
    if (readUpdate(updateStatus).cause?.kind !== "task-failed" || permanentFailure(view) !== undefined) return false;
    return restartsDatabase(this.#plan.services.filter(({ key }) => key !== planned.key));
  }

  /** The update of an excused service goes on once its new tasks have run for as long as it monitors them. */
  resumptions(excused: readonly ServiceView[], nowMs: number): Resumptions {
    const leftMs = excused.map(({ service, tasks, upToDate }) => {
      const monitorMs = durationMs(service.spec?.update?.monitor, durationMs(DEFAULT_UPDATE.monitor, 0));
      const leftOf = (task: Task): number =>
        isRunningWanted(task) ? getOrAdd(this.#sinceMs, task.id, () => nowMs) + monitorMs - nowMs : NEVER;
      const present = tasks.filter((task) => upToDate.has(task.id) && isWanted(task) && !hasEnded(task));
      return present.length > 0 ? Math.max(...present.map(leftOf)) : NEVER;
    });
    return {
      services: excused.flatMap(({ service }, at) => (leftMs[at]! <= 0 ? service : [])),
      dueMs: Math.min(...leftMs),
    };
  }
}
