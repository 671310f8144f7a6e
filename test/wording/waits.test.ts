/** A leader whose sentences are nonsense keeps tasks waiting. Clients must find the same reasons as with a real one. */
import test, { type ExecutionContext } from "ava";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { refusedFields, taskRefusal, withHiddenError } from "../../src/model/status/task-report.js";
import {
  hasFailedAtStep,
  readUpdateFailure,
  startedUpdate,
  type UpdateReport,
} from "../../src/model/status/update-report.js";
import { assess, endedUpdate } from "../../src/operations/convergence/assess.js";
import { slotReason } from "../../src/operations/convergence/view.js";
import { holdOf } from "../../src/operations/volumes/waiting-task.js";
import { failureOf } from "../../src/rollout/deployment-run.js";
import { deployedService, serviceState } from "../../src/rollout/progress-messages.js";
import { RolloutError } from "../../src/rollout/steps.js";
import { processService, taskOf } from "../cli/fixtures.js";
import * as real from "../manager/volumes/volume-world.js";
import { garbled } from "./garbled.js";

async function waitingTasks(t: ExecutionContext, { VolumeWorld }: typeof real): Promise<readonly Task[]> {
  const world = await VolumeWorld.of(t, ["a"]);
  await world.deploy("db");
  world.slow.add(world.running("db")[0]!.id);
  await world.deploy("db", { image: "two" });
  await world.deploy("edge", { volumes: [], endpoint: { ports: [{ targetPort: 80 }] } });
  await world.deploy("far", { volumes: [], owner: "db", task: real.on("b") });
  await world.deploy("root", { volumes: [], task: real.on("b") });
  const tasks = ["db", "edge", "far", "root"].flatMap((name) =>
    world.store.view((read) => read.find("task", "service", world.idOf(name))),
  );
  return tasks.filter(({ id }) => !world.slow.has(id)).map((task) => Task.decode(Task.encode(task).finish()));
}

test("no decision depends on the words for why a task waits", async (t) => {
  const decide = (task: Task) => holdOf(task)?.kind ?? taskRefusal(task.status).kind;
  const stored = (await waitingTasks(t, real)).map((task) => ({
    ...task,
    status: { ...task.status!, report: undefined },
  }));
  const nonsense = await waitingTasks(t, await garbled("test/manager/volumes/volume-world.ts"));
  for (const tasks of [stored, nonsense]) {
    t.deepEqual(tasks.map(decide), ["predecessor", "no-ingress", "misfit", "no-node"]);
    t.like(slotReason(tasks[0]!, undefined), { reasonKind: "hold", isAdvice: true });
  }
});

test("no decision depends on the words in which the leader tells of a deployment", (t) => {
  const view = (state: UpdateState, report: UpdateReport) => {
    const service = { ...processService("web", 1), updateStatus: startedUpdate(state, report, 0) };
    const none = new Set<string>();
    return { service, tasks: [taskOf(service, 1)], upToDate: none, readyNodes: none, rollbackWanted: false };
  };
  const wait = { kind: "budget", member: "web.1", text: "xyzzy" } as const;
  const progress = assess(view(UpdateState.UPDATING, { kind: "updating", wait }));
  t.true(serviceState(deployedService({ name: "web", progress, waitsFor: [] })).progress!.slots[0]!.isAdvice);
  const paused = view(UpdateState.PAUSED, { kind: "paused", cause: { kind: "step-removed", step: 1, steps: 1 } });
  const error = new RolloutError("xyzzy", "web", undefined, false, endedUpdate(paused));
  t.true(hasFailedAtStep(readUpdateFailure(failureOf(error)).report));
});

test("a refusal is ignored if it has an unknown kind, and dropped if a value in it is hidden", (t) => {
  const { status } = Task.fromPartial({ status: refusedFields("", { kind: "no-subnet", network: "secret" }) });
  const { report } = Task.fromPartial({ status: { report: { ...status!.report, refusal: { kind: "new" } } } }).status!;
  t.is(taskRefusal({ ...status!, report }).kind, "no-subnet");
  t.notRegex(JSON.stringify(withHiddenError(status!, status!.err.replace("secret", "***"))), /secret/);
});
