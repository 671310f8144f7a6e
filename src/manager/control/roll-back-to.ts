/**
 * Returns a service to one of its revisions. A client cannot do this with an update: it does not see the digests that the revision ran, and an update
 * would run the pre-start steps again and follow the update's settings instead of the rollback's.
 */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState, type Version } from "../../api/generated/docker/swarmkit/v1/types.js";
import { asWritten } from "../../model/service-images.js";
import { heldNode, withHold } from "../../model/volume-hold.js";
import { readWorkload } from "../../model/workload.js";
import { failedPrecondition, notFound } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { checkServiceUnderDocker } from "../docker-support.js";
import { checkRoutes } from "../ingress/route-checks.js";
import { queueClaims, replacesForRoutes } from "../ingress/route-claims.js";
import { checkReadOnlySocket } from "../manager-support.js";
import { DirtyCheck } from "../orchestrator/dirty.js";
import { nextJobStatus } from "../orchestrator/new-task.js";
import { pendingRun, saveRun } from "../pre-start/pending-runs.js";
import { checkSteps } from "../pre-start/step-checks.js";
import { withCredentialsOf } from "../registry-credentials.js";
import { checkScheduleSupport } from "../schedules/schedule-checks.js";
import { holdForSchedule, takeoverFacts, versionAcrossRuns } from "../schedules/takeover.js";
import { atVersion, type ControlContext } from "./context.js";
import { returnedTo } from "./service-revision.js";
import { checkReferences } from "./services.js";
import { checkAlgorithm } from "./validation/load-balancing.js";
import { checkPublishAddresses } from "./validation/publish-addresses.js";

export interface KeptRevision {
  readonly number: number;
  /** The specification as it was stored, with its digests. */
  readonly spec: ServiceSpec;
  /** The version that the service gave it, which tells whether its pre-start steps have passed. */
  readonly specVersion?: Version | undefined;
}

/** @throws StatusError, FAILED_PRECONDITION when the revision needs an object that is gone */
export async function rollBackToSpec(
  context: ControlContext,
  { serviceId, serviceVersion }: { readonly serviceId: string; readonly serviceVersion: Version | undefined },
  revision: KeptRevision,
): Promise<void> {
  const { store, nodeId } = context;
  await context.checkVolumes?.(serviceId, asWritten(revision.spec));
  await store.update((tx) => {
    const service = tx.get("service", serviceId);
    if (!service) throw notFound(`service ${serviceId} not found`);
    checkObjectsExist(tx, revision);
    const spec = checkReferences(serviceId, restoredSpec(tx, service, revision.spec), tx);
    checkServiceUnderDocker(tx, serviceId, spec);
    for (const check of [checkSteps, checkScheduleSupport, checkReadOnlySocket, checkAlgorithm])
      check(tx, serviceId, spec, nodeId);
    checkPublishAddresses(tx, serviceId, spec, nodeId);
    const nowMs = store.clock.now();
    checkRoutes(tx, { spec, stored: service }, nowMs, nodeId);
    queueClaims(tx, { id: serviceId, spec }, service);
    const jobStatus = nextJobStatus({ spec }, service, nowMs);
    const revised = atVersion(
      { ...returnedTo(service, spec, revision.number, nowMs), jobStatus },
      versionAcrossRuns(tx, service, serviceVersion),
    );
    // As every rollback, this one skips the steps, unless the revision never passed them.
    const { specVersion } = revision;
    const run = specVersion && pendingRun(tx, { ...service, spec, specVersion });
    if (run) saveRun(tx, revised, { version: revised.specVersion!.index, passed: run.passed });
    tx.update("service", holdForSchedule(tx, revised, service, takeoverFacts(context)));
  }, context.cause);
}

/** Returns a revision's specification with what does not roll back: the newest credentials, a migration's hold, and forced updates. */
function restoredSpec(read: StoreReader, service: Service, kept: ServiceSpec): ServiceSpec {
  const spec = withHold([service.previousSpec, service.spec].reduce(withCredentialsOf, kept), heldNode(service.spec));
  const forced = { ...spec, task: spec.task && { ...spec.task, forceUpdate: service.spec?.task?.forceUpdate ?? 0 } };
  // The counter means nothing by itself, so it gets the value that restarts the fewest tasks.
  return keptTasks(read, service, spec) > keptTasks(read, service, forced) ? spec : forced;
}

function keptTasks(read: StoreReader, service: Service, spec: ServiceSpec): number {
  const changed = { ...service, spec, specVersion: undefined };
  const check = new DirtyCheck(changed, replacesForRoutes(read, changed));
  return read
    .find("task", "service", service.id)
    .filter((task) => task.desiredState <= TaskState.RUNNING && !check.isDirty(task, undefined)).length;
}

/** An object that was created again under its name is another one, whose content nobody has compared. */
function checkObjectsExist(read: StoreReader, { number, spec }: KeptRevision): void {
  const { secrets, configs } = readWorkload(spec.task).settings;
  const networks = [...(spec.task?.networks ?? []), ...spec.networks];
  const gone = [
    ...secrets.filter(({ secretId }) => !read.get("secret", secretId)).map((one) => `secret ${one.secretName}`),
    ...configs.filter(({ configId }) => !read.get("config", configId)).map((one) => `config ${one.configName}`),
    ...networks.filter(({ target }) => !read.get("network", target)).map(({ target }) => `network ${target}`),
  ];
  if (gone.length === 0) return;
  throw failedPrecondition(
    `cannot roll back service ${spec.annotations?.name} to revision ${number}: its ${[...new Set(gone)].join(", ")} ${gone.length > 1 ? "were" : "was"} removed since; choose another revision, or update the service`,
  );
}
