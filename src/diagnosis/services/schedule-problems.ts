/** Finds what is wrong with the runs of a scheduled job. That it runs nothing between them is not. This module is pure. */
import { type JobRun, RestorePause, JobRun_State as RunState } from "../../api/generated/tswarm/v1/schedules.js";
import { timestampMs } from "../../api/time.js";
import { timeoutText } from "../../model/schedules/labels.js";
import { idleText, skippedText, timeLimitAdvice, timeText } from "../../operations/jobs/wording.js";
import { nameList } from "../../operations/name-list.js";
import { createdMs, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { ServiceCase } from "../facts.js";
import { verbOf } from "../next-step.js";
import { type NextStep, type Problem, problemAbout } from "../problem.js";
import { CLUSTER, readable, serviceSubject, tsctl } from "../wording.js";
import { failureCause } from "./failure-causes.js";
import { isFailure } from "./slots.js";

/** One skipped time may be a slow run; more mean that it hangs, or that the schedule is too tight. */
const MIN_SKIPPED = 2;
/** After a run of this length one is enough, since the second time may be a month away. */
const LONG_RUN_MS = 3_600_000;

export function scheduleSummary({ snapshot, service }: ServiceCase): string {
  const status = snapshot.schedules.get(service.id);
  const [run] = status?.active ?? [];
  if (run) return `its scheduled run ${run.number} is under way`;
  if (status?.restorePause) return "its schedule is paused since the cluster was restored";
  return status?.next ? `its next run is at ${timeText(status.next)}` : idleText(service);
}

export function restoredScheduleProblem({ schedules, services }: ClusterSnapshot): Problem | undefined {
  const affected = [...schedules.values()]
    .filter(({ restorePause }) => restorePause === RestorePause.RESTORE_PAUSE_UNTIL_RESUMED)
    .flatMap(({ serviceId }) => services.get(serviceId) ?? [])
    .map(serviceSubject);
  if (affected.length === 0) return undefined;
  const names = nameList(affected.map(({ name }) => `"${name}"`));
  return {
    ...problemAbout("jobs-paused", CLUSTER, "restored-schedules"),
    severity: "warning",
    affected,
    summary:
      affected.length > 1 ? `the schedules of jobs ${names} are paused` : `the schedule of job ${names} is paused`,
    cause: "the cluster was restored from a backup; resume the jobs when their data is back",
    command: "tsctl job resume --restored",
  };
}

export function scheduleProblems(serviceCase: ServiceCase): readonly Problem[] {
  const { snapshot, service } = serviceCase;
  const status = snapshot.schedules.get(service.id);
  if (!status) return [];
  const { last, problem, skipped, active, overlap } = status;
  const name = serviceName(service);
  const about = (what: "schedule" | "run" | "skipped", since?: JobRun["ended"]) => ({
    ...problemAbout(`job-${what}`, serviceSubject(service), what),
    severity: "warning" as const,
    sinceMs: timestampMs(since) || undefined,
    command: tsctl("job runs", name),
  });
  const problems: Problem[] = [];
  if (problem) {
    const summary = "its schedule is not followed as written";
    const command = tsctl("service inspect", name);
    problems.push({ ...about("schedule"), summary, cause: readable(snapshot, problem), command });
  }
  if (last?.state === RunState.FAILED) {
    problems.push({
      ...about("run", last.ended),
      severity: "error",
      summary: "its last run failed",
      ...failureOf(serviceCase, last),
    });
  }
  if (last?.state === RunState.MISSED) {
    const time = last.lastScheduled ?? last.scheduled;
    const summary = `its run of ${timeText(time)} was missed`;
    problems.push({ ...about("run", time), summary, cause: last.reason, command: tsctl("job run", name) });
  }
  if (last?.state === RunState.REPLACED) {
    problems.push({
      ...about("run", last.ended),
      summary: "its last run did not finish",
      cause: `run ${last.number} was stopped when the next run was due, because the job's overlap setting is "replace"`,
      command: tsctl("job logs", name, String(last.number)),
    });
  }
  const oldest = active.at(-1);
  const beganMs = timestampMs(oldest?.started ?? oldest?.scheduled) || serviceCase.nowMs;
  if (oldest && skipped >= (serviceCase.nowMs - beganMs < LONG_RUN_MS ? MIN_SKIPPED : 1)) {
    const cause = `run ${oldest.number} has not ended, and the job's overlap setting is ${overlap}; ${timeLimitAdvice(status)}`;
    const command = tsctl("job stop", name, String(oldest.number));
    problems.push({ ...about("skipped", oldest.started), summary: skippedText(skipped), cause, command });
  }
  return problems;
}

/** The run's own reason is not used, because it may quote values that a viewer must not see. */
function failureOf(
  serviceCase: ServiceCase,
  { number, exceededMs }: JobRun,
): Pick<Problem, "cause" | "output" | "taskId"> & { command?: NextStep } {
  const logs = tsctl("job logs", serviceName(serviceCase.service), String(number));
  if (exceededMs) return { cause: `run ${number} ${timeoutText(exceededMs)}`, command: logs };
  const [task] = (serviceCase.snapshot.tasksByService.get(serviceCase.service.id) ?? [])
    .filter((one) => one.jobIteration?.index === number && isFailure(one))
    .sort((a, b) => createdMs(b) - createdMs(a));
  if (!task) return { cause: `the tasks of run ${number} did not complete` };
  const { text, output, command } = failureCause(serviceCase, task);
  return { cause: text, output, command: verbOf(command) === "logs" ? logs : command, taskId: task.id };
}
