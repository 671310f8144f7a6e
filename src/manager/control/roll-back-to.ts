/**
 * Returns a service to one of its revisions. A client cannot do this with an update: it does not see the digests that the revision ran, and an update
 * would run the pre-start steps again and follow the update's settings instead of the rollback's.
 */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState, type Version } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RollBackRequest } from "../../api/generated/tswarm/v1/history.js";
import { heldNode, withHold } from "../../model/volumes/migration-hold.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { DirtyCheck } from "../orchestrator/dirty.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { withCredentialsOf } from "../task-rules/registry-credentials.js";
import { missingObjects } from "../task-rules/task-references.js";
import { writeService } from "./admission.js";
import type { ControlContext } from "./context.js";
import { findService } from "./context.js";
import { asRollback, type ServiceWrite } from "./hooks.js";
import { returnedTo } from "./service-revision.js";

export interface KeptRevision {
  readonly number: number;
  /** The specification as it was stored, with its digests. */
  readonly spec: ServiceSpec;
  /** The version that the service gave it, which tells whether its pre-start steps have passed. */
  readonly specVersion?: Version | undefined;
  /** Whether the number is that of a release, to which the other services of the stack return too. */
  readonly isRelease?: boolean;
  readonly privateKeys?: readonly string[];
}

/** @throws StatusError, FAILED_PRECONDITION when the revision needs an object that is gone */
export async function rollBackToSpec(
  context: ControlContext,
  { serviceId, serviceVersion, allowsEmptyVolumes, choices }: Omit<RollBackRequest, "revision">,
  revision: KeptRevision,
): Promise<void> {
  const write = context.store.view((read): ServiceWrite => {
    const stored = findService(read, serviceId);
    checkObjectsExist(read, revision);
    const spec = restoredSpec(read, stored, revision.spec, context.features);
    return {
      context,
      path: "rollback-to",
      serviceId,
      serviceVersion,
      revisionVersion: revision.specVersion,
      takesOverRoutes: revision.isRelease === true,
      ...asRollback(allowsEmptyVolumes),
      choices,
      privateKeys: revision.privateKeys,
      spec,
      stored,
    };
  });
  await writeService(write, ({ stored, spec }, nowMs) =>
    returnedTo(stored!, spec, revision.number, nowMs, revision.isRelease),
  );
}

/** Returns a revision's specification with what does not roll back: the newest credentials, a migration's hold, and forced updates. */
function restoredSpec(read: StoreReader, service: Service, kept: ServiceSpec, features: TaskHooks): ServiceSpec {
  const spec = withHold([service.previousSpec, service.spec].reduce(withCredentialsOf, kept), heldNode(service.spec));
  const forced = { ...spec, task: spec.task && { ...spec.task, forceUpdate: service.spec?.task?.forceUpdate ?? 0 } };
  // The counter means nothing by itself, so it gets the value that restarts the fewest tasks.
  return keptTasks(read, service, spec, features) > keptTasks(read, service, forced, features) ? spec : forced;
}

function keptTasks(read: StoreReader, service: Service, spec: ServiceSpec, features: TaskHooks): number {
  const changed = { ...service, spec, specVersion: undefined };
  const check = new DirtyCheck(changed, features.replacesForRoutes(read, changed));
  return read
    .find("task", "service", service.id)
    .filter((task) => task.desiredState <= TaskState.RUNNING && !check.isDirty(task, undefined)).length;
}

function checkObjectsExist(read: StoreReader, { number, spec }: KeptRevision): void {
  const gone = missingObjects(read, spec);
  if (gone.length === 0) return;
  throw failedPrecondition(
    `cannot roll back service ${spec.annotations?.name} to revision ${number}; ` +
      `that revision needs ${[...new Set(gone)].join(", ")}, which ${gone.length > 1 ? "were" : "was"} removed; ` +
      "choose another revision, or update the service",
  );
}
