/**
 * Decides whether to advise a rollback. It may run old code on data after a schema migration, so it is advised only for
 * a revision that has never run well. This module is pure.
 */
import {
  NodeStatus_State as NodeState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { BackendStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { timestampMs } from "../../api/time.js";
import { clusterDigest, clusterImagesOfTask } from "../../model/images/cluster-images.js";
import { storedResults } from "../../model/ingress/check-results.js";
import { isSameTask } from "../../model/task-meaning.js";
import { isPaused, previousVersion } from "../../model/updates/last-converged.js";
import { hasRunWell } from "../../model/updates/ran-well.js";
import { hasOtherPreviousTask, hasRecentUpdate } from "../../model/updates/recent-update.js";
import { rerunsSchemaMigration } from "../../model/updates/rollback-target.js";
import { createdMs, serviceName } from "../../operations/objects.js";
import { type ServiceCase, type ServiceProblem, wantedTasksOf } from "../facts.js";
import type { TaskResult } from "../ingress/check-answers.js";
import { verbOf } from "../next-step.js";
import type { NextStep, ProblemKind } from "../problem.js";

/** For this long after an update the proxies' counts may still be of the old tasks, or of the moment in which none ran. */
const COUNTS_LAG_MS = 15_000;

const HOLD_UP: readonly ProblemKind[] = ["update-stalled", "tasks-unplaced", "tasks-unallocated", "tasks-stuck"];

/** Offers the rollback of an update that is paused or stuck, where the problem's command would repair the new version. */
export function withRollBack(serviceCase: ServiceCase, one: ServiceProblem): ServiceProblem {
  const { service } = serviceCase;
  const { problem, blames } = one;
  const isOpen = isPaused(service) || service.updateStatus?.state === UpdateState.UPDATING;
  // A route check has a rule of its own, and the earlier version would suffer from a node or a network just as much.
  const isOffered = isOpen && HOLD_UP.includes(problem.kind) && !problem.failedCheck && !blames;
  if (!isOffered || verbOf(problem.command) === "rollback") return one;
  return { ...one, problem: { ...problem, rollBack: rollBackCommand(serviceCase) } };
}

/** Returns the command that undoes an update of which no task has ever run well; otherwise undefined. */
export function rollBackCommand(serviceCase: ServiceCase): NextStep | undefined {
  const { snapshot, service, nowMs } = serviceCase;
  const hasBeenWell = snapshot.tasksByService
    .get(service.id)
    ?.some((task) => task.specVersion?.index === service.specVersion?.index && hasRunWell(task, nowMs));
  return hasBeenWell ? undefined : undoCommand(serviceCase);
}

/** Returns the command that undoes an update whose tasks run, and have never answered requests well; otherwise undefined. */
export function rollBackForErrors(
  serviceCase: ServiceCase,
  { lastWell, lastTenSeconds, failures }: BackendStatus,
): NextStep | undefined {
  const { snapshot, service, nowMs } = serviceCase;
  const completedMs = timestampMs(service.updateStatus?.completedAt);
  const countedMs = completedMs + COUNTS_LAG_MS;
  const isFailing = failures?.isOutage || lastTenSeconds?.serverErrors;
  if (!lastWell || timestampMs(lastWell) > countedMs || nowMs < countedMs || !isFailing) return undefined;
  // While a task is replaced, as after a reboot, the errors may be the proxy's own.
  const wanted = wantedTasksOf(snapshot, service.id);
  const areUpdates = wanted.every(
    (task) => createdMs(task) <= completedMs && snapshot.nodes.get(task.nodeId)?.status?.state === NodeState.READY,
  );
  return areUpdates ? undoCommand(serviceCase) : undefined;
}

/** Returns the command that undoes an update that is paused, or of which no task has ever passed this check. */
export function rollBackForCheck(serviceCase: ServiceCase, { task, result }: TaskResult): NextStep | undefined {
  const { snapshot, service } = serviceCase;
  const ofRevision = (snapshot.tasksByService.get(service.id) ?? []).filter(
    ({ specVersion }) => specVersion?.index === task.specVersion?.index,
  );
  const hasPassed = ofRevision.flatMap(storedResults).some((one) => one.route === result.route && one.hasPassed);
  return (hasPassed && !isPaused(service)) || !isSameTask(task.spec, service.spec?.task)
    ? undefined
    : undoCommand(serviceCase);
}

/** @returns undefined when the tasks had no recent update, the earlier image is lost, or a migration would run again */
function undoCommand({ snapshot, service, nowMs }: ServiceCase): NextStep | undefined {
  const { previousSpec, updateStatus } = service;
  if (!previousSpec || !updateStatus || updateStatus.state >= UpdateState.ROLLBACK_STARTED) return undefined;
  if (!hasRecentUpdate(service, nowMs)) return undefined;
  const tasks = snapshot.tasksByService.get(service.id) ?? [];
  if (rerunsSchemaMigration(previousVersion(service), service, tasks, false)) return undefined;
  const digests = clusterImagesOfTask(previousSpec.task).map(clusterDigest);
  if (snapshot.images?.some(({ digest, isLost }) => isLost && digests.includes(digest))) return undefined;
  return hasOtherPreviousTask(service) ? { verb: "rollback", service: serviceName(service) } : undefined;
}
