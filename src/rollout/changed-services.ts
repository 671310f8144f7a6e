/** Keeps a rollout from overwriting what other clients have changed since its plan was made. The module is pure. */

import { isDeepStrictEqual } from "node:util";
import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type { DeploymentPlan, PlannedService } from "../api/generated/tswarm/v1/deployments.js";
import { forced } from "../model/service-spec.js";
import { isStopped } from "../model/stacks/handover-stop.js";
import { safeRollback } from "../model/updates/safe-rollback.js";
import { ClientError } from "../operations/failure.js";
import { serviceName } from "../operations/objects.js";
import { changesBetween, type FieldChange, mergedSpec } from "./plan/service-change.js";
import { BY_ID } from "./plan/service-fields.js";
import { checkSpec, isRolledBack } from "./progress/concurrent-changes.js";

/** Lists the fields that differ. Equal specifications skip the comparison, which is slow for a large stack. */
export function specDifferences(one: ServiceSpec, other: ServiceSpec): readonly FieldChange[] {
  return isDeepStrictEqual(one, other) ? [] : changesBetween(one, other, BY_ID);
}

/** Returns the specification to write. @throws ClientError when it would overwrite what another client has changed */
export function specToWrite(planned: PlannedService, spec: ServiceSpec, present: Service | undefined): ServiceSpec {
  const { name, before, hasReplicas } = planned;
  if (!before) return spec;
  if (present?.id !== before.id) throw removedError(name);
  if (isDeepStrictEqual(before.spec, present.spec)) return spec;
  checkUnchanged(before, present, spec);
  const merged = mergedSpec(present.spec!, spec, BY_ID, !hasReplicas);
  return spec.task!.forceUpdate > before.spec!.task!.forceUpdate ? forced(merged) : merged;
}

/**
 * Checks that a service can be written, stopped or removed without undoing another client's work.
 * @param spec what the service is to become, if it is written
 * @throws ClientError
 */
export function checkUnchanged(before: Service, present: Service, spec?: ServiceSpec): void {
  checkNotWider(before, present, spec);
  // An automatic rollback of the update that this deployment repairs is not another client's change.
  if (isRolledBack(present) || (!spec && isStopped(present.spec))) return;
  checkSpec(serviceName(present), before.spec!, present.spec!, BY_ID);
}

export function removedError(name: string): ClientError {
  return new ClientError(
    `another command has removed the service ${name} in the meantime; deploy again if you still need ${name}`,
  );
}

/**
 * Refuses to drop a protection that was added after the plan was shown, since nobody was warned of that.
 * @param spec what the service is to become; undefined when it is to be stopped or removed
 * @throws ClientError
 */
function checkNotWider(before: Service, present: Service, spec?: ServiceSpec): void {
  const isWider = (other: ServiceSpec): boolean => Object.values(safeRollback(present.spec, other).notes).some(Boolean);
  if (!isWider(before.spec!) || (spec && !isWider(spec))) return;
  const { kept, lost, obstacle } = safeRollback(present.spec, before.spec!).notes;
  const named = [kept, lost].filter(Boolean).join(", ");
  const detail = obstacle?.kind === "would-open" ? ` (for ${obstacle.text})` : named && ` (${named})`;
  const name = serviceName(present);
  const [outcome, place] = spec ? ["updated", name] : ["stopped or removed", `the service that replaces ${name}`];
  throw new ClientError(
    `service ${name} was not ${outcome}, because that would have dropped an access restriction${detail}; someone added the restriction after this deployment was planned; add the restriction to ${place} in your Compose files, and deploy again`,
  );
}

/**
 * Tells whether other clients have changed the stack, so that the plan must be made again. Scaling does not count, or
 * an autoscaler could prevent every deployment.
 * @param services those of the stack, as clients see them
 * @throws ClientError when the plan would drop a restriction of access that was added since
 */
export function isOutdated(plan: DeploymentPlan, services: readonly Service[]): boolean {
  const unplanned = new Map(services.map((service) => [serviceName(service), service]));
  const planned = [
    ...plan.services.map(({ name, before, spec }) => ({ name, before, spec: spec ?? before?.spec })),
    ...plan.removals.map((before) => ({ name: serviceName(before), before, spec: undefined })),
  ];
  const changed = planned.filter(({ name, before, spec }) => {
    const present = unplanned.get(name);
    unplanned.delete(name);
    if (!before || !present || before.id !== present.id) return before !== present;
    if (before.meta?.version?.index === present.meta?.version?.index) return false;
    checkNotWider(before, present, spec);
    return specDifferences(before.spec!, present.spec!).some(({ field }) => field !== "replicas");
  });
  const isUnknown = (name: string): boolean => !plan.skipped.includes(name);
  return changed.length > 0 || (plan.prunes && [...unplanned.keys()].some(isUnknown));
}

/** Whether a service has the planned specification already, because a former leader wrote it without a record. */
export function hasPlannedSpec(
  { before, spec, hasReplicas }: PlannedService,
  present: Service,
  isRollback: boolean,
): boolean {
  // During an update, a change of the labels or the replicas keeps the version.
  const isSameVersion = before && before.specVersion?.index === present.specVersion?.index;
  if (!spec || (isSameVersion && specDifferences(before.spec!, present.spec!).length === 0)) return false;
  // A service that a rollback creates has digests where the plan has tags.
  if (isRollback && !before) return true;
  return specDifferences(present.spec!, mergedSpec(present.spec!, spec, BY_ID, !hasReplicas)).length === 0;
}

/** Whether a write forces a service only to restart it: that was asked for, or the rollout retries tasks that have ended. */
export function isRestart(planned: PlannedService, spec: ServiceSpec, present: Service): boolean {
  const forceOf = (one: ServiceSpec | undefined): number => one?.task?.forceUpdate ?? 0;
  if (forceOf(spec) <= forceOf(present.spec)) return false;
  return planned.isRestart === true || forceOf(planned.spec) <= forceOf(planned.before?.spec);
}
