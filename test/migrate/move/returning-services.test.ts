import test from "ava";
import { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { missingServices, runningCounts } from "../../../src/migrate/move/returning-services.js";

function service(id: string, replicas: number, condition = RestartCondition.ANY): Service {
  const mode = { $case: "replicated", value: { replicas } } as const;
  return Service.fromPartial({ id, spec: { annotations: { name: id }, mode, task: { restart: { condition } } } });
}

function task(serviceId: string, nodeId: string, state = TaskState.RUNNING, err = ""): Task {
  return Task.fromPartial({ serviceId, nodeId, desiredState: TaskState.RUNNING, status: { state, err } });
}

test("counts the services that run on the node and return after a drain", (t) => {
  const services = [service("web", 3), service("away", 1), service("once", 1, RestartCondition.NONE)];
  const tasks = [
    task("web", "a"),
    task("web", "b"),
    task("web", "", TaskState.PENDING),
    task("away", "b"),
    task("once", "a"),
  ];
  t.deepEqual(runningCounts({ services, tasks }, "a"), { web: 2 });
});

test("names a service that lacks a task, but none that was scaled down or removed meanwhile", (t) => {
  const services = [service("db", 1), service("web", 1)];
  const tasks = [task("db", "", TaskState.PENDING, "no suitable node"), task("web", "b")];
  t.deepEqual(missingServices({ services, tasks }, { db: 1, web: 3, gone: 1 }), [
    "db (0 of 1 tasks: no suitable node)",
  ]);
});
