/**
 * What becomes of a service's versions and of its update status when a client changes it. The module is pure.
 *
 * While an update is unfinished, `previousSpec` keeps the last version that converged, so that Docker's leaders roll
 * back to it too. A write that asks for the same tasks keeps the version's number, by which the update recognizes its
 * tasks. Only a rollback lowers that number, so a previous specification with a higher one was rolled back.
 */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateStatus_UpdateState as UpdateState,
  type UpdateStatus,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { startedUpdate, type UpdateReport } from "../../model/status/update-report.js";
import { isUnfinished, lastConverged, type ServiceVersion } from "../../model/updates/last-converged.js";
import { specVersionOf } from "../orchestrator/new-task.js";
import { updatingSince } from "../orchestrator/updater.js";
import { differInCredentialsOnly } from "../task-rules/registry-credentials.js";
import { isSameVersion, isScaling } from "./write-meaning.js";

const REQUESTED: UpdateReport = { kind: "requested", request: { kind: "previous" } };
const UNDO: UpdateReport = { kind: "requested", request: { kind: "deployment" } };

/** Applies a specification that a client has written. @param hasCredentials whether the client has sent any */
export function rewritten(service: Service, spec: ServiceSpec, nowMs: number, hasCredentials: boolean): Service {
  if (isUnfinished(service) && isSameVersion(service, spec)) return continued(service, spec, nowMs);
  const isRefresh = hasCredentials && differInCredentialsOnly(spec, service.spec!);
  return isRefresh ? refreshed(service, spec, nowMs) : updated(service, spec);
}

/** Gives the service a new version. One that has not converged never becomes the target of a rollback. */
export function updated(service: Service, spec: ServiceSpec): Service {
  const previous = lastConverged(service);
  return {
    ...service,
    spec,
    specVersion: service.meta?.version,
    previousSpec: previous.spec,
    previousSpecVersion: previous.specVersion,
    updateStatus: undefined,
  };
}

/**
 * Applies a write that asks for the version of an unfinished update. Scaling leaves the update as it is, and outlasts
 * its rollback. Any other write lets a running update go on, and otherwise makes another attempt.
 */
function continued(service: Service, spec: ServiceSpec, nowMs: number): Service {
  const { previousSpec: previous, updateStatus } = service;
  if (isScaling(service.spec!, spec)) {
    const previousSpec = previous && !isStopped(previous) ? { ...previous, mode: spec.mode } : previous;
    return { ...service, spec, previousSpec };
  }
  if (updateStatus?.state === UpdateState.UPDATING) return { ...service, spec };
  return { ...service, spec, updateStatus: updatingSince(nextAttemptMs(service, nowMs)) };
}

/** @param spec the previous specification */
export function rolledBack(service: Service, spec: ServiceSpec, nowMs: number): Service {
  return wentBack(service, { spec, specVersion: service.previousSpecVersion }, rollbackStatus(REQUESTED, nowMs));
}

/** Lets a rollback go on, or makes another attempt at it. */
export function rolledBackAgain(
  service: Service,
  spec: ServiceSpec,
  nowMs: number,
  report: UpdateReport = REQUESTED,
): Service {
  if (service.updateStatus?.state === UpdateState.ROLLBACK_STARTED) return { ...service, spec };
  return { ...service, spec, updateStatus: rollbackStatus(report, nextAttemptMs(service, nowMs)) };
}

/** Returns to the version from before a deployment that has failed. The service may have done so by itself. */
export function undone(service: Service, target: ServiceVersion, nowMs: number): Service {
  if (specVersionOf(target) !== specVersionOf(service)) {
    return wentBack(service, target, rollbackStatus(UNDO, nowMs));
  }
  // Without a rollback to resume, there is no earlier version, and another attempt would repeat a failed migration.
  return service.updateStatus?.state === UpdateState.ROLLBACK_PAUSED
    ? rolledBackAgain(service, target.spec!, nowMs, UNDO)
    : { ...service, spec: target.spec };
}

/** The version gets its old number, by which its tasks are recognized and its pre-start steps count as passed. */
function wentBack(service: Service, target: ServiceVersion, updateStatus: UpdateStatus): Service {
  return { ...service, ...target, previousSpec: service.spec, previousSpecVersion: service.specVersion, updateStatus };
}

/** The attempts at one version are told apart by when they began. */
function nextAttemptMs({ updateStatus }: Service, nowMs: number): number {
  return Math.max(nowMs, timestampMs(updateStatus?.startedAt) + 1);
}

/** Rolls back to a revision of the history. It gets a new version, because what does not roll back makes it another specification. */
export function returnedTo(
  service: Service,
  spec: ServiceSpec,
  revision: number,
  nowMs: number,
  isRelease = false,
): Service {
  const request = { kind: isRelease ? "release" : "revision", number: revision } as const;
  return { ...updated(service, spec), updateStatus: rollbackStatus({ kind: "requested", request }, nowMs) };
}

/**
 * Gives a service new registry credentials, and keeps its previous specification. A creation, update or rollback that may have failed for lack of them
 * is tried again. Otherwise the version stays, so that no update begins, whose failure could roll back a revision that has long run.
 */
function refreshed(service: Service, spec: ServiceSpec, nowMs: number): Service {
  const state = service.updateStatus?.state;
  const retried = { ...service, spec, specVersion: service.meta?.version };
  if (state === UpdateState.ROLLBACK_PAUSED) {
    return rolledBackAgain(service, spec, nowMs, { kind: "rollback-resumed" });
  }
  const isFirst = service.previousSpec === undefined && state !== UpdateState.ROLLBACK_STARTED;
  return state === UpdateState.PAUSED || isFirst ? { ...retried, updateStatus: undefined } : { ...service, spec };
}

function rollbackStatus(report: UpdateReport, nowMs: number): UpdateStatus {
  return startedUpdate(UpdateState.ROLLBACK_STARTED, report, nowMs);
}
