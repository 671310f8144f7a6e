/** Sends each task with the digest of its service, and starts no task of a service that is held. */
import { createHash } from "node:crypto";
import type { Resource, Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { type ServiceSpec, TaskSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { SENT_WHILE_HELD_LABEL, SERVICE_DIGEST_LABEL } from "../../../../model/service-digest.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import { changesRecovery, isHeld, RECOVERIES } from "../../../recovery-holds.js";
import type { TaskAmendment } from "../../../task-rules/task-amendment.js";
import { stateOf } from "../../../task-rules/task-life.js";
import { routeSecrets } from "../../ingress/route-secrets.js";

const HASH_LENGTH = 12;
const digests = new WeakMap<ServiceSpec, string>();

export const RECOVERY_AMENDMENT: TaskAmendment = {
  selectors: [{ kind: "service" }, { kind: "secret" }, RECOVERIES.selector],
  amend,
  concerned,
};

/**
 * Returns a hash of the service's tasks, a dot, and a hash of its labels, ports and the secrets of its routes. Restarts
 * and the number of replicas do not count, unless that is 0, so that scaling sends no task again. Releases must agree
 * on it.
 */
export function digestOf({ spec }: Service, read: StoreReader): string {
  if (!spec) return "";
  const own = getOrAdd(digests, spec, () => {
    const tasks = TaskSpec.encode({ ...(spec.task ?? TaskSpec.create()), forceUpdate: 0 }).finish();
    const labels = Object.entries(spec.annotations?.labels ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
    const ports = spec.endpoint?.ports.map((one) => [one.protocol, one.targetPort, one.publishedPort, one.publishMode]);
    const isOff = spec.mode?.$case === "replicated" && spec.mode.value.replicas === 0;
    return `${hash(tasks)}.${hash(JSON.stringify([labels, ports ?? [], isOff]))}`;
  });
  // A deployment stores a changed password under a new name, and leaves the service as it is.
  const secrets = routeSecrets(read, spec);
  const { tasks, settings } = readDigest(own);
  return secrets.length === 0 ? own : `${tasks}.${hash([settings, ...secrets].join())}`;
}

export function readDigest(digest: string): { readonly tasks: string; readonly settings: string } {
  const [tasks = "", settings = ""] = digest.split(".", 2).map((part) => part.slice(0, HASH_LENGTH));
  return { tasks, settings };
}

function hash(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("base64url").slice(0, HASH_LENGTH);
}

function amend(task: Task, read: StoreReader, last: Task | undefined): Task {
  const { serviceAnnotations } = task;
  const service = read.get("service", task.serviceId);
  // The task of a removed service keeps its digest while it stops.
  const digest = service ? digestOf(service, read) : last?.serviceAnnotations?.labels[SERVICE_DIGEST_LABEL];
  if (!serviceAnnotations || digest === undefined) return task;
  const held = isHeld(read, task.serviceId);
  const mark = held && { [SENT_WHILE_HELD_LABEL]: "true" };
  const labels = { ...serviceAnnotations.labels, [SERVICE_DIGEST_LABEL]: digest, ...mark };
  const waits = held && task.desiredState === TaskState.RUNNING && stateOf(task) < TaskState.STARTING;
  return {
    ...task,
    serviceAnnotations: { ...serviceAnnotations, labels },
    desiredState: waits ? TaskState.READY : task.desiredState,
  };
}

function concerned(event: StoreEvent, read: StoreReader): readonly Task[] {
  if (changesRecovery(event)) return toggledIds(event).flatMap((id) => read.find("task", "service", id));
  if (event.kind === "secret") {
    const users = read.all("service").filter(({ spec }) => routeSecrets(read, spec).length > 0);
    return users.flatMap(({ id }) => read.find("task", "service", id));
  }
  if (event.kind !== "service" || event.action !== "update" || !event.previous) return [];
  return digestOf(event.object, read) === digestOf(event.previous, read)
    ? []
    : read.find("task", "service", event.object.id);
}

/** Lists the services whose holds begin or end with a change of the record. */
function toggledIds({ action, object, previous }: StoreEvent): readonly string[] {
  const [before, after] = [previous, action === "remove" ? undefined : object].map(
    (record) => new Set(record && RECOVERIES.of(record as Resource).services.map(({ id }) => id)),
  );
  return [...before!, ...after!].filter((id) => before!.has(id) !== after!.has(id));
}
