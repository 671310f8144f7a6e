/** Tests the sampler on the cgroups of real tasks. The test sets the times of the samples. */
import test from "ava";
import { UsageSampler } from "../../../src/agent/usage/usage-sampler.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { UsageHistoryRequest } from "../../../src/api/generated/tswarm/v1/usage.js";
import { makeTaskBed, processTask } from "./task-bed.js";

function running(task: Task, pid: number): Task {
  return Task.fromPartial({
    ...task,
    status: { state: TaskState.RUNNING, runtimeStatus: { $case: "container", value: { pid } } },
  });
}

test("kills and refused forks are counted, and a service's graph outlasts its task", async (t) => {
  const bed = makeTaskBed(t);
  let tasks: readonly Task[] = [];
  const newSampler = () => new UsageSampler({ tasks: () => tasks, disks: () => [] });
  const sampler = newSampler();
  sampler.sample(0);
  const script = "tail /dev/zero; sh -c 'for i in 1 2 3 4 5 6 7 8; do sleep 600 & done'; echo ready; exec sleep 600";
  const spec = [["sh", "-c", script], { pidsLimit: 6 }, { limits: { memoryBytes: 2 ** 25 }, swapBytes: 0 }] as const;
  const controller = bed.controller(...spec);
  await controller.prepare();
  tasks = [running(processTask(controller.id, ...spec), (await controller.start(bed.sandbox)).pid)];
  await bed.said(controller.id, "ready");
  sampler.sample(10_000);
  const { resources, unchecked } = sampler.report(12_000);
  const measured = resources!.tasks[0]!;
  t.deepEqual(unchecked, []);
  t.like(measured, { killed: { ageMs: 2000 }, forksRefused: { ageMs: 2000 }, throttledPercent: 0 });
  t.true(measured.oomKills >= 1 && measured.memoryBytes > 0 && measured.memoryBytes <= 2 ** 25);
  t.is(resources!.host!.killing, undefined);

  const restarted = newSampler();
  for (const nowMs of [0, 10_000]) restarted.sample(nowMs);
  t.like(
    restarted.report().resources!.tasks[0],
    { oomKills: measured.oomKills, killed: undefined },
    "old kills are no news",
  );

  await controller.terminate();
  await controller.remove();
  sampler.sample(20_000);
  tasks = [];
  sampler.sample(30_000);
  const history = sampler.history(UsageHistoryRequest.fromPartial({ serviceSteps: 360, taskSteps: 360 }));
  t.deepEqual([history.tasks, history.taskGraphs, history.unchecked], [[], {}, []]);
  t.deepEqual(history.serviceGraphs.service!.memoryBytes.slice(-3), [measured.memoryBytes, Number.NaN, Number.NaN]);
  t.throws(() => sampler.history(UsageHistoryRequest.fromPartial({ hostSteps: 361 })), { message: /at most 360/ });
});

test("a task without cgroups of its own is named as not measured", (t) => {
  const sampler = new UsageSampler({
    tasks: () => [running(processTask("no-such-id", []), process.pid)],
    disks: () => [],
  });
  for (const nowMs of [0, 10_000]) sampler.sample(nowMs);
  t.deepEqual(sampler.report().unchecked, ["cannot measure task no-such-id: tswarmd cannot find the task's cgroup"]);
});

test("the full /dev/shm of a process is seen", async (t) => {
  const bed = makeTaskBed(t);
  const command = ["sh", "-c", "head -c 70M /dev/zero >/dev/shm/a; echo ready; exec sleep 600"];
  const controller = bed.controller(command);
  await controller.prepare();
  const task = running(processTask(controller.id, command), (await controller.start(bed.sandbox)).pid);
  await bed.said(controller.id, "ready");
  const sampler = new UsageSampler({ tasks: () => [task], disks: () => [] });
  for (const nowMs of [0, 10_000, 20_000]) {
    sampler.sample(nowMs);
    await sampler.settled();
  }
  t.like(sampler.report(), {
    unchecked: [],
    resources: { tasks: [{ shm: { usedBytes: 2 ** 26, sizeBytes: 2 ** 26 } }] },
  });
});
