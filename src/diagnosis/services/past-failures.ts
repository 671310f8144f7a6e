/** Finds past failures of a service that runs again: a rolled-back update, and kills for lack of memory. It is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { fails, storedResults } from "../../model/ingress/check-results.js";
import { isOutOfMemory, taskFailure } from "../../model/status/task-facts.js";
import { isSameTask } from "../../model/task-meaning.js";
import { createdMs, serviceName } from "../../operations/objects.js";
import { changedMs, type ServiceCase } from "../facts.js";
import { answersText } from "../ingress/check-answers.js";
import { type Problem, problemAbout } from "../problem.js";
import { serviceSubject, shownTaskName, tsctl } from "../wording.js";
import { failureCause } from "./failure-causes.js";
import type { ServiceDiagnosis } from "./service-problems.js";
import { hasRuns, isFailure } from "./slots.js";

const SHOWN_MS = 3_600_000;
const MAX_SHOWN_MS = 48 * SHOWN_MS;

/** A rollback that somebody has asked for keeps the specification that it has left as the previous one. An automatic one keeps none. */
export function rollbackProblem(serviceCase: ServiceCase): Problem | undefined {
  const { service, snapshot, nowMs } = serviceCase;
  const { updateStatus: status, previousSpec, previousSpecVersion } = service;
  if (status?.state !== UpdateState.ROLLBACK_COMPLETED || previousSpec || previousSpecVersion) return undefined;
  const completedMs = timestampMs(status.completedAt);
  if (nowMs - completedMs >= SHOWN_MS) return undefined;
  const [last] = newestFirst(serviceCase, (task) => task.specVersion?.index !== service.specVersion?.index);
  const revision = last && nowMs - changedMs(last) < 2 * SHOWN_MS ? last.specVersion?.index : undefined;
  const ofRevision = newestFirst(serviceCase, (task) => revision !== undefined && task.specVersion?.index === revision);
  const failed = ofRevision.find(isFailure);
  const answers = ofRevision.flatMap((task) =>
    storedResults(task).flatMap((result) =>
      fails(result) && (result.isRequired || result.isCustom) ? { task, result } : [],
    ),
  );
  const cause = failed && failureCause(serviceCase, failed);
  return {
    ...problemAbout("update-rolled-back", serviceSubject(service), `rolled-back/${completedMs}`),
    severity: "warning",
    summary: "its update has failed, and was rolled back",
    cause: cause
      ? `${shownTaskName(snapshot, failed)} of the new version failed: ${cause.text}`
      : `the new version ${answers.length > 0 ? `failed its route check: ${answersText(snapshot, answers)}` : "did not come up"}`,
    output: cause?.output,
    command: tsctl("events --since 2h --until 0s --filter", `service=${serviceName(service)}`),
    sinceMs: completedMs,
  };
}

/** Kills that are too far apart to be a crash loop are one problem, which ends with a change of the service. */
export function memoryKillProblem(serviceCase: ServiceCase, { problems }: ServiceDiagnosis): Problem | undefined {
  const { service, snapshot, nowMs } = serviceCase;
  if (
    hasRuns(service) ||
    problems.some(({ problem }) => problem.taskId !== undefined || problem.kind === "repeated-failures")
  )
    return undefined;
  const kills = newestFirst(
    serviceCase,
    (task) =>
      isFailure(task) &&
      taskFailure(task)?.kind === "exit" &&
      isOutOfMemory(task) &&
      isSameTask(task.spec, service.spec?.task),
  );
  const last = kills[0];
  const first = kills.at(-1);
  if (!last || !first) return undefined;
  const ageMs = Math.max(0, nowMs - changedMs(last));
  // A leak that takes hours has not ended after one of them.
  const lifetimeMs = kills.length > 1 ? changedMs(last) - createdMs(last) : 0;
  if (ageMs >= Math.min(Math.max(SHOWN_MS, 2 * lifetimeMs), MAX_SHOWN_MS)) return undefined;
  const { text, command } = failureCause(serviceCase, last);
  const often = kills.length > 1 ? `at least ${kills.length} times, last ` : "";
  return {
    ...problemAbout("memory-kills", serviceSubject(service), "memory-kills"),
    severity: "warning",
    summary:
      kills.length > 1
        ? "its tasks run out of memory and are killed again and again"
        : "a task ran out of memory, and was killed and replaced",
    cause: `${text}; that happened ${often}to ${shownTaskName(snapshot, last)}, ${humanDuration(ageMs)} ago`,
    command,
    sinceMs: changedMs(first),
  };
}

function newestFirst({ snapshot, service }: ServiceCase, holds: (task: Task) => boolean): readonly Task[] {
  return (snapshot.tasksByService.get(service.id) ?? []).filter(holds).sort((a, b) => changedMs(b) - changedMs(a));
}
