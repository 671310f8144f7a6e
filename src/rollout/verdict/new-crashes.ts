/** Finds the crash that fails an update at once. The cluster watches a new task for only a few seconds. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { DeploymentPlan, PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isJob } from "../../model/service-spec.js";
import { endedFromOutside } from "../../model/status/task-facts.js";
import { stateOf } from "../../model/task-states.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { restartsDatabase, startsTasks } from "./restarts.js";

export class NewCrashes {
  readonly #plan: DeploymentPlan;
  /** The tasks that had crashed when a service was first seen after its write, by the service's key. */
  readonly #earlier = new Map<string, ReadonlySet<string>>();

  constructor(plan: DeploymentPlan) {
    this.#plan = plan;
  }

  /** @param planned a service that the deployment has written */
  find(planned: PlannedService, { service, tasks, upToDate }: ServiceView): Task | undefined {
    const crashed = tasks.filter((task) => stateOf(task) === TaskState.FAILED && !endedFromOutside(task));
    const earlier = getOrAdd(this.#earlier, planned.key, () => new Set(crashed.map(({ id }) => id)));
    const crash = crashed.find(({ id }) => upToDate.has(id) && !earlier.has(id));
    if (!crash || !planned.before || planned.runsOnce || isJob(service.spec) || this.#plan.origin?.restores)
      return undefined;
    // These settings say that the update may have failures.
    const { failureAction, maxFailureRatio = 0 } = service.spec?.update ?? {};
    if (failureAction === FailureAction.CONTINUE || maxFailureRatio > 0) return undefined;
    return !restartsDatabase(this.#plan.services) && (!planned.spec || startsTasks(planned)) ? crash : undefined;
  }
}
