/** Tests the progress of a stack's service, and when its dependents may start. */
import test from "ava";
import { Service, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  RestartPolicy_RestartCondition as Restart,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
  UpdateStatus,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { DeploymentPlan } from "../../../src/api/generated/tswarm/v1/deployments.js";
import type { ServiceView } from "../../../src/operations/convergence/view.js";
import { RolloutPlanner } from "../../../src/rollout/planner.js";
import { isConditionMet, progressOf } from "../../../src/rollout/progress/service-progress.js";
import { HOST1, processService, taskOf } from "../../cli/fixtures.js";
import { failureAtOnce } from "../../operations/wait-failure.js";

const plain = processService("web", 2);
const once = Service.fromPartial({
  ...(plain as object),
  spec: { ...(plain.spec as object), task: { ...(plain.spec!.task as object), restart: { condition: Restart.NONE } } },
} as never);

function view(service: Service, tasks: readonly Task[]): ServiceView {
  const upToDate = new Set(tasks.map(({ id }) => id));
  return { service, tasks, upToDate, readyNodes: new Set([HOST1.id]), rollbackWanted: false };
}

const done = (slot: number) => taskOf(once, slot, TaskState.COMPLETE, { desiredState: TaskState.SHUTDOWN });

test("tasks that complete and are not to be restarted are a success", (t) => {
  t.like(progressOf(view(once, [done(1), taskOf(once, 2)])), { completed: 1, running: 1, wanted: 2, converged: true });
  t.like(progressOf(view(once, [done(1), done(2)])), { completed: 2, converged: true });
  t.is(failureAtOnce(view(once, [done(1), done(2)])), undefined);
  t.false(progressOf(view(once, [done(1)])).converged, "a slot has no task yet");
});

test("failed tasks, and completed tasks of a long-running service, are not a success", (t) => {
  const status = { state: TaskState.FAILED, message: "not restarted: its restart condition is none", err: "exit 3" };
  const failed = taskOf(once, 1, TaskState.FAILED, { desiredState: TaskState.SHUTDOWN, status });
  t.regex(failureAtOnce(view(once, [failed, done(2)])) ?? "", /exit 3/);
  const ended = taskOf(plain, 1, TaskState.COMPLETE, { desiredState: TaskState.SHUTDOWN });
  t.regex(failureAtOnce(view(plain, [ended])) ?? "", /has completed and is not restarted/);
});

test("the depends_on conditions started, healthy and completed are evaluated", (t) => {
  const reached = (service: Service, tasks: readonly Task[]) => {
    const progress = progressOf(view(service, tasks));
    return (["started", "healthy", "completed"] as const).filter((one) => isConditionMet(one, service, progress));
  };
  t.deepEqual(reached(plain, [taskOf(plain, 1)]), []);
  t.deepEqual(reached(plain, [taskOf(plain, 1), taskOf(plain, 2)]), ["started", "healthy"]);
  t.deepEqual(reached(once, [done(1), done(2)]), ["started", "healthy", "completed"]);
});

const failure = (name: string, count: number) =>
  Array.from({ length: count }, (_, at) =>
    taskOf(plain, 1, TaskState.FAILED, { id: `${name}${at}`, status: { state: TaskState.FAILED, err: "exit 1" } }),
  );

/** @returns what plans a round of a deployment that has created these services, and says why it has failed */
function rollout(...services: readonly Service[]) {
  const planned = services.map(({ spec }) => ({ name: spec!.annotations!.name, key: spec!.annotations!.name, spec }));
  const plan = { ...DeploymentPlan.fromPartial({ services: planned as never }), verifyMs: 1000 };
  const changes = services.map(({ id }, at) => ({ kind: "service", id, name: planned[at]!.name, action: "created" }));
  const planner = new RolloutPlanner(plan, changes);
  return (...tasks: readonly (readonly Task[])[]): string | undefined => {
    try {
      planner.next({ services: new Map(services.map((one, at) => [one.id, view(one, tasks[at]!)])), leftOver: [] }, 0);
      return undefined;
    } catch (error) {
      return (error as Error).message.replace("service web failed to start: ", "");
    }
  };
}

test("a crash loop counts as a failure once no other service is still starting", (t) => {
  const db = processService("db", 1);
  const failureWith = rollout(plain, db);
  t.is(failureWith(failure("a", 5), []), undefined, "it may need what comes");
  t.is(failureWith(failure("a", 5), [taskOf(db, 1)]), undefined, "failures of that time do not count");
  t.is(failureWith([...failure("a", 5), ...failure("b", 3)], [taskOf(db, 1)]), "task web.1 failed 3 times: exit 1");
});

test("the failure of a crash loop tells an exit with status 0 from an error", (t) => {
  const exits = [0, 1, 2].map((at) => taskOf(plain, 1, TaskState.COMPLETE, { id: `c${at}` }));
  t.regex(failureAtOnce(view(plain, exits)) ?? "", /task web\.1 exited 3 times with status 0/);
});

test("a service that cannot start does not hide the crash loop of another, and is named with it", (t) => {
  const db = processService("db", 2);
  const inMode = (mode: NonNullable<Service["spec"]>["mode"]): Service => ({ ...db, spec: { ...db.spec!, mode } });
  const job = inMode({ $case: "replicatedJob", value: { maxConcurrent: 2, totalCompletions: 2 } });
  const pending = taskOf(db, 1, TaskState.PENDING, { err: "no suitable node" });
  const beside = (service: Service, ...tasks: readonly Task[]) => rollout(plain, service)(failure("a", 3), tasks);
  const both = "task web.1 failed 3 times: exit 1; the service db does not start either: ";
  t.is(beside(db, pending, taskOf(db, 2)), `${both}no suitable node`);
  t.is(beside(job, pending, taskOf(db, 2, TaskState.COMPLETE)), `${both}no suitable node`);
  t.is(beside(inMode({ $case: "global", value: {} })), `${both}it has no task on any node`);
  t.is(beside(db, taskOf(db, 1, TaskState.PENDING)), undefined, "the scheduler has not seen it yet");
  t.is(beside(db, pending, taskOf(db, 2, TaskState.PREPARING)), undefined, "another of its tasks is on its way");
  t.is(beside(job, pending, taskOf(db, 2)), undefined, "the job's running task may make room");
  const stopping = taskOf(db, 3, TaskState.RUNNING, { desiredState: TaskState.SHUTDOWN });
  t.is(beside(db, pending, stopping), undefined, "a stopping task may make room");
});

test("an update fails at once for a privilege that no node allows, and waits for an engine", (t) => {
  const updating = { ...plain, updateStatus: UpdateStatus.fromPartial({ state: UpdateState.UPDATING }) };
  const failureWith = (advice: string) => {
    const err = `no suitable node (missing plugin on 1 node): ${advice}`;
    return failureAtOnce(view(updating, [taskOf(plain, 1, TaskState.PENDING, { err, desiredState: TaskState.READY })]));
  };
  t.is(
    failureWith("no node allows privileged containers"),
    "the update of service web cannot continue: no node allows privileged containers",
  );
  t.is(failureWith("no node runs containers: the engine does not answer"), undefined);
});
