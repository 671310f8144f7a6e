/** Sends each task with the digest of its service, and starts no task of a service that is held. */
import { createHash } from "node:crypto";
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { SERVICE_DIGEST_LABEL } from "../../../../model/service-digest.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import { changesRecovery, isHeld, RECOVERIES } from "../../../recovery-holds.js";
import type { TaskAmendment } from "../../../task-rules/task-amendment.js";
import { stateOf } from "../../../task-rules/task-life.js";

const digests = new WeakMap<Service, string>();

export const RECOVERY_AMENDMENT: TaskAmendment = {
  selectors: [{ kind: "service" }, RECOVERIES.selector],
  amend,
  concerned,
};

/**
 * Returns the version of the service's tasks, a dot, and a hash of its labels and ports. It leaves out the number of
 * replicas, so that scaling sends no task again. Releases must agree on it.
 */
export function digestOf(service: Service): string {
  return getOrAdd(digests, service, () => {
    const { spec, specVersion } = service;
    const labels = Object.entries(spec?.annotations?.labels ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
    const ports = spec?.endpoint?.ports.map((one) => [
      one.protocol,
      one.targetPort,
      one.publishedPort,
      one.publishMode,
    ]);
    const text = JSON.stringify([labels, ports ?? []]);
    return `${specVersion?.index ?? 0}.${createHash("sha256").update(text).digest("base64url").slice(0, 12)}`;
  });
}

export function readDigest(digest: string): { readonly version: number; readonly hash: string } {
  const [version = "", hash = ""] = digest.split(".");
  return { version: Number(version), hash: hash.slice(0, 12) };
}

function amend(task: Task, read: StoreReader, last: Task | undefined): Task {
  const { serviceAnnotations } = task;
  const service = read.get("service", task.serviceId);
  // The task of a removed service keeps its digest while it stops.
  const digest = service ? digestOf(service) : last?.serviceAnnotations?.labels[SERVICE_DIGEST_LABEL];
  if (!serviceAnnotations || digest === undefined) return task;
  const labels = { ...serviceAnnotations.labels, [SERVICE_DIGEST_LABEL]: digest };
  const waits =
    task.desiredState === TaskState.RUNNING && stateOf(task) < TaskState.STARTING && isHeld(read, task.serviceId);
  return {
    ...task,
    serviceAnnotations: { ...serviceAnnotations, labels },
    desiredState: waits ? TaskState.READY : task.desiredState,
  };
}

function concerned(event: StoreEvent, read: StoreReader): readonly Task[] {
  if (changesRecovery(event)) return read.all("task").filter((task) => stateOf(task) < TaskState.STARTING);
  if (event.kind !== "service" || event.action !== "update" || !event.previous) return [];
  return digestOf(event.object) === digestOf(event.previous) ? [] : read.find("task", "service", event.object.id);
}
