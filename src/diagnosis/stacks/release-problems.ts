/** Finds the stacks whose newest release is unfinished, or has lost services. This module is pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { Deployment_State as DeploymentState, type HalfRelease } from "../../api/generated/tswarm/v1/deployments.js";
import { Release_State as State } from "../../api/generated/tswarm/v1/releases.js";
import { timestampMs } from "../../api/time.js";
import { authorText } from "../../model/history/author.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { nameList } from "../../operations/name-list.js";
import { createdMs, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { namedSubject, serviceSubject, tsctl } from "../wording.js";
import { deployCommand, deploymentsOf, rollbackCommand, servicesOfStack, targetName, wayBackNotes } from "./stacks.js";

/** A deployment that a client carries out itself counts as running for this long. */
const CLIENT_MS = 10 * 60_000;
/** For this long an unfinished release is reported if no plan says what its client meant to write. */
const GUESS_MS = 24 * 3_600_000;

const ENDS: Partial<Record<State, string>> = {
  [State.FAILED]: "has failed",
  [State.INTERRUPTED]: "was interrupted",
};

export function releaseProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return (snapshot.deployments?.stacks ?? []).flatMap(({ stack, half, wayBack }): Problem | [] => {
    if (!half || !isReported(half, nowMs)) return [];
    const { number, state, author, ahead, behind, isGuess } = half;
    const lacking = new Set(behind);
    const canGoBack = !!wayBack?.services.length;
    const cause = [
      `its deployment${author ? ` by ${authorText(author)}` : ""} ${ENDS[state] ?? "was started by a tsctl command that has not finished it"}`,
      `the release was applied to ${nameList(ahead)}, but was not completed for ${nameList(behind)}`,
      `deploy a version that works${canGoBack ? `, or return to ${targetName(wayBack)}` : ""}`,
      ...wayBackNotes(stack, wayBack),
    ];
    return {
      ...problemAbout("release-unfinished", namedSubject("stack", stack), "release"),
      severity: "warning",
      affected: isGuess
        ? []
        : servicesOfStack(snapshot, stack)
            .map(serviceSubject)
            .filter(({ name }) => lacking.has(name)),
      summary: `it ${isGuess ? "may have" : "has"} only a part of release ${number}`,
      cause: cause.join("; "),
      command: canGoBack ? rollbackCommand(stack, wayBack) : deployCommand(snapshot, stack),
      sinceMs: timestampMs(half.time),
    };
  });
}

export function missingServices(snapshot: ClusterSnapshot): readonly Problem[] {
  return (snapshot.deployments?.stacks ?? []).flatMap(({ stack, missing }): Problem | [] => {
    if (!missing) return [];
    const { release, names, dependents, isRestorable, time } = missing;
    const [noun, is, was, it] =
      names.length === 1 ? ["service", "is", "was", "it"] : ["services", "are", "were", "them"];
    const lost = names.length === 1 ? names[0] : "these services";
    const isNeeded = dependents.length > 0;
    const cause = [
      `${lost} ${was} removed by "service rm", or by a "docker stack deploy --prune" that then failed`,
      ...(isNeeded ? [`${nameList(dependents)} ${dependents.length === 1 ? "depends" : "depend"} on ${lost}`] : []),
      `bring ${lost} back, or deploy the Compose file without ${it}`,
    ];
    return {
      ...problemAbout("service-missing", namedSubject("stack", stack), "missing"),
      severity: isNeeded ? "error" : "warning",
      summary: `${noun} ${nameList(names)} ${is} missing, although release ${release} includes ${it}`,
      cause: cause.join("; "),
      command: isRestorable ? tsctl(`stack rollback --to ${release}`, stack) : deployCommand(snapshot, stack),
      sinceMs: timestampMs(time),
      // Nothing tells it from a removal on purpose.
      isPast: !isNeeded,
    };
  });
}

/**
 * Tells of the services that a failed deployment has left on their way, as after its time limit. It is only for the
 * page of a stack: a start that takes too long becomes a problem of its service.
 */
export function unfinishedStarts(snapshot: ClusterSnapshot, stack: string): readonly Problem[] {
  const last = deploymentsOf(snapshot, stack).at(-1)?.deployment;
  if (last?.state !== DeploymentState.FAILED) return [];
  const sinceMs = timestampMs(last.endTime);
  const isStarting = (task: Task): boolean =>
    isWanted(task) && stateOf(task) < TaskState.RUNNING && createdMs(task) <= sinceMs;
  const isLate = (service: Service): boolean =>
    (isUpdating(service) && timestampMs(service.updateStatus?.startedAt) <= sinceMs) ||
    !!snapshot.tasksByService.get(service.id)?.some(isStarting);
  const names = servicesOfStack(snapshot, stack).filter(isLate).map(serviceName);
  if (names.length === 0) return [];
  return [
    {
      ...problemAbout("release-unfinished", namedSubject("stack", stack), "release"),
      severity: "warning",
      summary: `${nameList(names)} ${names.length === 1 ? "has" : "have"} not converged`,
      cause: "the deployment was reported as failed, but its tasks are still starting and may yet come up",
      command: tsctl("why", names[0]!),
      sinceMs,
    },
  ];
}

function isReported({ state, time, isGuess }: HalfRelease, nowMs: number): boolean {
  const ageMs = nowMs - timestampMs(time);
  return (state !== State.UNFINISHED || ageMs >= CLIENT_MS) && (!isGuess || ageMs < GUESS_MS);
}
