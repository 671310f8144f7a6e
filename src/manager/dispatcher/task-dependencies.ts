/** Finds a task's dependencies: the secrets and configs without which it cannot run. The module is pure. */
import type { Config, Secret, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { StoreReader } from "../../store/tables.js";
import { isWanted, stateOf } from "../task-rules/task-life.js";
import { specDependencies, type TaskDependency } from "../task-rules/task-references.js";

export type DependencyObject =
  { readonly kind: "secret"; readonly object: Secret } | { readonly kind: "config"; readonly object: Config };

const NOTHING: readonly TaskDependency[] = [];
/** Results are cached by specification, because the tasks of a service share theirs. */
const known = new WeakMap<TaskSpec, readonly TaskDependency[]>();

/** Returns what the task needs on its node now: nothing before it is assigned, after it has ended, or when it is to be stopped. */
export function taskDependencies(task: Task): readonly TaskDependency[] {
  const state = stateOf(task);
  const { spec } = task;
  if (!spec || state < TaskState.ASSIGNED || state > TaskState.RUNNING || !isWanted(task)) return NOTHING;
  return getOrAdd(known, spec, () => specDependencies(spec));
}

/**
 * Returns the secret or config to send for a dependency. Templates are sent as they are: the node that runs the task expands them.
 * @returns undefined for a deleted object, and for a secret whose value only a driver knows
 */
export function dependencyObject({ kind, id }: TaskDependency, read: StoreReader): DependencyObject | undefined {
  if (kind === "config") {
    const object = read.get("config", id);
    return object && { kind, object };
  }
  const object = read.get("secret", id);
  return object && !object.spec?.driver ? { kind, object } : undefined;
}
