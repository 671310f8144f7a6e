/** Tests the time limit of runs, and stopping them by hand. */
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { JobRun_State as RunState, SchedulesService } from "../../../src/api/generated/tswarm/v1/schedules.js";
import { EVERY_10S, Job, jobSpec } from "./job.js";

const YEARLY = { "tswarm.schedule": "@yearly" };
const limit = (duration: string) => ({ "tswarm.schedule.timeout": duration });
const stop = (job: Job, number?: number) => job.cluster.call(SchedulesService.stopRuns, { serviceId: job.id, number });

test("a run fails at its time limit without a restart, and a time of that moment runs", async (t) => {
  const job = await Job.create(t, jobSpec({ ...EVERY_10S, ...limit("20s") }));
  await job.pass(29);
  await job.untilRunning();
  t.is(job.states, "RUNNING SKIPPED");
  await job.pass(1);
  await job.cluster.until("the second runs", () => job.running[0]?.jobIteration?.index === 2);
  t.is(job.states, "FAILED SKIPPED RUNNING");
  t.is(job.runs[0]!.taskIds.length, 1);
  t.regex(job.events.join("\n"), /failed in run 1: it was stopped at its time limit of 20/);
  t.is(await job.metric("tswarm_job_failed"), 1);
  await job.end(TaskState.COMPLETE);
  t.is(job.states, "FAILED SKIPPED SUCCEEDED");
});

test("a new time limit applies to a run under way, also while the job is paused or the run finds no node", async (t) => {
  const paused = { ...YEARLY, "tswarm.schedule.paused": "true" };
  const nowhere = { task: { placement: { constraints: ["node.hostname==none"] } } };
  const job = await Job.create(t, jobSpec(paused, nowhere));
  await job.runNow();
  await job.pass(5);
  await job.update(jobSpec({ ...paused, ...limit("8s") }, nowhere));
  t.is(job.states, "RUNNING");
  await job.pass(3);
  t.is(job.states, "FAILED");
  t.truthy((await job.runNow()).started);
});

test("a stop ends one run or all, and their tasks too when the runs are not kept", async (t) => {
  const job = await Job.create(
    t,
    jobSpec({ ...YEARLY, "tswarm.schedule.overlap": "allow", "tswarm.schedule.keep": "1" }),
  );
  for (let count = 0; count < 3; count++) await job.runNow();
  await job.untilRunning(3);
  await t.throwsAsync(stop(job, 9), { message: /job report has no run 9/ });
  t.like(await stop(job, 2), { runs: [{ number: 2, state: RunState.STOPPED }], taskIds: job.runs[1]!.taskIds });
  await job.untilRunning(2);
  t.is(job.states, "RUNNING STOPPED RUNNING");
  t.is((await stop(job)).runs.length, 2);
  await job.untilRunning(0);
  await job.pass(10);
  t.deepEqual([job.states, job.running, await stop(job)], ["STOPPED", [], { runs: [], taskIds: [] }]);
  t.is(job.events.filter((text) => text.includes("was stopped in run")).length, 3);
  t.is(await job.metric("tswarm_job_failed"), 0);
});
