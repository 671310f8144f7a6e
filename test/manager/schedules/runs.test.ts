import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import {
  RestartPolicy_RestartCondition as Restart,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HistoryService } from "../../../src/api/generated/tswarm/v1/history.js";
import { timestampMs, utcText } from "../../../src/api/time.js";
import { restartElsewhere } from "../../../src/manager/features/storage/volumes/volume-users.js";
import { isScheduled } from "../../../src/model/schedules/labels.js";
import { seededBytes } from "../manual-clock.js";
import { EVERY_10S, Job, jobSpec, NO_RESTART } from "./job.js";

const { COMPLETE, FAILED, SHUTDOWN } = TaskState;
const YEARLY = { "tswarm.schedule": "@yearly" };
const size = (totalCompletions: number, maxConcurrent: number) =>
  ({ mode: { $case: "replicatedJob", value: { totalCompletions, maxConcurrent } } }) as const;

test("a job runs at its time, and not when it is created, updated, scaled or rolled back", async (t) => {
  const job = await Job.create(t, jobSpec(EVERY_10S));
  const { cluster, id: serviceId } = job;
  const serviceVersion = () => cluster.service(serviceId)!.meta?.version;
  await job.update(jobSpec(EVERY_10S, { task: { forceUpdate: 1 } }));
  await job.update(jobSpec(EVERY_10S, size(2, 2)));
  await cluster.call(ControlService.updateService, {
    serviceId,
    serviceVersion: serviceVersion(),
    spec: undefined,
    rollback: 1,
  });
  await cluster.call(HistoryService.rollBack, { serviceId, serviceVersion: serviceVersion(), revision: 1 });
  await job.pass(9);
  t.deepEqual(job.tasks, []);
  t.is(utcText(timestampMs((await job.status())?.next)), "2026-01-01T00:00:10Z");
  const before = serviceVersion();
  const events = job.events;
  await job.pass(1);
  await job.end(COMPLETE);
  t.is(job.states, "SUCCEEDED");
  t.deepEqual((await job.status())?.last?.taskIds, [job.tasks[0]!.id]);
  t.deepEqual(job.events, events, "a run that succeeds is no event");
  t.true(events.some((text) => text.includes("rolled back to revision 1")));
  const stale = { serviceId, serviceVersion: before, spec: jobSpec(YEARLY), rollback: 0 };
  await t.notThrowsAsync(cluster.call(ControlService.updateService, stale), "a run is no conflict for a client");
  await t.throwsAsync(cluster.call(ControlService.updateService, stale), { message: /out of sequence/ });
});

test("a run keeps its size and version through an update and a pause, and a resumed job does not catch up", async (t) => {
  const job = await Job.create(t, jobSpec(EVERY_10S, size(2, 1)));
  await job.pass(10);
  await job.untilRunning();
  await job.update(jobSpec({ ...EVERY_10S, "tswarm.schedule.paused": "true" }, { task: { forceUpdate: 1 } }));
  await job.end(COMPLETE);
  await job.end(COMPLETE);
  t.deepEqual(
    job.tasks.map(({ spec }) => spec?.forceUpdate),
    [0, 0],
  );
  await job.pass(25);
  t.like(await job.status(), { isPaused: true, next: undefined });
  await job.update(jobSpec(EVERY_10S));
  t.is(job.states, "SUCCEEDED");
  await job.pass(5);
  t.is(job.states, "SUCCEEDED RUNNING");
});

test("a running job that gets a schedule goes on; removing it starts no run, and the next update does", async (t) => {
  const job = await Job.create(t, jobSpec({}, size(2, 1)));
  await job.untilRunning();
  await job.update(jobSpec(EVERY_10S, size(2, 1)));
  await job.end(COMPLETE);
  await job.end(COMPLETE);
  await job.update(jobSpec({}));
  await job.pass(20);
  t.deepEqual([job.states, job.tasks.length, isScheduled(job.cluster.service(job.id)!)], ["SUCCEEDED", 2, true]);
  await job.update(jobSpec({}));
  await job.untilRunning();
  t.deepEqual([await job.status(), isScheduled(job.cluster.service(job.id)!)], [undefined, false]);
});

test("times are skipped while a run is under way, and a removed job takes its tasks and runs along", async (t) => {
  const job = await Job.create(t, jobSpec(EVERY_10S));
  await job.pass(40);
  t.is(job.states, "RUNNING SKIPPED×3");
  t.deepEqual(job.events.slice(1), ["job report skipped its time 2026-01-01T00:00:20Z: run 1 is still under way"]);
  await t.throwsAsync(job.runNow(), { message: /job report cannot run now: run 1 is still under way/ });
  await job.cluster.call(ControlService.removeService, { serviceId: job.id });
  await job.cluster.until("nothing is left", () => job.tasks.length + job.runs.length === 0);
});

test("a run that hangs shows in the status and the metrics, also across missed times, until it ends", async (t) => {
  const job = await Job.create(t, jobSpec(EVERY_10S));
  const shown = async () => [job.states, (await job.status())?.skipped, await job.metric("tswarm_job_overrunning")];
  await job.pass(10);
  await job.untilRunning();
  t.deepEqual(await shown(), ["RUNNING", 0, 0]);
  await job.pass(29);
  t.deepEqual(await shown(), ["RUNNING SKIPPED×2", 2, 1]);
  // Two times pass at once, within the node's heartbeat timeout.
  job.cluster.clock.sleep(11_000);
  await job.settle();
  t.deepEqual(await shown(), ["RUNNING SKIPPED×2 MISSED SKIPPED", 3, 1]);
  await job.end(COMPLETE);
  t.deepEqual((await shown()).slice(1), [0, 0]);
});

test("a run that replaces another begins when that has stopped", async (t) => {
  const job = await Job.create(t, jobSpec({ ...EVERY_10S, "tswarm.schedule.overlap": "replace" }));
  await job.pass(10);
  await job.untilRunning();
  const reason = `waits for task ${job.running[0]!.id} to stop`;
  t.like(await job.runNow(), { number: 2, started: undefined, reason });
  await job.cluster.until("the second runs", () => job.running[0]?.jobIteration?.index === 2);
  t.is(job.states, "REPLACED RUNNING");
  t.is(job.tasks.find(({ jobIteration }) => jobIteration?.index === 1)?.status?.state, SHUTDOWN);
  t.is(await job.metric("tswarm_job_overrunning"), 1);
  await job.end(COMPLETE);
  t.is(await job.metric("tswarm_job_overrunning"), 0);
});

test("runs may overlap up to their limit, but one writer's follow each other", async (t) => {
  const allow = { ...EVERY_10S, "tswarm.schedule.overlap": "allow", "tswarm.schedule.max-runs": "2" };
  const job = await Job.create(t, jobSpec(allow));
  await job.pass(30);
  await job.untilRunning(2);
  t.is(job.states, "RUNNING RUNNING SKIPPED");
  for (const task of job.running) await job.end(COMPLETE, task);
  await job.update(jobSpec({ ...allow, "tswarm.at-most-one": "true" }));
  await job.pass(20);
  t.deepEqual(
    [job.tasks.length, job.runs.at(-1)?.reason],
    [3, "waits for run 3 to end, because only one task of the job may run at a time"],
  );
  await job.end(COMPLETE);
  await job.untilRunning();
  t.is(job.running[0]!.jobIteration?.index, 4);
});

test("without a restart policy a run that fails is not repeated, also after a client has written back the defaults", async (t) => {
  const job = await Job.create(t, jobSpec(YEARLY));
  await job.runNow();
  await job.end(FAILED);
  await job.pass(60);
  t.deepEqual([job.states, job.tasks.length], ["FAILED", 1]);
  const { service } = await job.cluster.call(ControlService.getService, { serviceId: job.id, insertDefaults: true });
  t.is(service!.spec!.task!.restart!.condition, Restart.NONE);
});

test("with a restart policy that has no limit a failing run ends after three restarts", async (t) => {
  const job = await Job.create(t, jobSpec(YEARLY, { task: { restart: { condition: Restart.ON_FAILURE } } }));
  await job.runNow();
  for (let attempt = 0; attempt < 4; attempt++) {
    await job.end(FAILED);
    await job.pass(6);
  }
  t.deepEqual([job.states, job.tasks.length], ["FAILED", 4]);
  t.is(job.runs[0]!.reason, "task report.1 on host1: exit status 3");
});

test("the kept runs keep their tasks, the last success stays, and a series of failures is one event", async (t) => {
  const job = await Job.create(t, jobSpec({ ...YEARLY, "tswarm.schedule.keep": "6" }, { task: NO_RESTART }));
  for (const state of [COMPLETE, ...Array(8).fill(FAILED)]) {
    await job.runNow();
    await job.end(state);
  }
  const kept = [1, 4, 5, 6, 7, 8, 9];
  t.deepEqual(
    job.runs.map(({ number }) => number),
    kept,
  );
  t.deepEqual(job.tasks.map(({ jobIteration }) => jobIteration?.index).sort(), kept);
  await job.runNow();
  await job.end(COMPLETE);
  t.deepEqual(
    job.events.filter((text) => text.startsWith("job")),
    ["job report failed in run 2: task report.1 on host1: exit status 3", "job report succeeded again in run 10"],
  );
});

test("a global run has a task on each node, and a dead node holds up no later run", async (t) => {
  const job = await Job.create(t, jobSpec(YEARLY, { mode: { $case: "globalJob", value: {} } }), 3);
  const alive = job.cluster.agents.slice(0, 2);
  await job.runNow();
  await job.untilRunning(3);
  for (const task of job.running) if (alive.some(({ nodeId }) => nodeId === task.nodeId)) await job.end(COMPLETE, task);
  await job.pass(60, alive);
  await job.cluster.until("the run has ended", () => job.states !== "RUNNING");
  t.deepEqual([job.states, job.runs[0]!.reason], ["FAILED", "task report on host3: its node is down"]);
  t.is((await job.runNow()).taskIds.length, 2);
});

test("a large run gets all of its tasks, and an update frees one that no node fits", async (t) => {
  const job = await Job.create(
    t,
    jobSpec(YEARLY, { ...size(25, 25), task: { placement: { constraints: ["node.labels.a==b"] } } }),
  );
  await job.runNow();
  await job.cluster.until("all wait", () => job.tasks.filter(({ status }) => status?.err).length === 25);
  t.regex(job.runs[0]!.reason, /no suitable node/);
  await job.update(jobSpec(YEARLY, size(25, 25)));
  await job.untilRunning(25);
  t.is(job.tasks.length, 25);
});

test("the tasks of a large specification take several transactions", async (t) => {
  const runtime = { $case: "container", value: { image: "report", env: [`TEXT=${"x".repeat(100_000)}`] } } as const;
  const job = await Job.create(t, jobSpec(YEARLY, { ...size(20, 20), task: { runtime } }), 0);
  await job.runNow();
  await job.cluster.until("all are there", () => job.tasks.length >= 20);
  await job.settle();
  t.is(job.tasks.length, 20);
});

test("a task that is stopped for its volume is followed by one of the same run", async (t) => {
  const job = await Job.create(t, jobSpec(YEARLY, { task: NO_RESTART }));
  const { store } = job.cluster.manager;
  await job.runNow();
  await job.untilRunning();
  const { id } = job.running[0]!;
  await store.update((tx) => restartElsewhere(tx, id, "its volume moves", seededBytes(7), store.clock.now()));
  await job.cluster.until("another runs", () => job.running.some((task) => task.id !== id));
  await job.end(COMPLETE);
  t.deepEqual([job.states, job.runs[0]!.taskIds.length], ["SUCCEEDED", 2]);
});

test("times that have passed are shown as missed", async (t) => {
  const job = await Job.create(t, jobSpec({ "tswarm.schedule": "@hourly", "tswarm.schedule.deadline": "10m" }), 0);
  await job.settle();
  job.cluster.clock.sleep(2.5 * 3_600_000);
  await job.settle();
  t.is(job.states, "MISSED");
  t.regex(job.events.at(-1)!, /^job report missed its times from 2026-01-01T01:00:00Z to 2026-01-01T02:00:00Z: /);
});
