/** Creates the tasks of runs. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { DEFAULT_RUN_RESTART, DEFAULT_RUN_RESTARTS } from "../../../../model/schedules/labels.js";
import { type NewTaskOptions, newTask } from "../../../orchestrator/new-task.js";

const limited = new WeakMap<TaskSpec, TaskSpec>();

/** A policy without a limit restarts a failing task for ever, and so can one with a window. Such a run would never end, and all later times would be skipped. */
export function newRunTask(service: Service, number: number, options: NewTaskOptions, nowMs: number): Task {
  const task = newTask(service, options, nowMs);
  const spec = getOrAdd(limited, task.spec!, () => {
    const policy = task.spec!.restart ?? DEFAULT_RUN_RESTART;
    return {
      ...task.spec!,
      restart: { ...policy, maxAttempts: policy.maxAttempts || DEFAULT_RUN_RESTARTS, window: undefined },
    };
  });
  return { ...task, spec, jobIteration: { index: number } };
}
