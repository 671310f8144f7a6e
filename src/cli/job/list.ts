import {
  RestorePause,
  JobRun_State as RunState,
  type ScheduleStatus,
} from "../../api/generated/tswarm/v1/schedules.js";
import { listSchedules } from "../../operations/jobs/calls.js";
import { runState, skippedText, timeLimitText, timeText } from "../../operations/jobs/wording.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { addListFlags, printList, printRemarks, shortId } from "../render/list.js";
import { timestampText } from "../render/time-ago.js";
import { runJson } from "./runs.js";

const RESTORE_PAUSES: Readonly<Record<number, string>> = {
  [RestorePause.RESTORE_PAUSE_UNTIL_RESUMED]:
    'all schedules have been paused since the cluster was restored; when the data of the jobs is back, run "tsctl job resume --restored"',
  [RestorePause.RESTORE_PAUSE_REHEARSAL]:
    'this cluster is a recovery rehearsal, so no job runs on its schedule; to start a job by hand, run "tsctl job run JOB"',
};

/** Implements `tsctl job ls`. */
const listJobs: Action = async (invocation) => {
  const { schedules } = await listSchedules(await invocation.connect());
  await printList(invocation, {
    rows: schedules,
    id: ({ serviceId }) => serviceId,
    columns: [
      { title: "NAME", value: ({ serviceName }) => serviceName },
      { title: "SCHEDULE", priority: "high", value: ({ expression }) => expression },
      {
        title: "TIME ZONE",
        priority: "low",
        value: ({ timeZone }) => timeZone,
        narrow: ({ timeZone }) => timeZone.replace(/.*\//, ""),
      },
      { title: "NEXT RUN", value: ({ next, isPaused }) => (isPaused ? "paused" : timeText(next) || "never") },
      { title: "LAST RUN", value: lastRunText },
    ],
    fields: {
      ID: ({ serviceId }) => shortId(invocation, serviceId),
      LastSuccess: ({ lastSuccess }) => timeText(lastSuccess),
      Timeout: timeLimitText,
    },
    json: (status) => ({
      id: status.serviceId,
      name: status.serviceName,
      schedule: status.expression,
      timeZone: status.timeZone,
      overlap: status.overlap,
      timeoutSeconds: status.timeoutMs ? status.timeoutMs / 1000 : null,
      paused: status.isPaused,
      cronjobLabels: status.isCronjob,
      next: timestampText(status.next) || null,
      active: status.active.map(runJson),
      last: status.last ? runJson(status.last) : null,
      lastSuccess: timestampText(status.lastSuccess) || null,
      problem: status.problem,
    }),
  });
  const pause = new Set(schedules.flatMap(({ restorePause }) => RESTORE_PAUSES[restorePause ?? 0] ?? []));
  printRemarks(invocation, [...pause, ...schedules.flatMap(remarksOf)], "tsctl job ls");
};

/** Defines `tsctl job ls` and its flags. */
export const JOB_LS_COMMAND: CommandDefinition = { configure: addListFlags, run: listJobs };

function lastRunText({ active, last }: ScheduleStatus): string {
  const run = active[0] ?? last;
  return run ? runState(run) : "";
}

function remarksOf({ serviceName, problem, active, last, skipped }: ScheduleStatus): readonly string[] {
  return [
    problem,
    last?.state === RunState.FAILED ? `run ${last.number} failed: ${last.reason}` : "",
    last?.state === RunState.MISSED ? `its last time was missed: ${last.reason}` : "",
    last?.state === RunState.REPLACED ? `run ${last.number} did not finish: ${last.reason}` : "",
    skipped > 0
      ? `run ${active.at(-1)?.number} has not ended, so ${skippedText(skipped)}; to end that run, run "tsctl job stop ${serviceName}"`
      : "",
  ].flatMap((text) => (text ? `${serviceName}: ${text}` : []));
}
