/**
 * The rules of every return to an earlier version of a service: the undo of a failed deployment, by the leader
 * or by tsctl, the rollback to a release, and that of one service. The module is pure.
 */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { runsToCompletion, wouldRunAgain } from "../stacks/runs-once.js";
import { isSameEndpoint, isSameTask } from "../task-meaning.js";
import { lastConverged, previousVersion, type ServiceVersion } from "./last-converged.js";

/**
 * Chooses the version to return to, which must have converged. A client that planned between a write and the start of
 * its update has taken that version for good. If it never converged, the leader has kept the one before it.
 * @param seen what the client saw before its deployment, which is returned itself unless it never converged
 */
export function versionToRestore(seen: ServiceVersion, present: Service): ServiceVersion {
  const numberOf = ({ specVersion }: ServiceVersion): number => specVersion?.index ?? 0;
  const kept = numberOf(present) > numberOf(seen) ? previousVersion(present) : lastConverged(present);
  return kept.spec && numberOf(kept) < numberOf(seen) ? kept : seen;
}

/**
 * Whether a return to a version would run an old schema migration on the present data, which it must not.
 * @param present undefined for a service that was removed
 * @param isAwaited whether others wait for it to complete
 */
export function rerunsSchemaMigration(
  target: ServiceVersion,
  present: Service | undefined,
  tasks: readonly Task[],
  isAwaited: boolean,
): boolean {
  if (runsToCompletion(target.spec!, isAwaited)) return true;
  return !(present && keepsTasks(present.spec!, target.spec!)) && wouldRunAgain(target, tasks);
}

/** Whether a service needs no new task for another specification. */
function keepsTasks(present: ServiceSpec, target: ServiceSpec): boolean {
  const replicasOf = ({ mode }: ServiceSpec): number => (mode?.$case === "replicated" ? mode.value.replicas : 0);
  return (
    isSameTask(present.task, target.task) &&
    isSameEndpoint(present.endpoint, target.endpoint) &&
    replicasOf(target) <= replicasOf(present)
  );
}
