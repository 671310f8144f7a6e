/** Tests what counts as a problem of a scheduled job. */
import test from "ava";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState as State } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { JobRun_State as RunState, ScheduleStatus } from "../../../src/api/generated/tswarm/v1/schedules.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { ago, NOW_MS, node, pending, service, task } from "../sample-cluster.js";

const jobStatus = { jobIteration: { index: 4 } };
const annotations = { name: "report", labels: { "tswarm.schedule": "@daily" } };
const JOB = service(
  "report",
  {},
  { jobStatus, spec: { annotations, mode: { $case: "replicatedJob", value: { totalCompletions: 1 } } } },
);
const CRONJOB = service("report", {}, { jobStatus });
const failed = (of: Service) => task(of, { state: State.FAILED, err: "task: non-zero exit (3)" });
const ended = (state: RunState, reason = "") => ({ last: { number: 4, state, reason, scheduled: ago(60) } });
const ACTIVE = { active: [{ number: 4, started: ago(60) }], overlap: "skip" };

type Status = Parameters<typeof ScheduleStatus.fromPartial>[0];

const CASES: Readonly<Record<string, readonly [Status, (of: Service) => Task[], RegExp]>> = {
  "before the first run": [{}, () => [], /^$/],
  "after a success": [ended(RunState.SUCCEEDED), (of) => [task(of, { state: State.COMPLETE })], /^$/],
  "after a success that took two attempts": [
    ended(RunState.SUCCEEDED),
    (of) => [failed(of), task(of, { state: State.COMPLETE })],
    /^$/,
  ],
  "during a run": [{ ...ACTIVE, skipped: 1 }, (of) => [task(of)], /^$/],
  "after a failure": [
    ended(RunState.FAILED),
    (of) => [failed(of)],
    /^error: its last run failed: image report:1 exits with status 3 .*: tsctl job logs report 4$/,
  ],
  "after a failure without tasks": [
    ended(RunState.FAILED, "hunter2"),
    () => [],
    /^error: .* did not complete: tsctl job runs report$/,
  ],
  "after a run that took too long": [
    { last: { number: 4, state: RunState.FAILED, exceededMs: 1_800_000 } },
    (of) => [failed(of)],
    /^error: its last run failed: run 4 was stopped at its time limit of 30.*: tsctl job logs report 4$/,
  ],
  "after a run that was stopped by hand": [ended(RunState.STOPPED), () => [], /^$/],
  "after a missed time": [
    ended(RunState.MISSED, "no leader"),
    () => [],
    /^warning: .* was missed: no leader: tsctl job run report$/,
  ],
  "while a run hangs": [
    { ...ACTIVE, skipped: 2 },
    (of) => [task(of)],
    /^warning: 2 times were skipped: run 4 has not ended.* --schedule-timeout: tsctl job stop report 4$/,
  ],
  "while a run hangs since the day before": [
    { ...ACTIVE, active: [{ number: 4, started: ago(86_400) }], skipped: 1 },
    (of) => [task(of)],
    /^warning: 1 time was skipped: run 4 has not ended/,
  ],
  "whose runs are replaced before they end": [
    { ...ended(RunState.REPLACED), active: [{ number: 5 }], overlap: "replace" },
    (of) => [task(of)],
    /^warning: its last run did not finish: run 4 was stopped .*: tsctl job logs report 4$/,
  ],
  "while a run finds no node": [
    ACTIVE,
    (of) => [pending(of, "no suitable node")],
    /^error: its scheduled run 4 is under way: /,
  ],
  "with a bad label": [
    { problem: "label x is unknown" },
    () => [],
    /^warning: .* not followed as written: label x is unknown/,
  ],
};

for (const [title, [status, tasksOf, expected]] of Object.entries(CASES)) {
  test(`a scheduled job ${title}`, (t) => {
    for (const of of [JOB, CRONJOB]) {
      const schedules = [ScheduleStatus.fromPartial({ serviceId: of.id, ...status })];
      const snapshot = snapshotOf({ nodes: [node("h1")], services: [of], tasks: tasksOf(of), schedules });
      const lines = findProblems(snapshot, NOW_MS).map((one) =>
        [one.severity, one.summary, one.cause, one.command].join(": "),
      );
      t.regex(lines.join("\n"), expected);
      t.false(describe(snapshot, { kind: "service", id: of.id }, NOW_MS).isChanging);
    }
  });
}
