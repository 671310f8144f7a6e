/** Finds the service whose lists a task follows, and the tasks that follow a service. The functions are pure. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { PRE_START_OF_LABEL } from "../../../../model/hooks/pre-start.js";
import { ONE_OFF_LABEL, toolboxTargetId } from "../../../../model/labels/task-label.js";
import { allowLabelOf, type LabelValues, taskClients } from "../../../../model/network/allow-list-labels.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL, PRIVATE_PORTS_LABEL } from "../../../../model/network/allow-lists.js";
import { privatePorts } from "../../../../model/network/private-ports.js";
import { portKey } from "../../../../model/ports/publish-label.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import { enforcedService, privateKeysOf } from "../../../private-ports.js";
import { ownerOf, stepJobOf } from "../../tasks/pre-start/step-job.js";

/** Returns the lists that a task is to have now; undefined when its service is gone, or it has none. */
export function wantedLists(task: Task, read: StoreReader): LabelValues | undefined {
  const own = read.get("service", task.serviceId);
  const sourceId = own ? ownerOf(own) : borrowedFrom(task);
  const source = sourceId === undefined ? own : read.get("service", sourceId);
  if (!source) return undefined;
  return {
    // Steps and one-off tasks publish nothing.
    [ALLOW_FROM_LABEL]:
      source === own ? taskClients(task, enforcedService(read, own).spec, own.previousSpec) : undefined,
    [PRIVATE_PORTS_LABEL]:
      privatePorts(own?.spec, privateKeysOf(read, task.serviceId)).map(portKey).join() || undefined,
    [ALLOW_TO_LABEL]: source.spec?.annotations?.labels[ALLOW_TO_LABEL],
  };
}

/** Lists the tasks of a service, those of its pre-start steps, and its one-off tasks. */
export function followers(service: Service, read: StoreReader): readonly Task[] {
  const job = stepJobOf(read, service);
  return [
    ...read.find("task", "service", service.id),
    ...(job ? read.find("task", "service", job.id) : []),
    ...read.find("task", "service", "").filter((task) => borrowedFrom(task) === service.id),
  ];
}

/** Returns the service whose tasks may need other lists after an event. */
export function changedService(event: StoreEvent, read: StoreReader): Service | undefined {
  if (event.kind !== "service" || event.action === "remove") return undefined;
  const { object, previous } = event;
  if (privateKeysOf(read, object.id).length > 0) return object;
  const hasList = [object.spec, previous?.spec].some((spec) => allowLabelOf(spec?.annotations));
  return hasList && object.spec !== previous?.spec ? object : undefined;
}

/** A toolbox needs no list, as it is in the sandbox of its target. */
function borrowedFrom(task: Task): string | undefined {
  if (task.serviceId !== "") return task.serviceAnnotations?.labels[PRE_START_OF_LABEL];
  return toolboxTargetId(task) === undefined ? task.annotations?.labels[ONE_OFF_LABEL] : undefined;
}
