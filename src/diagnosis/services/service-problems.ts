/** Finds the problems of one service: one for each cause, however many of its slots have it. This module is pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { awaitedStep, isPausedByStep, PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { checkResults, passes } from "../../model/ingress/check-results.js";
import { waitsForRoute } from "../../model/ingress/silent-routes.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { isJob } from "../../model/service-spec.js";
import { hasSucceeded, mayFinish } from "../../model/stacks/runs-once.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { splitOutput } from "../../model/status/program-output.js";
import { quoteOf, readUpdate } from "../../model/status/update-report.js";
import { describeUpdate } from "../../model/status/update-wording.js";
import { isSameTask } from "../../model/task-meaning.js";
import { hasEnded, isWanted, stateOf } from "../../model/task-states.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { isSurplus } from "../../model/volumes/surplus-replicas.js";
import { serviceName } from "../../operations/objects.js";
import { holdOf } from "../../operations/volumes/waiting-task.js";
import { type Cause, changedMs, type ServiceCase, type ServiceProblem } from "../facts.js";
import { checkProblems } from "../ingress/check-problems.js";
import { updateService, verbOf } from "../next-step.js";
import { hostAdvice } from "../nodes/node-problems.js";
import { type Problem, problemAbout } from "../problem.js";
import { stoppedForBackup } from "../volumes/backup-problems.js";
import { hostOf, readable, serviceSubject, tsctl } from "../wording.js";
import { exitedCause, failureCause, givenUpCause, silentPortCause, stuckCause } from "./failure-causes.js";
import { constraintCause, matchingNodes, placementCause } from "./placement-causes.js";
import { primaryProblem, takesTraffic, unhealthyCause } from "./readiness-problems.js";
import { withRepeatedFailures } from "./repeated-failures.js";
import { rollBackCommand, withRollBack } from "./rollback-advice.js";
import { scheduleProblems, scheduleSummary } from "./schedule-problems.js";
import { isFailure, type Slot, type Symptom, surveySlots } from "./slots.js";
import { allocationCause, heldCause } from "./waiting-causes.js";

export interface ServiceDiagnosis {
  readonly slots: readonly Slot[];
  /** "2 of 3 replicas run". */
  readonly summary: string;
  /** Whether every slot that should have a task has one that runs or is done. */
  readonly isComplete: boolean;
  readonly problems: readonly ServiceProblem[];
}

/** The limit on the problems of one service; a further one shows when these are solved. */
const MAX_PROBLEMS = 5;

const STOPPED: ServiceDiagnosis = {
  slots: [],
  summary: 'it is stopped until "tsctl start" or "tsctl up"',
  isComplete: true,
  problems: [],
};

/** @param only limits the problems to those of this task's slot */
export function diagnoseService(serviceCase: ServiceCase, only?: Task): ServiceDiagnosis {
  const { service } = serviceCase;
  if (isStoppedByUser(service.spec)) return STOPPED;
  if (isScheduled(service)) return diagnoseScheduled(serviceCase, only);
  const slots = surveySlots(serviceCase);
  const count = (state: Slot["state"]) => slots.filter((slot) => slot.state === state).length;
  const running = count("running");
  const done = count("done");
  const wanted = wantedSlots(service) ?? slots.length;
  const isComplete = (isJob(service.spec) ? done : running + done) >= wanted;
  const backedUp = isComplete ? undefined : stoppedForBackup(serviceCase);
  const pause = backedUp === undefined ? "" : `, while volume ${backedUp} is backed up`;
  const counts = { summary: summaryOf(service, running, done, wanted) + pause, isComplete };
  if (only) {
    const own = slots.filter(({ tasks }) => tasks.includes(only));
    return { ...counts, slots, problems: slotProblems(serviceCase, own, counts.summary) };
  }
  const ofSlots =
    slots.length > 0
      ? slotProblems(serviceCase, slots, counts.summary)
      : emptyGlobalProblems(serviceCase, counts.summary);
  const ofPrimary = primaryProblem(serviceCase, slots, counts.summary);
  // A seed's first attempt may have paused its update, which has nothing left to do.
  const isFinished =
    mayFinish(service.spec) &&
    slots.length > 0 &&
    slots.every(({ state, tasks }) => state === "done" && isSameTask(tasks[0]!.spec, service.spec?.task));
  const ofUpdate = withUpdate(serviceCase, ofSlots, counts).map((one) => withRollBack(serviceCase, one));
  return {
    ...counts,
    slots,
    problems: [
      ...(isFinished ? [] : withRepeatedFailures(serviceCase, ofUpdate, counts)),
      ...(ofPrimary ? [{ problem: ofPrimary }] : []),
      ...ofSchedule(serviceCase),
    ],
  };
}

/** Whether a service has all of its tasks, and no update is under way. */
export function isSettled(serviceCase: ServiceCase): boolean {
  return !isUpdating(serviceCase.service) && diagnoseService(serviceCase).isComplete;
}

/** Of a scheduled job's slots only those count that are under way. How its last run has ended is the leader's to say. */
function diagnoseScheduled(serviceCase: ServiceCase, only: Task | undefined): ServiceDiagnosis {
  const counts = (task: Task) => (only ? task === only : isWanted(task) && !hasEnded(task));
  const slots = surveySlots(serviceCase).filter(({ tasks }) => tasks.some(counts));
  const summary = scheduleSummary(serviceCase);
  const problems = [...slotProblems(serviceCase, slots, summary), ...(only ? [] : ofSchedule(serviceCase))];
  return { slots, summary, isComplete: true, problems };
}

function ofSchedule(serviceCase: ServiceCase): readonly ServiceProblem[] {
  return scheduleProblems(serviceCase).map((problem) => ({ problem }));
}

/** Returns the id of the service whose pre-start steps a job runs; undefined for any other service. */
export function stepOwnerId({ spec }: Service): string | undefined {
  return spec?.annotations?.labels[PRE_START_OF_LABEL];
}

function wantedSlots({ spec }: Service): number | undefined {
  if (spec?.mode?.$case === "replicated") return spec.mode.value.replicas;
  return spec?.mode?.$case === "replicatedJob" ? spec.mode.value.totalCompletions : undefined;
}

function summaryOf(service: Service, running: number, done: number, wanted: number): string {
  const isGlobal = wantedSlots(service) === undefined;
  if (wanted === 0) return isGlobal ? "it has no task on any node" : "it is scaled to 0";
  const noun = isGlobal || isJob(service.spec) ? "tasks" : "replicas";
  if (isJob(service.spec) || done === wanted) return `${done} of ${wanted} ${noun} have completed`;
  return `${running} of ${wanted} ${noun} run${done > 0 ? `, ${done} completed` : ""}`;
}

function slotProblems(serviceCase: ServiceCase, slots: readonly Slot[], summary: string): readonly ServiceProblem[] {
  const all = serviceCase.snapshot.tasksByService.get(serviceCase.service.id) ?? [];
  const groups = new Map<string, Slot[]>();
  for (const slot of slots) if (slot.symptom) getOrAdd(groups, groupKey(slot.symptom), () => []).push(slot);
  const ofSymptoms = [...groups].slice(0, MAX_PROBLEMS).map(([key, group]) => {
    const slot = group.reduce((a, b) => (changedMs(b.symptom!.task) > changedMs(a.symptom!.task) ? b : a));
    const { kind, task } = slot.symptom!;
    const { text, output, command, blames, isTotal = true } = causeOf(serviceCase, slot);
    const isCovered = group.every(hasOlderTaskServing);
    const isServed =
      kind === "unhealthy"
        ? slots.some(takesTraffic)
        : (kind === "silent" && !isTotal) || group.every(({ symptom }) => isSurplus(symptom!.task, all));
    const isOutage = !isCovered && !isServed && !group.every(({ symptom }) => symptom!.isInStartPeriod);
    const failing = isCovered
      ? ", but new tasks fail"
      : group.every(({ state }) => state === "running")
        ? ", but they keep failing"
        : "";
    const unhealthy = `, but ${group.length} ${group.length === 1 ? "is" : "are"} unhealthy`;
    // Without this, the summary would read as if all were well.
    const stuck = isCovered || isScheduled(serviceCase.service) ? ", but a new task is not running yet" : "";
    const but: Partial<Record<Symptom["kind"], string>> = {
      silent: ", but connections are refused",
      failing,
      stuck,
      unhealthy,
    };
    const problem: Problem = {
      ...problemAbout(`tasks-${kind}`, serviceSubject(serviceCase.service), key),
      severity: isOutage ? "error" : "warning",
      summary: summary + (but[kind] ?? ""),
      cause: text,
      output,
      command,
      sinceMs: group.reduce((first, { symptom }) => Math.min(first, symptom!.sinceMs), Number.POSITIVE_INFINITY),
      taskId: ["failing", "given-up", "exited", "stuck", "silent", "unhealthy"].includes(kind) ? task.id : undefined,
    };
    return { problem, blames };
  });
  return [...ofSymptoms, ...checkProblems(serviceCase, slots, summary)];
}

/** Whether a task goes on serving while the one that is to replace it has the fault. */
function hasOlderTaskServing({ state, symptom, tasks }: Slot): boolean {
  const older = tasks.slice(tasks.indexOf(symptom!.task) + 1);
  return state === "running" && older.some((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING);
}

/** Tasks that wait for different nodes have different causes. */
function groupKey({ kind, task }: Symptom): string {
  if (kind === "held") return `${kind}/${holdOf(task)?.node ?? ""}`;
  return kind === "lost" ? `${kind}/${task.nodeId}` : kind;
}

function causeOf(serviceCase: ServiceCase, { symptom, tasks }: Slot): Cause & { readonly isTotal?: boolean } {
  const { kind, task } = symptom!;
  switch (kind) {
    case "failing":
      return failureCause(serviceCase, task);
    case "given-up":
      return givenUpCause(serviceCase, task);
    case "exited":
      return exitedCause(serviceCase, task);
    case "held":
      return heldCause(serviceCase, task);
    case "unallocated":
      return allocationCause(serviceCase, task);
    case "unplaced":
      return placementCause(serviceCase, task, tasks[tasks.indexOf(task) + 1]);
    case "stuck":
      return stuckCause(serviceCase, task);
    case "silent":
      return silentPortCause(serviceCase, task);
    case "unhealthy":
      return unhealthyCause(serviceCase, task);
    case "lost":
      return lostCause(serviceCase, task);
  }
}

function lostCause({ snapshot, service }: ServiceCase, { nodeId }: Task): Cause {
  const node = snapshot.nodes.get(nodeId);
  const advice = node && hostAdvice(snapshot, node);
  return {
    text: `its task is on ${hostOf(snapshot, nodeId)}, which ${node ? "is down" : "was removed"}, and has no replacement${advice?.text ?? ""}`,
    command: advice?.command ?? updateService(serviceName(service), "--force"),
    blames: { kind: "node", id: nodeId, effect: "has a task there that is not replaced" },
  };
}

/** A global service gets no pending task for constraints that no node satisfies, so nothing else shows them. */
function emptyGlobalProblems(serviceCase: ServiceCase, summary: string): readonly ServiceProblem[] {
  const { service, snapshot } = serviceCase;
  const constraints = service.spec?.task?.placement?.constraints ?? [];
  if (wantedSlots(service) !== undefined || constraints.length === 0) return [];
  if (matchingNodes(snapshot.nodes.values(), constraints).length > 0) return [];
  const { text: cause, command } = constraintCause(serviceCase, constraints);
  const about = { key: `service/${service.id}/unplaced`, subject: serviceSubject(service) };
  return [{ problem: { ...about, kind: "tasks-unplaced", severity: "warning", summary, cause, command } }];
}

/** Joins an update that is paused, or that waits for a failing pre-start step, a routed port or a check, with its cause. */
function withUpdate(
  serviceCase: ServiceCase,
  ofSlots: readonly ServiceProblem[],
  { summary, isComplete }: Pick<ServiceDiagnosis, "summary" | "isComplete">,
): readonly ServiceProblem[] {
  const { service } = serviceCase;
  const state = service.updateStatus?.state;
  const isPaused = state === UpdateState.PAUSED || state === UpdateState.ROLLBACK_PAUSED;
  const step = isPausedByStep(service) || awaitedStep(service) ? stepProblem(serviceCase) : undefined;
  const isAwaited = ({ problem, holdsUpdate }: ServiceProblem) =>
    holdsUpdate || (waitsForRoute(service) && problem.kind === "tasks-silent");
  const mayHavePaused = ({ problem, blames }: ServiceProblem) => !blames && problem.kind !== "route-check";
  if (!isPaused && !step && !ofSlots.some(isAwaited)) return ofSlots;
  const own = step ? undefined : (ofSlots.find(isAwaited) ?? ofSlots.find(mayHavePaused));
  const { cause, output, command, taskId } = step ?? own?.problem ?? pausedCause(serviceCase);
  const what = state === UpdateState.ROLLBACK_PAUSED ? "rollback" : "update";
  const stalled = `its ${what} ${isPaused ? "is paused" : "waits"}`;
  const problem: Problem = {
    ...own?.problem,
    ...problemAbout("update-stalled", serviceSubject(service), "update"),
    severity: !isComplete || own?.problem.severity === "error" ? "error" : "warning",
    summary: own?.holdsUpdate
      ? `${isComplete ? "" : `${summary}, and `}${stalled}, because a new task does not pass its HTTP route check`
      : `${stalled}, and ${summary}`,
    cause: step ? `its pre-start step does not succeed: ${cause}` : cause,
    output,
    command,
    sinceMs: timestampMs(service.updateStatus?.startedAt) || undefined,
    taskId,
  };
  return [{ problem }, ...ofSlots.filter((one) => one !== own)];
}

function stepProblem(serviceCase: ServiceCase): Problem | undefined {
  const job = [...serviceCase.snapshot.services.values()].find((one) => stepOwnerId(one) === serviceCase.service.id);
  const problem = job && diagnoseService({ ...serviceCase, service: job }).problems[0]?.problem;
  if (!problem) return undefined;
  // The job's specification is the cluster's to write, so only its logs are of use.
  if (verbOf(problem.command) !== "update") return problem;
  return { ...problem, command: tsctl("service inspect", serviceName(serviceCase.service)) };
}

/** Explains a paused update of a service whose slots show nothing wrong any more. */
function pausedCause(serviceCase: ServiceCase): Pick<Problem, "cause" | "output" | "command" | "taskId"> {
  const { service, snapshot } = serviceCase;
  const name = serviceName(service);
  const report = readUpdate(service.updateStatus);
  const task = snapshot.tasks.get(report.cause?.taskId ?? "");
  const command = rollBackCommand(serviceCase) ?? updateService(name, "--force");
  if (task && isFailure(task)) {
    const { text, output } = failureCause(serviceCase, task);
    return { cause: `a new task failed: ${text}`, output, command, taskId: task.id };
  }
  // Docker's leader pauses for such a task, and --force would repeat its work.
  if (task && hasSucceeded(task))
    return {
      cause: "a new task has completed with status 0, so the update can be resumed",
      command: updateService(name),
    };
  const shown = (text: string): string => readable(snapshot, withoutValues(text, service.spec?.task, name));
  const { text, output } = splitOutput(quoteOf(report) ?? "");
  const cause = readable(snapshot, describeUpdate(report, { quote: () => shown(text) }));
  const awaited = report.cause?.blocker?.kind === "check" && snapshot.tasks.get(report.cause.blocker.taskId);
  if (awaited && checkResults(awaited).length > 0 && checkResults(awaited).every(passes))
    return {
      cause: `${cause}; the task now passes its route check, so the update can be resumed`,
      command: updateService(name),
    };
  return { cause: cause || "no reason is known", output: output && shown(output), command };
}
