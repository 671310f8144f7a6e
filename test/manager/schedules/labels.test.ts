import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { SchedulesService } from "../../../src/api/generated/tswarm/v1/schedules.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { checkScheduleLabels } from "../../../src/manager/features/tasks/schedules/schedule-checks.js";
import { wantedSchedule } from "../../../src/manager/features/tasks/schedules/wanted-schedule.js";
import { FEATURES } from "../../../src/manager/features.js";
import { admit } from "../admitted-nodes.js";
import { nodeId, TestCluster } from "../test-cluster.js";
import { EVERY_10S, Job, jobSpec, type Labels, NO_RESTART } from "./job.js";

const ON = { readsCronjobLabels: true, cronjobTimeZone: "Europe/Berlin" };
const replicated = (replicas: number) => ({ mode: { $case: "replicated", value: { replicas } } }) as const;
const prefixed = (labels: Labels) =>
  Object.fromEntries(Object.entries(labels).map(([name, value]) => [`swarm.cronjob.${name}`, value]));
const cronjob = (labels: Labels, replicas = 0): ServiceSpec =>
  jobSpec(prefixed({ enable: "true", schedule: "*/10 * * * * *", ...labels }), replicated(replicas));

test("bad labels are refused by name, unless they are stored already", (t) => {
  const option = (name: string, value: string) => jobSpec({ ...EVERY_10S, [`tswarm.schedule.${name}`]: value });
  const cases: readonly (readonly [ServiceSpec, RegExp])[] = [
    [
      jobSpec({ "tswarm.schedule": "daily" }),
      /^label tswarm.schedule: "daily" is not a cron expression: it needs five/,
    ],
    [jobSpec(EVERY_10S, replicated(1)), /only jobs can have a schedule/],
    [jobSpec({ "tswarm.schedule.paused": "true" }), /^label tswarm.schedule.paused has no effect without a schedule/],
    [option("timezone", "UTC"), /^label tswarm.schedule.timezone is unknown; did you mean .*\.time-zone/],
    [option("time-zone", "Mars"), /"Mars" is not a time zone/],
    [option("overlap", "forbid"), /"forbid" is not skip, replace or allow/],
    [option("max-runs", "2"), /has no effect without the label tswarm.schedule.overlap=allow/],
    [option("deadline", "0"), /is not a duration of at least 1s/],
    [option("timeout", "30"), /is not a duration of at least 1s/],
    [option("keep", "101"), /is not a number from 1 to 100/],
    [option("paused", "yes"), /is not true or false/],
  ];
  for (const [spec, message] of cases) {
    t.throws(() => checkScheduleLabels(spec, undefined), { message });
    t.notThrows(() => checkScheduleLabels(spec, spec));
  }
});

test("schedules and managers that do not know them exclude each other", async (t) => {
  const { cluster, id } = await Job.create(t, jobSpec(EVERY_10S));
  const promote = (engineVersion: string) => () =>
    cluster.manager.store.view((read) =>
      checkPromotion(read, Node.fromPartial({ description: { hostname: "old", engine: { engineVersion } } }), FEATURES),
    );
  t.throws(promote("28.5.2"), { message: /runs Docker, .* uses the label tswarm.schedule/ });
  await cluster.call(ControlService.removeService, { serviceId: id });
  await admit(cluster.manager.store, nodeId(2), NodeRole.MANAGER);
  const message = /needs tswarm on all managers/;
  await t.throwsAsync(cluster.createService(jobSpec(EVERY_10S)), { message });
  await t.throwsAsync(cluster.call(SchedulesService.configureSchedules, { settings: ON }), { message });
});

test("a time limit is refused while a Docker manager could lead, also for a job that has a schedule", async (t) => {
  const job = await Job.create(t, jobSpec(EVERY_10S));
  await job.cluster.addDockerManager();
  const limited = jobSpec({ ...EVERY_10S, "tswarm.schedule.timeout": "1h" });
  await t.throwsAsync(job.update(limited), { message: /timeout needs tswarm on all managers, .* on n1 first/ });
});

test("swarm-cronjob's expressions mean what they do there, and our own label keeps its meaning", (t) => {
  const times = (spec: ServiceSpec) => {
    const { cron } = wantedSchedule(spec, { ...ON, cronjobTimeZone: "" })!.schedule!;
    const first = cron.next(Date.UTC(2026, 0, 1, 12));
    return [first, cron.next(first)].map((atMs) => new Date(atMs).toISOString().slice(5, 16)).join(" ");
  };
  const mondays = "01-05T00:00 01-12T00:00";
  const daily = "01-02T00:00 01-03T00:00";
  for (const [schedule, expected] of [
    ["0 0 */1 * 1", mondays],
    ["0 0 0 ?/1 * MON", mondays],
    ["0 0 5,*/1 * 1", mondays],
    ["0 0 ? * 1", mondays],
    ["0 0 7 * */1", "01-07T00:00 02-07T00:00"],
    ["0 0 */1 * */1", daily],
    ["0 0 1-31 * 1", daily],
    ["0 0 1/1 * 1", daily],
    ["0 0 */10 * 1", "01-05T00:00 01-11T00:00"],
    ["*/90 * * * *", "01-01T13:00 01-01T14:00"],
    ["0 3-9/48 * * *", "01-02T03:00 01-03T03:00"],
    ["0 0 */45 * *", "02-01T00:00 03-01T00:00"],
  ] as const) {
    t.is(times(cronjob({ schedule })), expected, schedule);
  }
  t.is(times(jobSpec({ "tswarm.schedule": "0 0 */1 * 1" })), daily);
});

test("a label that an earlier release has stored takes effect only with the next update", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const job = new Job(cluster, "s".repeat(25));
  await cluster.manager.store.update((tx) =>
    tx.create("service", { ...Service.fromPartial({ id: job.id }), spec: jobSpec(EVERY_10S) }),
  );
  await job.end(TaskState.COMPLETE);
  await job.pass(15);
  t.regex((await job.status())!.problem, /run "tsctl service update --force report"$/);
  await job.update(jobSpec(EVERY_10S));
  t.is(job.tasks.length, 1);
  await job.pass(5);
  t.deepEqual([job.states, job.tasks.length], ["RUNNING", 2]);
});

test("swarm-cronjob's labels become a schedule, or a problem", (t) => {
  const of = (labels: Labels, replicas = 0) => wantedSchedule(cronjob(labels, replicas), ON);
  t.like(of({}), {
    problem: "",
    size: { completions: 1 },
    schedule: { overlap: "replace", cron: { timeZone: "Europe/Berlin" } },
  });
  t.like(of({ schedule: "CRON_TZ=Asia/Tokyo @daily", "skip-running": "1", replicas: "3" }), {
    size: { completions: 3 },
    schedule: { overlap: "skip", cron: { timeZone: "Asia/Tokyo", expression: "@daily" } },
  });
  t.like(of({ enable: "false" }), { isEnabled: false, schedule: { isPaused: true } });
  const problems = [
    [of({ schedule: "0 25 * * *" }), false, /^label swarm.cronjob.schedule: .* 25 is out of range/],
    [of({ enable: "yes" }), false, /enable: "yes" is not true or false/],
    [of({ replicas: "0" }), false, /replicas: "0" is not a number/],
    [of({}, 1), false, /the service runs all the time/],
    [of({ "query-registry": "true" }), true, /query-registry has no effect/],
    [of({ "registry-auth": "true" }), true, /--with-registry-auth/],
    [of({ timeout: "1h" }), true, /swarm.cronjob.timeout is unknown/],
  ] as const;
  for (const [wanted, isScheduled, problem] of problems) {
    t.regex(wanted!.problem, problem);
    t.is(wanted!.schedule !== undefined, isScheduled);
  }
});

test("swarm-cronjob's services run after the switch, and are handed back when it is off", async (t) => {
  const spec = { ...cronjob({ replicas: "2", "skip-running": "true" }), task: jobSpec({}, { task: NO_RESTART }).task };
  const job = await Job.create(t, spec);
  const { cluster } = job;
  const configure = (readsCronjobLabels: boolean) =>
    cluster.call(SchedulesService.configureSchedules, { settings: { ...ON, readsCronjobLabels } });
  const task = { runtime: { $case: "container", value: { image: "crazymax/swarm-cronjob:1.14" } } } as const;
  const scheduler = await cluster.createService(jobSpec({}, { ...replicated(1), annotations: { name: "cron" }, task }));
  await t.throwsAsync(configure(true), { message: /service cron runs swarm-cronjob/ });
  await cluster.call(ControlService.removeService, { serviceId: scheduler.id });
  // This is how swarm-cronjob starts a run.
  await job.update({ ...spec, ...replicated(1) });
  await job.pass(15);
  await job.untilRunning();
  t.deepEqual([await job.status(), await configure(true)], [undefined, { warnings: [] }]);
  await job.pass(5);
  t.is(job.states, "SKIPPED", "its last run is still under way");
  await job.end(TaskState.COMPLETE);
  await job.pass(10);
  await job.untilRunning(2);
  for (const one of job.running) await job.end(TaskState.COMPLETE, one);
  await configure(false);
  await job.pass(20);
  t.deepEqual([job.states, job.tasks.length], ["SKIPPED SUCCEEDED", 3]);
  await job.update({ ...spec, ...replicated(1), task: { ...spec.task!, forceUpdate: 1 } });
  await job.untilRunning();
  t.deepEqual([job.running[0]!.jobIteration, await job.status()], [undefined, undefined]);
});
