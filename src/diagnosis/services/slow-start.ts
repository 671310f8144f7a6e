/** Advises a start period for a task that was killed as unhealthy before it was ever healthy. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { durationMs } from "../../api/time.js";
import { NEVER_HEALTHY_LABEL } from "../../model/labels/task-label.js";
import { readWorkload } from "../../model/workload.js";
import { serviceName } from "../../operations/objects.js";
import type { Cause, ServiceCase } from "../facts.js";
import { updateService } from "../next-step.js";

/** A long start period delays no task that is healthy sooner. */
const LEAST_MINUTES = 5;
/** A check that has not passed within such a start period is more likely wrong than early. */
const AMPLE_MS = 600_000;

/** Nothing tells a slow program from a wrong check, so the cause names both. @param ranMs for how long the task ran */
export function withStartPeriod({ service }: ServiceCase, task: Task, ranMs: number, cause: Cause): Cause {
  if (task.annotations?.labels[NEVER_HEALTHY_LABEL] === undefined) return cause;
  const text = `${cause.text}; it was killed before it was ever healthy; if the check is right and the program starts slowly, it needs a longer start_period (--health-start-period)`;
  const periodMs = durationMs(readWorkload(task.spec).settings.healthcheck?.startPeriod, 0);
  if (periodMs >= AMPLE_MS) return { ...cause, text };
  const minutes = Math.max(LEAST_MINUTES, Math.ceil((2 * ranMs) / 60_000));
  return {
    ...cause,
    text,
    command: updateService(serviceName(service), "--health-start-period", `${minutes}m`),
  };
}
