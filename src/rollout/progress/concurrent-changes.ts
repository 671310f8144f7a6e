/**
 * Detects that another client changes the services of a stack during a deployment, as `docker stack deploy` does. The result would be
 * a mixture of both, so the deployment that notices it stops and says so.
 */

import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { stepsOf } from "../../model/hooks/pre-start.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { ClientError } from "../../operations/failure.js";
import { changesBetween, replacesTasks } from "../plan/service-change.js";
import type { ObjectNaming } from "../plan/service-fields.js";

/** Reports such a change. The deployment must not be rolled back then, because that could undo the other client's changes. */
export class ConcurrentChangeError extends ClientError {
  override readonly name = "ConcurrentChangeError";
}

/** Whether the last change of a service was a rollback, which may still be under way. */
export function isRolledBack({ updateStatus }: Service): boolean {
  return (updateStatus?.state ?? UpdateState.UNKNOWN) >= UpdateState.ROLLBACK_STARTED;
}

/** Checks a service that this deployment has made or found, while it is waited for. @throws ConcurrentChangeError */
export function checkService(name: string, left: ServiceSpec, { service }: ServiceView, naming: ObjectNaming): void {
  if (service.spec && !isRolledBack(service)) checkSpec(name, left, service.spec, naming);
}

/**
 * Checks a specification against the one that is expected. Scale and labels may differ: autoscalers and people change them.
 * @throws ConcurrentChangeError
 */
export function checkSpec(name: string, expected: ServiceSpec, present: ServiceSpec, naming: ObjectNaming): void {
  // Describing all fields is slow, and a stack may have a thousand services.
  if (isDeepStrictEqual(expected, present)) return;
  const changes = changesBetween(expected, present, naming);
  // Removing pre-start steps replaces no task, but the service would converge without its schema migration.
  if (!replacesTasks(changes) && stepsOf(present).length >= stepsOf(expected).length) return;
  const fields = changes.map(({ field }) => field).join(", ");
  throw new ConcurrentChangeError(
    `the service ${name} was changed concurrently (${fields}), possibly by another deployment; that change was kept, and this deployment has stopped without a rollback; repeat your command when no other deployment is running`,
  );
}
