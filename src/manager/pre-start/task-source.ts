/** Chooses the specification of a new task while pre-start steps hold back that of its service. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { preStartLabel } from "../../model/pre-start.js";
import type { StoreReader } from "../../store/tables.js";
import { createdMs } from "../orchestrator/slot.js";
import { withCredentialsOf } from "../registry-credentials.js";
import { pendingRun } from "./pending-runs.js";

export function isHeldBack(read: StoreReader, service: Service): boolean {
  return preStartLabel(service.spec) !== undefined && pendingRun(read, service) !== undefined;
}

/**
 * Returns the service to create a slot's next task from. While the service is held back, that is the version of the slot's last task, or for
 * a new slot of the service's last task.
 * @returns undefined when no version of the service may run yet
 */
export function taskSource(
  read: StoreReader,
  service: Service,
  place: Pick<Task, "slot" | "nodeId">,
): Service | undefined {
  if (!isHeldBack(read, service)) return service;
  const tasks = read.find("task", "service", service.id);
  const inSlot = tasks.filter(({ slot, nodeId }) => slot === place.slot && (slot > 0 || nodeId === place.nodeId));
  const last = newest(inSlot) ?? newest(tasks);
  if (!last) return undefined;
  const spec = {
    ...service.spec!,
    annotations: last.serviceAnnotations,
    task: last.spec,
    networks: [],
    endpoint: last.endpoint?.spec,
  };
  return { ...service, spec: withCredentialsOf(spec, service.spec), specVersion: last.specVersion };
}

function newest(tasks: readonly Task[]): Task | undefined {
  return tasks.reduce<Task | undefined>(
    (one, other) => (one && createdMs(one) > createdMs(other) ? one : other),
    undefined,
  );
}
