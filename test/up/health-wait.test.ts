/** How long a deployment waits for a task that is unhealthy under Compose's meaning. */
import test from "ava";
import { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, type TaskStatus } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { DeploymentPlan } from "../../src/api/generated/tswarm/v1/deployments.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { AppliedServices } from "../../src/rollout/applied-services.js";

const annotations = { name: "db", labels: { [MEANING_LABEL]: "compose" } };
const service = Service.fromPartial({
  id: "db",
  spec: { annotations, task: {}, mode: { $case: "replicated", value: { replicas: 1 } } },
});
const err = "task: unhealthy: the check exited with status 127: curl: not found";
const UNHEALTHY = { state: TaskState.RUNNING, message: "started; unhealthy", err };
const FAILURE = {
  message: /^service db runs, but has been unhealthy for 2 minutes: .*curl: not found; correct the healthcheck/,
};

/** @param condition that of a dependent, if there is one @returns what assesses the stack at a time */
function rollout(status: Partial<TaskStatus>, condition?: string, isChanged = true) {
  const db = { name: "db", key: "db", spec: isChanged ? service.spec : undefined };
  const web = condition ? [{ name: "web", key: "web", dependsOn: [{ service: "db", condition }] }] : [];
  const plan = DeploymentPlan.fromPartial({ services: [db, ...web] });
  const applied = new AppliedServices(plan);
  applied.add(plan.services[0]!, service);
  const tasks = [
    Task.fromPartial({ id: "t", slot: 1, desiredState: TaskState.RUNNING, serviceAnnotations: annotations, status }),
  ];
  const view = { service, tasks, upToDate: new Set("t"), readyNodes: new Set<string>(), rollbackWanted: false };
  return (seconds: number) => applied.assess({ services: new Map([["db", view]]), leftOver: [] }, seconds * 1000);
}

for (const state of [TaskState.RUNNING, TaskState.STARTING]) {
  test(`a new task that is ${TaskState[state]} gets two minutes to recover`, (t) => {
    const at = rollout({ ...UNHEALTHY, state });
    for (const seconds of [0, 119]) t.false(at(seconds)[0]!.progress!.converged);
    t.throws(() => at(120), FAILURE);
  });
}

test("an unchanged service gets a warning, and fails only where its health is a condition", (t) => {
  const warning = "service db has a task that is unhealthy: the check exited with status 127: curl: not found";
  t.like(rollout(UNHEALTHY, undefined, false)(0)[0]!.progress, { converged: true, warning });
  const at = rollout(UNHEALTHY, "healthy", false);
  t.deepEqual(at(0)[1]!.waitsFor, ["db to be healthy"]);
  t.throws(() => at(120), FAILURE);
});

test("service_started waits for the container, and not for its check", (t) => {
  const starting = { state: TaskState.STARTING };
  const runtimeStatus = { $case: "container", value: { containerId: "c", pid: 7, exitCode: 0 } } as const;
  t.deepEqual(rollout(starting, "started")(0)[1]!.waitsFor, ["db to start"]);
  t.deepEqual(rollout({ ...starting, runtimeStatus }, "started")(0)[1]!.waitsFor, []);
  const at = rollout(UNHEALTHY, "started");
  for (const seconds of [0, 600]) t.deepEqual(at(seconds)[1]!.waitsFor, []);
});
