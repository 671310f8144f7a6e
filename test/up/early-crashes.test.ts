/** What a crash means that pauses an update while the same release restarts a database. */
import test from "ava";
import { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  Mount_Type as MountType,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { DeploymentPlan } from "../../src/api/generated/tswarm/v1/deployments.js";
import { startedUpdate } from "../../src/model/status/update-report.js";
import { AppliedServices } from "../../src/rollout/applied-services.js";

const { FAILED, RUNNING, SHUTDOWN } = TaskState;
const PAUSED = { message: /paused/ };

function serviceOf(name: string, hasVolume: boolean, labels: Record<string, string> = {}): Service {
  const mounts = hasVolume ? [{ type: MountType.VOLUME, source: name, target: "/data" }] : [];
  const task = { runtime: { $case: "container", value: { image: name, mounts } } } as const;
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  return Service.fromPartial({ id: name, spec: { annotations: { name, labels }, task, mode } });
}

function taskOf(id: string, state: TaskState): Task {
  const status = { state, err: state === FAILED ? "task: non-zero exit (1)" : "" };
  return Task.fromPartial({ id, slot: 1, desiredState: state === FAILED ? SHUTDOWN : RUNNING, status });
}

/** @returns what assesses the stack at a time, given the states of the new tasks of "web", the oldest first */
function rollout({ restartsDatabase = true, hasOwnVolume = false } = {}) {
  const db = serviceOf("db", true);
  const written = serviceOf("web", hasOwnVolume, {});
  const cause = { kind: "task-failed", taskId: "0" } as const;
  const web = { ...written, updateStatus: startedUpdate(UpdateState.PAUSED, { kind: "paused", cause }, 0) };
  const plan = DeploymentPlan.fromPartial({
    services: [
      { name: "web", key: "web", spec: web.spec },
      { name: "db", key: "db", spec: restartsDatabase ? db.spec : undefined },
    ],
  });
  const applied = new AppliedServices(plan);
  applied.add(plan.services[0]!, written);
  applied.add(plan.services[1]!, db);
  const viewOf = (service: Service, tasks: readonly Task[]) => {
    const upToDate = new Set(tasks.map(({ id }) => id));
    return [service.id, { service, tasks, upToDate, readyNodes: new Set<string>(), rollbackWanted: false }] as const;
  };
  return (seconds: number, ...states: readonly TaskState[]) => {
    const tasks = states.map((state, at) => taskOf(String(at), state));
    const services = new Map([viewOf(web, tasks), viewOf(db, [taskOf("db", RUNNING)])]);
    const [state] = applied.assess({ services, leftOver: [] }, seconds * 1000);
    const { services: resumed, dueMs } = applied.resumptions(seconds * 1000);
    return { converged: state!.progress!.converged, resumed: resumed.map(({ id }) => id), dueMs };
  };
}

test("the update goes on once a later task has run for as long as updates are monitored", (t) => {
  const at = rollout();
  t.deepEqual(at(0, FAILED), { converged: false, resumed: [], dueMs: Number.POSITIVE_INFINITY });
  t.deepEqual(at(5, FAILED, RUNNING), { converged: false, resumed: [], dueMs: 5000 });
  t.like(at(10, FAILED, FAILED, RUNNING), { resumed: { length: 0 }, dueMs: 5000 });
  t.like(at(15, FAILED, FAILED, RUNNING), { converged: false, resumed: ["web"] });
});

test("a crash loop fails the release", (t) => {
  const at = rollout();
  at(0, FAILED);
  at(5, FAILED, FAILED);
  t.throws(() => at(10, FAILED, FAILED, FAILED), { message: /failed 3 times/ });
});

test("the first crash fails it without a restart of another service's volume", (t) => {
  t.throws(() => rollout({ restartsDatabase: false })(0, FAILED), PAUSED);
  t.throws(() => rollout({ restartsDatabase: false, hasOwnVolume: true })(0, FAILED), PAUSED);
});
