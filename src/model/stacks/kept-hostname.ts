/**
 * Some programs, such as RabbitMQ, keep their data under the host name, which lasts as long as a container of Compose.
 * So a replica of `tsctl up` that writes to a volume keeps its host name. The name is in no specification, where it
 * would be a change that replaces tasks. The module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Annotations, type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { HOSTNAME_LABEL } from "../labels/task-label.js";
import { containerOf } from "../workload.js";
import { hasComposeMeaning } from "./compose-meaning.js";

const NOT_ON_DISK = /^\/(?:dev|proc|sys|run|var\/run)(?:\/|$)/;

export function keepsHostname(spec: TaskSpec | undefined, service: Annotations | undefined): boolean {
  const container = hasComposeMeaning(service?.labels) ? containerOf(spec) : undefined;
  return container?.hostname === "" && container.mounts.some(mayGetData);
}

function mayGetData({ type, source, readonly }: Mount): boolean {
  if (readonly || source === "") return false;
  return type === MountType.VOLUME || (type === MountType.BIND && !NOT_ON_DISK.test(source));
}

/** Returns the name that a task has got from the leader. */
export function keptHostname({ annotations }: Task): string | undefined {
  return annotations?.labels[HOSTNAME_LABEL] || undefined;
}

/** Whether a task has got the name of another one. */
export function shareHostname(task: Task, other: Task): boolean {
  const hostname = keptHostname(task);
  return hostname !== undefined && hostname === (keptHostname(other) ?? engineHostname(other));
}

/** Returns the name that the engine chooses; undefined until the task has started. */
export function engineHostname({ status }: Task): string | undefined {
  return status?.runtimeStatus?.value.containerId.slice(0, 12) || undefined;
}

/** Returns a task as its node gets it, with the name in its specification. */
export function withKeptHostname(task: Task): Task {
  const hostname = keptHostname(task);
  const container = hostname && containerOf(task.spec);
  if (!container) return task;
  return { ...task, spec: { ...task.spec!, runtime: { $case: "container", value: { ...container, hostname } } } };
}
