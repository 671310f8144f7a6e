/** Checks the pre-start steps of a specification. Only steps that differ from those of the stored service can be refused. */

import { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { PRE_START_LABEL, PreStartError, preStartLabel, readPreStart } from "../../../../model/hooks/pre-start.js";
import { isJob } from "../../../../model/service-spec.js";
import { containerOf } from "../../../../model/workload.js";
import { invalidArgument, StatusError } from "../../../../rpc/status-error.js";
import { orInvalid } from "../../../calls/refusals.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { checkRuntime } from "../../../control/validation/runtime-spec.js";
import { stepTask } from "./step-job.js";

/** @throws StatusError (INVALID_ARGUMENT) */
export function checkSteps({ spec, stored }: ServiceWrite): void {
  const text = preStartLabel(spec);
  if (text === undefined || text === preStartLabel(stored?.spec)) return;
  const where = `label ${PRE_START_LABEL}: `;
  const steps = orInvalid(PreStartError, () => readPreStart(text), where);
  if (steps.length > 0 && isJob(spec))
    throw invalidArgument(`${where}jobs cannot have pre-start steps; run the steps in the job's command`);
  const service = { ...Service.fromPartial({}), spec };
  for (const [at, step] of steps.entries()) {
    const prefix = `${where}step ${at + 1}: `;
    if (!containerOf(spec.task) && (step.image !== undefined || step.privileged)) {
      throw invalidArgument(
        `${prefix}image and privileged are for containers, and this service runs a process; remove those keys from the step`,
      );
    }
    orInvalid(StatusError, () => checkRuntime(stepTask(service, step)), prefix);
  }
}
