/**
 * A port in ingress mode gives a task a link to its host. The leader marks the tasks that may only answer there, because
 * their own networks are all internal. The module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Annotations, PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ANSWERS_ONLY_LABEL } from "../labels/task-label.js";
import { serviceNetworks } from "../service-spec.js";

export function publishesFromInternal(
  spec: ServiceSpec | undefined,
  networkOf: (id: string) => NetworkSpec | undefined,
): boolean {
  if (!spec?.endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.INGRESS)) return false;
  const own = serviceNetworks(spec);
  return own.length > 0 && own.every(({ target }) => networkOf(target)?.internal);
}

export function answersOnly({ annotations }: Pick<Task, "annotations">): boolean {
  return annotations?.labels[ANSWERS_ONLY_LABEL] !== undefined;
}

export function asAnsweringOnly(task: Task): Task {
  const labels = { ...task.annotations?.labels, [ANSWERS_ONLY_LABEL]: "true" };
  return { ...task, annotations: Annotations.fromPartial({ ...task.annotations, labels }) };
}
