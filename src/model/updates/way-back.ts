/**
 * The rules of every return to an earlier version of a stack's service: the undo of a failed deployment, by the leader
 * or by an older tsctl, and the rollback to a release. The module is pure.
 */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isMigration, wouldRunAgain } from "../stacks/runs-once.js";
import { isSameTask } from "../task-meaning.js";
import { lastConverged, previousVersion, type ServiceVersion } from "./last-converged.js";

/**
 * Chooses the version to return to. A client may have planned between a write and the start of its update, and taken
 * that version for good. The leader knew better when it was replaced, and has kept an earlier one.
 * @param seen what the client saw before its deployment, which is returned itself unless it never converged
 */
export function versionToRestore(seen: ServiceVersion, present: Service): ServiceVersion {
  const numberOf = ({ specVersion }: ServiceVersion): number => specVersion?.index ?? 0;
  const kept = numberOf(present) > numberOf(seen) ? previousVersion(present) : lastConverged(present);
  return kept.spec && numberOf(kept) < numberOf(seen) ? kept : seen;
}

/**
 * Whether a return to a version would run an old migration against the present data, so that the service has to stay.
 * @param present undefined for a service that was removed
 * @param isAwaited whether others wait for it to complete
 */
export function rerunsMigration(
  target: ServiceVersion,
  present: Service | undefined,
  tasks: readonly Task[],
  isAwaited: boolean,
): boolean {
  if (isMigration(target.spec!, isAwaited)) return true;
  return !(present && isSameTask(present.spec?.task, target.spec!.task)) && wouldRunAgain(target, tasks);
}
