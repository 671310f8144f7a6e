/** Calls of the releases in which the manager of a task made its own steps. */
import { taskSteps } from "../../agent/worker/steps/task-steps.js";
import type { TaskManager } from "../../agent/worker/task-manager.js";
import { withArguments } from "./arguments.js";

export function adaptTaskManager(Current: typeof TaskManager): typeof TaskManager {
  return withArguments(Current, (task, dependencies, stepsOf = taskSteps) => [task, dependencies, stepsOf] as const);
}
