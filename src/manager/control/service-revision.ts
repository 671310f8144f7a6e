/** What becomes of a service's versions and of its update status when a client changes it. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateStatus_UpdateState as UpdateState,
  type UpdateStatus,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampOf } from "../../api/time.js";
import { RELEASE_ROLLBACK } from "../../model/releases.js";

export function updated(service: Service, spec: ServiceSpec): Service {
  return {
    ...service,
    spec,
    specVersion: service.meta?.version,
    previousSpec: service.spec,
    previousSpecVersion: service.specVersion,
    updateStatus: undefined,
  };
}

/** @param spec the previous specification */
export function rolledBack(service: Service, spec: ServiceSpec, nowMs: number): Service {
  return {
    ...updated(service, spec),
    specVersion: service.previousSpecVersion,
    updateStatus: rollbackStatus("manually requested rollback", nowMs),
  };
}

/** Rolls back to a revision of the history. It gets a new version, because what does not roll back makes it another specification. */
export function returnedTo(
  service: Service,
  spec: ServiceSpec,
  revision: number,
  nowMs: number,
  isRelease = false,
): Service {
  const message = `${isRelease ? RELEASE_ROLLBACK : "manually requested rollback to revision"} ${revision}`;
  return { ...updated(service, spec), updateStatus: rollbackStatus(message, nowMs) };
}

/**
 * Gives a service new registry credentials, and keeps its previous specification. A creation, update or rollback that may have failed for lack of them
 * is tried again under a new version. Otherwise the version stays, so that no update begins, whose failure could roll back a revision that has long run.
 */
export function refreshed(service: Service, spec: ServiceSpec, nowMs: number): Service {
  const state = service.updateStatus?.state;
  const retried = { ...service, spec, specVersion: service.meta?.version };
  if (state === UpdateState.ROLLBACK_PAUSED) {
    return { ...retried, updateStatus: rollbackStatus("rollback resumed with new registry credentials", nowMs) };
  }
  const isFirst = service.previousSpec === undefined && state !== UpdateState.ROLLBACK_STARTED;
  return state === UpdateState.PAUSED || isFirst ? { ...retried, updateStatus: undefined } : { ...service, spec };
}

function rollbackStatus(message: string, nowMs: number): UpdateStatus {
  return { state: UpdateState.ROLLBACK_STARTED, startedAt: timestampOf(nowMs), completedAt: undefined, message };
}
