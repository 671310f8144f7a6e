import { type JobRun, JobRun_State as RunState } from "../../api/generated/tswarm/v1/schedules.js";
import { durationOf, timestampMs } from "../../api/time.js";
import { findJob, listRuns } from "../../operations/jobs/calls.js";
import { isRun, runState, timeText } from "../../operations/jobs/wording.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { printList } from "../render/list.js";
import { timestampText } from "../render/time-ago.js";
import { formatDuration } from "../values/duration.js";

/** Implements `tsctl job runs JOB`. */
const listJobRuns: Action = async (invocation) => {
  const connection = await invocation.connect();
  const { service } = await findJob(connection, invocation.args[0]!);
  const runs = await listRuns(connection, service.id);
  const nowMs = invocation.terminal.now();
  await printList(invocation, {
    rows: invocation.flags.quiet ? runs.filter(isRun) : runs,
    id: ({ number }) => String(number),
    columns: [
      { title: "RUN", value: (run) => (isRun(run) ? String(run.number) : "") },
      { title: "TIME", value: ({ started, scheduled }) => timeText(started ?? scheduled) },
      { title: "STATUS", value: runState },
      { title: "DURATION", value: (run) => durationText(run, nowMs) },
      { title: "NOTE", holds: "sentence", value: noteOf },
    ],
    json: runJson,
  });
};

/** Defines `tsctl job runs` and its flags. */
export const JOB_RUNS_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command)
      .option("-q, --quiet", "Only display run numbers")
      .option("--no-trunc", "Show all columns, and do not shorten values");
  },
  run: listJobRuns,
};

export function runJson(run: JobRun): Record<string, unknown> {
  return {
    run: isRun(run) ? run.number : null,
    status: runState(run),
    scheduled: timestampText(run.scheduled) || null,
    lastScheduled: timestampText(run.lastScheduled) || null,
    started: timestampText(run.started) || null,
    ended: timestampText(run.ended) || null,
    reason: run.reason,
    timedOut: run.exceededMs !== undefined,
    tasks: run.taskIds,
  };
}

/** Says for how long a run has lasted, in tenths of a second for a short one; empty when it has not started. */
export function durationText({ started, ended, state }: JobRun, nowMs: number): string {
  if (!started || (!ended && state !== RunState.RUNNING)) return "";
  const ms = Math.max(0, (ended ? timestampMs(ended) : nowMs) - timestampMs(started));
  const unitMs = ms < 10_000 ? 100 : 1000;
  return formatDuration(durationOf(Math.round(ms / unitMs) * unitMs));
}

function noteOf({ scheduled, lastScheduled, count, reason }: JobRun): string {
  const times = lastScheduled && (count > 1 ? `${count} times` : `all until ${timeText(lastScheduled)}`);
  return [times, reason, !scheduled && "started by hand"].filter(Boolean).join("; ");
}
