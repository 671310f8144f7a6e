/**
 * Adjusts services that have to complete before others start (`service_completed_successfully`). A cluster restarts tasks that end, unless the
 * specification forbids it, so these services would never complete. The module is pure.
 */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  RestartPolicy_RestartCondition as Restart,
  type UpdateConfig,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { DEFAULT_RESTART, DEFAULT_UPDATE } from "../../model/policy-defaults.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { ClientError } from "../../operations/failure.js";
import type { StackService } from "../stack.js";

/** Updates of a service treat a task that ends soon as a failure, and would pause. */
const ONE_SHOT_UPDATE: UpdateConfig = { ...DEFAULT_UPDATE, parallelism: 0, failureAction: FailureAction.CONTINUE };

/**
 * Returns the specification of a service that is not restarted once it has completed, if others wait for that.
 * @throws ClientError when the file itself demands that it is restarted, or gives it a schedule
 */
export function asOneShot({ name, spec }: StackService, services: readonly StackService[]): ServiceSpec {
  const awaiting = services.find(({ dependsOn }) =>
    dependsOn.some(({ service, condition }) => service === name && condition === "completed"),
  );
  const { task } = spec;
  if (awaiting && hasSchedule(spec)) {
    throw new ClientError(
      `${awaiting.name} waits for ${name} to complete, but ${name} runs only on its schedule, and not during a deployment; remove the schedule, or the condition in depends_on`,
    );
  }
  if (!awaiting || !task || isJob(spec)) return spec;
  if (task.restart?.condition === Restart.ANY) {
    throw new ClientError(
      `${awaiting.name} waits for ${name} to complete, which never happens; the restart condition of ${name} is any; set the condition to none or on-failure`,
    );
  }
  const restart = task.restart ?? { ...DEFAULT_RESTART, condition: Restart.NONE };
  return { ...spec, task: { ...task, restart }, update: spec.update ?? ONE_SHOT_UPDATE };
}
