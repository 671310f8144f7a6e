/** Puts the judge's verdicts into words. The module is pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { answerText, hasAnswer } from "../../model/ingress/check-results.js";
import { routeLabel, serviceRouting } from "../../model/ingress/http-routes.js";
import { silentRouteText } from "../../model/ingress/silent-routes.js";
import { lostListenerText } from "../../model/ports/awaited-ports.js";
import { illnessOf } from "../../model/readiness/readiness.js";
import { isJob } from "../../model/service-spec.js";
import { writeAdvice } from "../../model/status/refusal.js";
import { taskRefusal } from "../../model/status/task-report.js";
import { writeUpdateFailure } from "../../model/status/update-report.js";
import { deadlineText } from "../../model/updates/progress-deadline.js";
import type { Cause, FailedVerdict } from "../../model/verdict/verdict.js";
import { serviceName, taskName } from "../objects.js";
import { endedUpdate } from "./assess.js";
import type { Progress, ServiceView } from "./view.js";

const USE_A_JOB = "use mode replicated-job for tasks that run to completion";

/** Says why a version has failed. @param view the one on which the verdict was given */
export function failureText({ cause, limitMs }: Pick<FailedVerdict, "cause" | "limitMs">, view: ServiceView): string {
  const { service } = view;
  const name = serviceName(service);
  if (cause.kind === "update-ended") return writeUpdateFailure(endedUpdate(view)!);
  // The updater's verdict on an earlier crash reads the same.
  if (cause.kind === "task-failed" || cause.kind === "no-progress") return `the update of service ${name} failed`;
  const task = taskOf(cause, view);
  const headline = isJob(service.spec) ? `job ${name} does not complete` : `service ${name} failed to start`;
  if (!task) return headline;
  const { state, message, err } = task.status!;
  const subject = `task ${taskName(task)}`;
  switch (cause.kind) {
    case "route":
    case "check": {
      const advice = `if that is expected, set the label ${routeLabel(cause.check.route, "check")} to another path, or to none`;
      const missed = `service ${name} has not passed its route check in ${deadlineText(limitMs)}`;
      return `${missed}; the ${subject} ${checkText(service, task, cause.check)}; ${advice}`;
    }
    case "port": {
      const missed = `a published port of service ${name} has had no listener for ${deadlineText(limitMs)}, although it had one before`;
      const advice = "correct the program or the published port, or remove the port if it is no longer used";
      return `${missed}; the ${subject} ${lostListenerText(task, cause.port)}; ${advice}`;
    }
    case "unhealthy": {
      const advice = "correct the healthcheck, or set its start_period if the service starts slowly";
      return `service ${name} runs, but has been unhealthy for ${limitMs / 60_000} minutes: ${illnessOf(task)}; ${advice}`;
    }
    case "not-allowed":
      return `the update of service ${name} cannot continue: ${writeAdvice(taskRefusal(task.status).advice!)}`;
    case "no-node":
      return `${headline}: ${err}`;
    case "not-restarted": {
      const how = err || (state === TaskState.COMPLETE ? "exit status 0" : "no error message");
      return `${headline}: ${subject} ended (${how}) and is ${message}`;
    }
    case "exited":
      return `${headline}: ${subject} has completed and is not restarted; ${USE_A_JOB}`;
    case "rejected":
      return `${headline}: ${subject} was rejected ${cause.count} times: ${err}; the cluster keeps retrying`;
    case "crash-loop": {
      if (state === TaskState.COMPLETE)
        return `${headline}: ${subject} exited ${cause.count} times with status 0; ${USE_A_JOB}`;
      const verb = state === TaskState.REJECTED ? "was refused" : "failed";
      return `${headline}: ${subject} ${verb} ${cause.count} times: ${err || "no reason"}`;
    }
  }
}

/** Returns the task that a cause names; undefined if the cluster has removed it. */
export function taskOf(cause: Cause, { tasks }: Pick<ServiceView, "tasks">): Task | undefined {
  return "taskId" in cause ? tasks.find(({ id }) => id === cause.taskId) : undefined;
}

/** Completes "the task …". */
export function checkText({ spec }: Service, task: Task, check: CheckResult): string {
  const silence = hasAnswer(check) ? undefined : silentRouteText(task, serviceRouting(spec)?.target);
  return silence ?? answerText(check);
}

/** Returns a clause, with its semicolon, that names the deadline of a wait; empty for a wait without one. */
export function waitEndText({ leftMs, progressDeadlineMs }: Pick<Progress, "leftMs" | "progressDeadlineMs">): string {
  if (leftMs !== undefined) return `; it fails within ${deadlineText(leftMs)} if this lasts`;
  return progressDeadlineMs === undefined
    ? ""
    : `; it fails after ${deadlineText(progressDeadlineMs)} without progress`;
}
