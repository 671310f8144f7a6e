/** Pre-start steps through a whole manager, with agents that speak the real protocol. The tests decide how each step ends. */

import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  NodeRole,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HistoryService } from "../../../src/api/generated/tswarm/v1/history.js";
import { ServiceImagesService } from "../../../src/api/generated/tswarm/v1/service_images.js";
import { PRE_START_LABEL, writePreStart } from "../../../src/model/hooks/pre-start.js";
import { OUTSIDE_ENDS } from "../../../src/model/status/failure-reasons.js";
import { containerOf } from "../../../src/model/workload.js";
import { admit } from "../admitted-nodes.js";
import { nodeId, type PartialServiceSpec, processService, TestCluster } from "../test-cluster.js";

function app(version: string, steps: readonly string[], more: PartialServiceSpec = {}): ServiceSpec {
  const labels = steps.length > 0 ? { [PRE_START_LABEL]: writePreStart(steps.map((one) => ({ command: [one] }))) } : {};
  return ServiceSpec.fromPartial({
    annotations: { name: "app", labels },
    mode: { $case: "replicated", value: { replicas: 2 } },
    task: { runtime: { $case: "container", value: { image: "app", env: [version] } } },
    ...more,
  });
}

const versionOf = ({ spec }: Task): string | undefined => containerOf(spec)?.env[0];
const replicas = (count: number) => ({ mode: { $case: "replicated", value: { replicas: count } } }) as const;

/** One service in a cluster. */
class App {
  private constructor(
    readonly cluster: TestCluster,
    readonly id: string,
  ) {}

  static async create(t: ExecutionContext, spec: ServiceSpec, nodes = 1): Promise<App> {
    const cluster = await TestCluster.start(t, nodes);
    return new App(cluster, (await cluster.createService(spec)).id);
  }

  /** Creates v1 without steps, and updates it to v2 with a step, which runs. */
  static async updating(t: ExecutionContext, more: PartialServiceSpec = {}, nodes = 1): Promise<App> {
    const one = await App.create(t, app("v1", [], more), nodes);
    await one.cluster.untilRunning(one.id, 2);
    await one.update(app("v2", ["migrate"], more));
    await one.step("v2 migrate");
    return one;
  }

  get job(): Service | undefined {
    return this.cluster.manager.store.view((read) => read.find("service", "name", "app-pre-start"))[0];
  }

  get status(): string {
    const status = this.cluster.service(this.id)?.updateStatus;
    return status ? `${UpdateState[status.state]}: ${status.message}` : "";
  }

  /** The version and the command of every step that was created and is still in the history. */
  get steps(): readonly string[] {
    return this.cluster.tasks(this.job?.id ?? "none").map(stepName);
  }

  get versions(): readonly (string | undefined)[] {
    return this.cluster.tasks(this.id).map(versionOf);
  }

  async update(spec: ServiceSpec): Promise<void> {
    await this.cluster.updateService(this.id, () => spec);
  }

  async rollBack(): Promise<void> {
    await this.cluster.manager.idle();
    const serviceVersion = this.cluster.service(this.id)!.meta?.version;
    await this.cluster.call(ControlService.updateService, {
      serviceId: this.id,
      serviceVersion,
      spec: undefined,
      rollback: 1,
    });
  }

  async rollBackTo(revision: number): Promise<void> {
    await this.cluster.manager.idle();
    const serviceVersion = this.cluster.service(this.id)!.meta?.version;
    await this.cluster.call(HistoryService.rollBack, { serviceId: this.id, serviceVersion, revision });
  }

  /** Waits until a step runs. */
  async step(name: string, isNew: (task: Task) => boolean = () => true): Promise<Task> {
    const find = () =>
      this.cluster
        .tasks(this.job?.id ?? "none")
        .find((task) => task.status?.state === TaskState.RUNNING && stepName(task) === name && isNew(task));
    await this.cluster.until(`step ${name} runs`, () => find() !== undefined);
    await this.cluster.manager.idle();
    return find()!;
  }

  async end(name: string, state: TaskState): Promise<void> {
    await this.report(await this.step(name), state);
  }

  async report(task: Task, state: TaskState): Promise<void> {
    const agent = this.cluster.agents.find((one) => one.nodeId === task.nodeId)!;
    await agent.report(task.id, state, state === TaskState.FAILED ? "exit status 3" : "");
    const stored = () => this.cluster.tasks(task.serviceId).find(({ id }) => id === task.id);
    await this.cluster.until("the report is stored", () => stored()?.status?.state === state);
    await this.cluster.manager.idle();
  }

  async untilAllRun(version: string, count = 2): Promise<void> {
    const running = () => this.cluster.running(this.id).map(versionOf).join();
    await this.cluster.until(`${version} runs`, () => running() === Array(count).fill(version).join());
    await this.cluster.manager.idle();
  }
}

function stepName(task: Task): string {
  return `${versionOf(task)} ${containerOf(task.spec)?.args.join(" ")}`;
}

test("a new service has no task until its steps have passed, one after the other", async (t) => {
  const one = await App.create(t, app("v1", ["first", "second"]));
  await one.step("v1 first");
  t.is(one.status, "UPDATING: pre-start step 1 of 2 is running as app-pre-start");
  t.deepEqual(one.steps, ["v1 first"]);
  await one.end("v1 first", TaskState.COMPLETE);
  await one.step("v1 second");
  t.deepEqual(one.versions, []);
  await one.end("v1 second", TaskState.COMPLETE);
  await one.untilAllRun("v1");
  t.is(one.status, "");
});

test("steps run once for a version: not for scaling, placement, restarts or a rollback, but for a forced update", async (t) => {
  const one = await App.updating(t);
  t.deepEqual(one.versions, ["v1", "v1"]);
  await one.end("v2 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v2");
  const placed = (spec: ServiceSpec): ServiceSpec =>
    ServiceSpec.fromPartial({ ...spec, task: { ...spec.task, placement: { constraints: ["node.hostname==host1"] } } });
  await one.update(placed(app("v2", ["migrate"], replicas(3))));
  await one.untilAllRun("v2", 3);
  await one.report(one.cluster.running(one.id)[0]!, TaskState.FAILED);
  await one.cluster.pass(5000);
  await one.untilAllRun("v2", 3);
  t.deepEqual(one.steps, ["v2 migrate"]);
  await one.cluster.pass(5000);

  await one.update(app("v3", ["migrate"]));
  await one.end("v3 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v3");
  await one.rollBack();
  await one.untilAllRun("v2", 3);
  t.deepEqual(one.steps, ["v2 migrate", "v3 migrate"]);

  await one.cluster.updateService(one.id, (spec) => ({ ...spec, task: { ...spec.task!, forceUpdate: 1 } }));
  await one.step("v2 migrate");
});

test("a failed step pauses the update; restarts and new replicas have the old version; an update tries again", async (t) => {
  const one = await App.updating(t, { update: { parallelism: 1, failureAction: FailureAction.CONTINUE } });
  const before = one.cluster.running(one.id);
  await one.end("v2 migrate", TaskState.FAILED);
  await one.cluster.pass(60_000);
  t.is(
    one.status,
    'PAUSED: update paused because pre-start step 1 of 1 failed: exit status 3; see "service logs app-pre-start"',
  );
  t.deepEqual(one.cluster.running(one.id), before);
  t.deepEqual(one.steps, ["v2 migrate"]);

  await one.report(before[0]!, TaskState.FAILED);
  await one.cluster.pass(5000);
  await one.untilAllRun("v1");
  await one.update(app("v2", ["migrate"], replicas(3)));
  await one.untilAllRun("v1", 3);
  t.false(one.versions.includes("v2"));
  await one.end("v2 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v2", 3);
});

test("a step whose pull fails is tried three times", async (t) => {
  const one = await App.create(t, app("v1", []));
  await one.untilAllRun("v1");
  const agent = one.cluster.agents[0]!;
  const rejected = () =>
    one.cluster.tasks(one.job?.id ?? "").filter(({ status }) => status?.state === TaskState.REJECTED);
  const untilRejected = async (count: number) => {
    await one.cluster.until(`${count} steps are rejected`, () => rejected().length === count);
    await one.cluster.manager.idle();
  };
  agent.outcome = (task) => (versionOf(task) === "v1" ? TaskState.RUNNING : TaskState.REJECTED);
  await one.update(app("v2", ["migrate"]));
  for (const count of [1, 2]) {
    await untilRejected(count);
    t.regex(one.status, /^UPDATING/);
    await one.cluster.pass(5000);
  }
  await untilRejected(3);
  await one.cluster.pass(60_000);
  t.regex(one.status, /^PAUSED: update paused because pre-start step 1 of 1 failed/);
  t.is(one.steps.length, 3);
});

test("a retry begins with the step that failed", async (t) => {
  const one = await App.create(t, app("v1", ["first", "second"]));
  await one.end("v1 first", TaskState.COMPLETE);
  await one.end("v1 second", TaskState.FAILED);
  await one.update(app("v1", ["first", "second"]));
  await one.end("v1 second", TaskState.COMPLETE);
  await one.untilAllRun("v1");
  t.deepEqual(one.steps, ["v1 first", "v1 second", "v1 second"]);
});

test("the failure action rollback restores the old version without replacing a task, and keeps the step's job", async (t) => {
  const one = await App.updating(t, { update: { parallelism: 1, failureAction: FailureAction.ROLLBACK } });
  const before = one.cluster.running(one.id);
  await one.end("v2 migrate", TaskState.FAILED);
  await one.cluster.until("it is rolled back", () => one.status.startsWith("ROLLBACK_COMPLETED"));
  t.deepEqual(one.cluster.running(one.id), before);
  t.deepEqual(one.steps, ["v2 migrate"]);
});

test("a version that never ran is no target of a rollback, and sending the previous version again is one", async (t) => {
  const one = await App.create(t, app("v1", ["migrate"]));
  await one.end("v1 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v1");
  for (const version of ["v2", "v3"]) {
    await one.update(app(version, ["migrate"]));
    await one.end(`${version} migrate`, TaskState.FAILED);
  }
  t.deepEqual(containerOf(one.cluster.service(one.id)?.previousSpec?.task)?.env, ["v1"]);
  await one.update(app("v1", ["migrate"]));
  await one.cluster.manager.idle();
  t.is(one.status, "");
  t.deepEqual(one.steps, ["v1 migrate", "v2 migrate", "v3 migrate"]);
  t.deepEqual(one.versions, ["v1", "v1"]);
});

test("a rollback to a version whose steps never passed runs them", async (t) => {
  const one = await App.updating(t);
  await one.end("v2 migrate", TaskState.FAILED);
  await one.rollBack();
  await one.rollBack();
  await one.step("v2 migrate");
  t.deepEqual(one.versions, ["v1", "v1"]);
  await one.end("v2 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v2");
});

test("a step that runs is not stopped by the next version, nor by the progress deadline", async (t) => {
  const one = await App.updating(t);
  await one.cluster.pass(600_000);
  t.regex(one.status, /^PAUSED: update paused after no progress for 10m: pre-start step 1 of 1 is still running/);
  await one.update(app("v3", ["migrate"]));
  await one.cluster.manager.idle();
  t.regex(
    one.status,
    /a step of an earlier version is still running; to stop that step, run "tsctl service rm app-pre-start"/,
  );
  t.is((await one.step("v2 migrate")).desiredState, TaskState.COMPLETE);
  await one.end("v2 migrate", TaskState.COMPLETE);
  await one.end("v3 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v3");
  t.false(one.versions.includes("v2"));
});

test("a step that has not begun when its version is rolled back never begins", async (t) => {
  const one = await App.create(t, app("v1", []));
  await one.untilAllRun("v1");
  const spec = app("v2", ["migrate"]);
  await one.update(
    ServiceSpec.fromPartial({ ...spec, task: { ...spec.task, placement: { constraints: ["node.hostname==host2"] } } }),
  );
  await one.cluster.until("it says why the step waits", () =>
    /step 1 of 1 is waiting: no suitable node/.test(one.status),
  );
  await one.rollBack();
  await one.cluster.until("the step is cancelled", () => one.steps.length === 0);
  await one.cluster.join(2);
  await one.cluster.manager.idle();
  t.deepEqual(one.steps, []);
});

test("a step whose node is lost runs again on another", async (t) => {
  const one = await App.updating(t, {}, 2);
  const first = await one.step("v2 migrate");
  await one.cluster.pass(
    60_000,
    one.cluster.agents.filter((agent) => agent.nodeId !== first.nodeId),
  );
  await one.cluster.pass(
    120_000,
    one.cluster.agents.filter((agent) => agent.nodeId !== first.nodeId),
  );
  await one.report(await one.step("v2 migrate", ({ id }) => id !== first.id), TaskState.COMPLETE);
  await one.cluster.until("v2 runs", () => one.cluster.running(one.id).some((task) => versionOf(task) === "v2"));
  t.regex(one.status, /update in progress/);
});

test("a step that a restart of its engine ends runs again, and pauses nothing", async (t) => {
  const one = await App.updating(t);
  const first = await one.step("v2 migrate");
  await one.cluster.agents[0]!.report(first.id, TaskState.FAILED, `app-pre-start.1: ${OUTSIDE_ENDS.engineStopped}`);
  await one.step("v2 migrate", ({ id }) => id !== first.id);
  t.regex(one.status, /^UPDATING/);
});

test("removing the job fails the step, and removing the service or its steps removes the job", async (t) => {
  const one = await App.updating(t);
  await one.cluster.call(ControlService.removeService, { serviceId: one.job!.id });
  await one.cluster.manager.idle();
  t.is(one.status, "PAUSED: update paused because the job of pre-start step 1 of 1 was removed");
  await one.update(app("v2", ["migrate"]));
  await one.end("v2 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v2");
  await one.update(app("v2", []));
  await one.untilAllRun("v2");
  t.is(one.job, undefined);

  await one.update(app("v3", ["migrate"]));
  await one.step("v3 migrate");
  await one.cluster.call(ControlService.removeService, { serviceId: one.id });
  t.deepEqual(
    one.cluster.manager.store.view((read) => [
      ...read.all("service"),
      ...read.find("resource", "kind", "tswarm.pre-start"),
    ]),
    [],
  );
});

test("steps that cannot run are refused, and so are all steps while a manager would skip them", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const labelled = (text: string, spec = app("v1", [])): ServiceSpec => ({
    ...spec,
    annotations: { name: "app", labels: { [PRE_START_LABEL]: text }, indices: [] },
  });
  const job = app("v1", [], { mode: { $case: "globalJob", value: {} } });
  const cases: readonly (readonly [ServiceSpec, RegExp])[] = [
    [labelled("[{"), /label tswarm.pre-start: the value is not valid JSON/],
    [labelled("migrate", job), /jobs cannot have pre-start steps/],
    [labelled('[{"image":"tool"}]', processService("app", 1)), /step 1: image and privileged are for containers/],
    [labelled('[{"command":"a","working_dir":"here"}]', processService("app", 1)), /step 1: .*not an absolute path/],
  ];
  for (const [spec, message] of cases) await t.throwsAsync(cluster.createService(spec), { message });
  await admit(cluster.manager.store, nodeId(2), NodeRole.MANAGER);
  await t.throwsAsync(cluster.createService(labelled("migrate")), {
    message: /needs tswarm on all managers/,
  });
});

test("a rollback to an older revision skips its steps, unless it never passed them", async (t) => {
  const one = await App.updating(t);
  await one.end("v2 migrate", TaskState.FAILED);
  for (const version of ["v3", "v4", "v5"]) {
    await one.update(app(version, ["migrate"]));
    await one.end(`${version} migrate`, TaskState.COMPLETE);
    await one.untilAllRun(version);
  }
  const before = one.steps;
  await one.rollBackTo(3);
  await one.untilAllRun("v3");
  t.deepEqual(one.steps, before);

  await one.rollBackTo(2);
  await one.step("v2 migrate");
  t.false(one.versions.includes("v2"));
  await one.end("v2 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v2");
});

test("scaling after a failed step keeps the pause, and does not run the step again", async (t) => {
  const one = await App.updating(t);
  await one.end("v2 migrate", TaskState.FAILED);
  for (const count of [3, 1]) {
    await one.update(app("v2", ["migrate"], replicas(count)));
    await one.untilAllRun("v1", count);
    t.regex(one.status, /^PAUSED/);
  }
  t.deepEqual(one.steps, ["v2 migrate"]);
});

test("the undoing of a deployment skips the steps, but only for the version that it names", async (t) => {
  const one = await App.create(t, app("v1", ["migrate"]));
  const undo = (spec: ServiceSpec) => {
    const write = { serviceId: one.id, serviceVersion: one.cluster.service(one.id)!.meta?.version, spec, resolve: 0 };
    return one.cluster.call(ServiceImagesService.update, { ...write, restoredSpecVersion: { index: 0 } });
  };
  await one.end("v1 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v1");
  await one.update(app("v2", ["migrate"]));
  await one.end("v2 migrate", TaskState.COMPLETE);
  await one.untilAllRun("v2");
  await one.cluster.pass(6000);
  await one.update(app("v2", ["migrate"], replicas(3)));
  await one.untilAllRun("v2", 3);
  await undo(app("v1", ["migrate"]));
  await one.untilAllRun("v1");
  t.regex(one.status, /^ROLLBACK_STARTED/);
  await undo(app("v3", ["migrate"]));
  await one.step("v3 migrate");
  t.deepEqual(one.steps, ["v1 migrate", "v2 migrate", "v3 migrate"]);
});
