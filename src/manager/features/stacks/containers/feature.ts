/** An unchanged replica of `tsctl up` starts again in its own container: see docs/design/runtimes.md. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { CONTAINER_LABEL } from "../../../../model/labels/task-label.js";
import { isJob } from "../../../../model/service-spec.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import { type StoreReader, taskSlotKey } from "../../../../store/tables.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import type { Feature } from "../../../feature.js";
import { specOf } from "../../../orchestrator/new-task.js";
import type { OwnContainers } from "../../../orchestrator/task-hooks.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../../resource-records.js";
import { containerIdOf, isProjectReplica } from "../../../task-rules/own-container.js";
import { afterForce, continuedTask, formerNodeOf, haveSameContainer, type Restarts } from "./plan.js";

/** A service has this record from the first time that one of its replicas is to keep its container. */
interface KeptContainers {
  readonly serviceId: string;
  readonly restarts?: Restarts | undefined;
}

const KEPT = new Records(
  "tswarm.kept-containers",
  "tswarm.v1.KeptContainers",
  jsonCodec<KeptContainers>(),
  ({ serviceId }) => serviceId,
);

const containers: OwnContainers = {
  formerNode(read, task) {
    const kept = keptFor(read, task.serviceId);
    return kept && formerNodeOf(task, slotOf(read, task), kept.restarts);
  },
  claim(tx, task, nodeId) {
    const kept = isProjectReplica(task) ? keptFor(tx, task.serviceId) : undefined;
    const holder = kept && continuedTask(task, slotOf(tx, task), kept.restarts);
    if (!kept || holder?.nodeId !== nodeId) return undefined;
    save(tx, kept);
    return { [CONTAINER_LABEL]: containerIdOf(holder) };
  },
  awaitsRestart(read, task) {
    const restarts = isProjectReplica(task) ? KEPT.get(read, task.serviceId)?.restarts : undefined;
    const service = restarts && read.get("service", task.serviceId);
    if (!service || specOf(service).forceUpdate === task.spec?.forceUpdate) return false;
    return haveSameContainer(task, { ...task, spec: specOf(service) }, restarts);
  },
};

export const KEPT_CONTAINERS: Feature = {
  tasks: { containers },
  admission: [{ paths: ["update", "rollback-to"], apply: noteForce }],
  removeService: (tx, { id }) => KEPT.remove(tx, id),
};

function noteForce(service: Service, { stored, isRestart = false }: ServiceWrite, tx: RecordWriter): Service {
  const [before, after] = [stored?.spec?.task?.forceUpdate ?? 0, service.spec?.task?.forceUpdate ?? 0];
  if (after <= before || !hasComposeMeaning(service.spec?.annotations?.labels) || isJob(service.spec)) return service;
  const kept = keptFor(tx, service.id);
  const restarts = kept && afterForce(kept.restarts, before, after, isRestart);
  if (restarts) save(tx, { serviceId: service.id, restarts });
  return service;
}

/** @returns undefined while the service's replicas cannot keep their containers */
function keptFor(read: StoreReader, serviceId: string): KeptContainers | undefined {
  return KEPT.get(read, serviceId) ?? (mayBeginDefault(read) ? { serviceId } : undefined);
}

function save(tx: RecordWriter, kept: KeptContainers): void {
  addExtension(tx, KEPT.kind);
  KEPT.put(tx, kept);
}

function slotOf(read: StoreReader, task: Task): readonly Task[] {
  return read.find("task", "slot", taskSlotKey(task));
}
