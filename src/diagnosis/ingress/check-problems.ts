/**
 * Explains failing route checks: the HTTP requests with which a node tests its tasks before they get traffic. This
 * module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { CheckOutcome, type CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import {
  CHECK_TIMEOUT_MS,
  fails,
  isLostPage,
  isRejection,
  isUnknownPath,
  looksLikeStart,
  passes,
  storedResults,
} from "../../model/ingress/check-results.js";
import { isHostless } from "../../model/ingress/hostless-checks.js";
import { routeLabel } from "../../model/ingress/http-routes.js";
import { readUpdate } from "../../model/status/update-report.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { serviceName } from "../../operations/objects.js";
import { notedMs, type ServiceCase, type ServiceProblem } from "../facts.js";
import { updateService } from "../next-step.js";
import type { Problem } from "../problem.js";
import { withCallees } from "../services/called-services.js";
import { rollBackForCheck } from "../services/rollback-advice.js";
import type { Slot } from "../services/slots.js";
import { serviceSubject, tsctl } from "../wording.js";
import type { RouteFault } from "./access-problems.js";
import { answersOf, answersText, type CheckAnswer, isRouted, mayBeStarting, type TaskResult } from "./check-answers.js";
import { sidecarNote } from "./failing-requests.js";

/** After this time without a first result, the lack of one is shown. */
const PENDING_MS = 3 * CHECK_TIMEOUT_MS;
const HOST_HINT = "the program may not accept this host name, as with a wrong ALLOWED_HOSTS";

/** Makes one problem of the tasks that fail a check that has worked, or that an update depends on. */
export function checkProblems(
  serviceCase: ServiceCase,
  slots: readonly Slot[],
  summary: string,
): readonly ServiceProblem[] {
  const { snapshot, service } = serviceCase;
  if (!isRouted(snapshot, service.id)) return [];
  const failing = failingAnswers(serviceCase, slots).filter((one) => one.hasWorked || holdsUpdate(serviceCase, one));
  if (failing.length === 0) return uncheckedTasks(serviceCase, slots, summary);
  const isOverdue = (one: CheckAnswer): boolean =>
    (one.hasWorked && !mayBeStarting(serviceCase, one)) || (holdsUpdate(serviceCase, one) && !isUpdating(service));
  const overdue = failing.filter(isOverdue);
  const isQuiet = overdue.length === 0;
  const sorted = [...new Set([...overdue, ...failing])];
  const { task, result, isServed } = sorted[0]!;
  const mayMigrateSchema = !isServed && !result.hasPassed && looksLikeStart(result);
  const rollBack = isQuiet && mayMigrateSchema ? undefined : rollBackForCheck(serviceCase, sorted[0]!);
  const notes = [
    answersText(snapshot, sorted, rotationNote),
    isServed && !result.hasPassed && `another task serves the ${isHostless(result) ? "clients" : "visitors"}`,
    isRejection(result.status) && HOST_HINT,
    isQuiet && looksLikeStart(result) && "the program may still be starting",
    rollBack && mayMigrateSchema && "before a rollback, check in the log that the program is not migrating its data",
    (isLostPage(result.status, result.goodStatus) || !result.hasPassed) && !isQuiet && labelNote(result),
  ];
  const text = notes.filter(Boolean).join("; ") + sidecarNote(serviceCase);
  const cause = withCallees(serviceCase, { text, command: tsctl("service logs --tail 50", task.id) }, rollBack);
  const count = new Set(failing.map((one) => one.task)).size;
  const affectsVisitors = failing.some(({ isInRotation }) => isInRotation);
  const problem: Problem = {
    ...about(serviceCase),
    severity: isQuiet && !affectsVisitors ? "warning" : "error",
    summary: `${summary}, but ${count} ${count === 1 ? "task fails its" : "tasks fail their"} route check`,
    cause: cause.text,
    command: cause.command,
    sinceMs: Math.min(...failing.map((one) => notedMs(one.task))),
    failedCheck: affectsVisitors ? "in-rotation" : "out-of-rotation",
    ...(isQuiet ? { isQuiet, pastTaskId: task.id } : { taskId: task.id }),
  };
  return [{ problem, holdsUpdate: failing.some((one) => holdsUpdate(serviceCase, one)) }];
}

/** Finds a check that has never passed, or that passes with a status that suggests a wrong setting. */
export function doubtfulAnswers(serviceCase: ServiceCase, slots: readonly Slot[]): RouteFault | undefined {
  const { snapshot, service } = serviceCase;
  const own = new Set(slots.flatMap(({ tasks }) => tasks));
  const passing = answersOf(snapshot, service.id).filter(({ task, result }) => own.has(task) && passes(result));
  const fault = (answers: readonly CheckAnswer[], summary: string, hint: string): RouteFault | undefined =>
    answers[0] && {
      severity: "warning",
      summary,
      cause: `${answersText(snapshot, answers)}; ${hint}; ${labelNote(answers[0].result)}`,
      command: updateService(serviceName(service), "--label-add", `${checkLabel(answers[0].result)}=/PATH`),
      pastTaskId: answers[0].task.id,
      isQuiet: true,
    };
  return (
    fault(
      failingAnswers(serviceCase, slots).filter((one) => !one.hasWorked && !holdsUpdate(serviceCase, one)),
      "its route check has never passed",
      "the program may be broken, still starting, or waiting for you to complete its first-time setup",
    ) ??
    fault(
      passing.filter(({ result }) => isRejection(result.status)),
      "it rejects the requests of its route check",
      HOST_HINT,
    ) ??
    fault(
      passing.filter(({ result }) => isUnknownPath(result)),
      "the path of its route check is not found",
      "the task passes the check anyway, but the path may be misspelled",
    )
  );
}

/** A task that does not listen, or keeps crashing, has a problem that says more than its lack of an answer. */
function failingAnswers({ snapshot, service, nowMs }: ServiceCase, slots: readonly Slot[]): readonly CheckAnswer[] {
  const slotOf = new Map(slots.flatMap((slot) => slot.tasks.map((task) => [task, slot] as const)));
  return answersOf(snapshot, service.id).filter(({ task, result }) => {
    const slot = slotOf.get(task);
    if (!slot || passes(result)) return false;
    if (isPending(result)) return !slot.symptom && nowMs - notedMs(task) >= PENDING_MS;
    return result.outcome !== CheckOutcome.CHECK_REFUSED || slot.symptom?.task !== task;
  });
}

/** Keeps the problem open until the task that has replaced a failing one has passed its own check. */
function uncheckedTasks(serviceCase: ServiceCase, slots: readonly Slot[], summary: string): readonly ServiceProblem[] {
  const { snapshot, service } = serviceCase;
  const failed = slots.flatMap(({ symptom, tasks }) => (symptom ? [] : lastFailures(tasks)));
  if (failed.length === 0) return [];
  const problem: Problem = {
    ...about(serviceCase),
    severity: "warning",
    summary: `${summary}, and a new task has yet to pass its route check`,
    cause: `the previous task failed its last route check, in which ${answersText(snapshot, failed)}`,
    command: tsctl("service ps", serviceName(service)),
    pastTaskId: failed[0]!.task.id,
    isQuiet: true,
  };
  return [{ problem }];
}

/** @param tasks those of a slot, the newest first @returns nothing unless the slot's task has yet to be checked */
function lastFailures(tasks: readonly Task[]): readonly TaskResult[] {
  const current = tasks.find(isWanted);
  if (!current || (stateOf(current) === TaskState.RUNNING && !storedResults(current).some(isPending))) return [];
  const task = tasks.find((one) => !storedResults(one).every(isPending));
  if (!task || isWanted(task)) return [];
  return storedResults(task).flatMap((result) => (fails(result) && result.goodStatus !== 0 ? { task, result } : []));
}

/**
 * Whether the update waits for this check, or was paused by it. A new task counts in place of one that was replaced.
 */
function holdsUpdate({ service }: ServiceCase, { task, result, hasWorked }: CheckAnswer): boolean {
  const { wait, cause } = readUpdate(service.updateStatus);
  const blocker = isUpdating(service) ? wait : cause?.blocker;
  if (blocker?.kind !== "check" || !(hasWorked || result.isCustom)) return false;
  return task.id === blocker.taskId || (!result.hasPassed && task.specVersion?.index === service.specVersion?.index);
}

function rotationNote({ result, isInRotation, isServed }: CheckAnswer): string {
  if (!isInRotation)
    return result.hasPassed ? ", and gets no requests" : "; this new task gets no requests until it passes the check";
  if (isHostless(result)) return ", and still gets requests because the service has no route";
  return `, and still gets requests because ${isServed ? "most tasks fail" : "no task passes"}`;
}

function labelNote(result: CheckResult): string {
  return `the label ${checkLabel(result)} sets another path for the check, and the value "none" turns the check off`;
}

function checkLabel({ route }: CheckResult): string {
  return routeLabel(route, "check");
}

function isPending({ outcome }: CheckResult): boolean {
  return outcome === CheckOutcome.CHECK_PENDING;
}

function about({ service }: ServiceCase): Pick<Problem, "kind" | "key" | "subject"> {
  return { kind: "route-check", key: `ingress/check/${service.id}`, subject: serviceSubject(service) };
}
