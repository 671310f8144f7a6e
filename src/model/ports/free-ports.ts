/**
 * A port in host mode without a number gets a free one from each task's node. Earlier releases left such a port closed,
 * so the leader marks the tasks that may open it. The module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  Annotations,
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { FREE_PORTS_LABEL } from "../labels/task-label.js";

export function isUnnumbered({ publishMode, publishedPort }: PortConfig): boolean {
  return publishMode === PublishMode.HOST && publishedPort === 0;
}

export function getsFreePorts({ annotations }: Pick<Task, "annotations">): boolean {
  return annotations?.labels[FREE_PORTS_LABEL] !== undefined;
}

export function withFreePorts(task: Task): Task {
  const labels = { ...task.annotations?.labels, [FREE_PORTS_LABEL]: "true" };
  return { ...task, annotations: Annotations.fromPartial({ ...task.annotations, labels }) };
}

/** Returns the ports of a task's status whose numbers its node has chosen. */
export function chosenPorts({ status, endpoint }: Task): readonly PortConfig[] {
  const keyOf = ({ protocol, publishedPort }: PortConfig) => `${publishedPort}/${protocol}`;
  const asked = new Set(endpoint?.spec?.ports.map(keyOf));
  return status?.portStatus?.ports.filter((port) => port.publishedPort > 0 && !asked.has(keyOf(port))) ?? [];
}
