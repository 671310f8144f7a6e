import test from "ava";
import { Cluster, Service, type Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount,
  Mount_Type as MountType,
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { nextStep, planSpread, type Spread } from "../../src/migrate/spread-plan.js";
import { ready, reserves, runs, type TaskFields } from "../manager/scheduler/sample-cluster.js";

type ServiceFields = NonNullable<Parameters<typeof Service.fromPartial>[0]>;
type TaskSpecFields = NonNullable<ServiceFields["spec"]>["task"];

/** Plans for the node "new", with so many tasks of one service on each node. */
function plan(
  counts: Readonly<Record<string, number>>,
  task: TaskSpecFields = {},
  more: ServiceFields = {},
): Spread | undefined {
  const places = Object.entries(counts).flatMap(([nodeId, count]) => Array<string>(count).fill(nodeId));
  const tasks = places.map((nodeId, at) => runs(`t${at + 1}`, nodeId, { slot: at + 1 }));
  const spec = ServiceSpec.fromPartial({
    mode: { $case: "replicated", value: { replicas: tasks.length } },
    task,
    ...more.spec,
  });
  const service = Service.fromPartial({ id: "web", specVersion: { index: 1 }, ...more, spec });
  const nodes = Object.keys(counts).map((id) => ready(id));
  return planSpread({ cluster: Cluster.fromPartial({}), nodes, services: [service], tasks }, "new")[0];
}

const mounting = (mount: Parameters<typeof Mount.fromPartial>[0]): TaskSpecFields => ({
  runtime: { $case: "container", value: { mounts: [Mount.fromPartial({ target: "/data", ...mount })] } },
});
const volume = (source: string, name = "", options = {}) =>
  mounting({ type: MountType.VOLUME, source, volumeOptions: { driverConfig: { name, options } } });
const UNEVEN = { a: 3, b: 3, new: 0 };

for (const [title, spread, targets] of [
  ["an empty node gets its share", plan(UNEVEN), ["new", "new"]],
  ["a difference of one moves nothing", plan({ a: 1, b: 1, new: 0 }), undefined],
  ["one replica stays", plan({ a: 1, new: 0 }), undefined],
  ["two replicas on one node are parted", plan({ a: 2, new: 0 }), ["new"]],
  ["other nodes are not balanced for their own sake", plan({ a: 4, b: 0, new: 2 }), undefined],
  ["an emptier node is served first", plan({ a: 5, b: 0, new: 1 }), ["b", "b", "new"]],
  ["a constraint excludes the node", plan(UNEVEN, { placement: { constraints: ["node.id!=new"] } }), undefined],
  ["the node has no room", plan(UNEVEN, reserves(5e9)), undefined],
  ["the limit of replicas on a node holds", plan(UNEVEN, { placement: { maxReplicas: 1 } }), ["new"]],
  ["a global service has no share", plan(UNEVEN, {}, { spec: { mode: { $case: "global", value: {} } } }), undefined],
] as const) {
  test(`spreading: ${title}`, (t) => {
    t.deepEqual(spread?.moves.map(({ to }) => to).sort(), targets && [...targets]);
  });
}

const KEEPS_DATA = "its tasks keep data on their nodes in /data";
for (const [title, task, obstacle] of [
  ["a named volume", volume("data"), KEEPS_DATA],
  ["an anonymous volume", volume(""), KEEPS_DATA],
  ["a volume of another driver", volume("data", "ebs"), KEEPS_DATA],
  ["a volume for each slot", volume("data{{.Task.Slot}}", "", { type: "nfs" }), "each replica has a volume of its own"],
  ["a writable folder of the host", mounting({ source: "/srv" }), KEEPS_DATA],
  ["no restarts", { restart: { condition: RestartCondition.NONE } }, 'its restart condition is "none"'],
  ["a volume on NFS", volume("data", "local", { type: "nfs" }), undefined],
  ["a read-only folder of the host", mounting({ source: "/srv", readonly: true }), undefined],
  ["Docker's socket", mounting({ source: "/var/run/docker.sock" }), undefined],
] as const) {
  test(`spreading ${obstacle ? "leaves" : "moves"} tasks with ${title}`, (t) => {
    t.is(plan(UNEVEN, task)!.obstacle, obstacle);
  });
}

test("spreading leaves a service alone during its update", (t) => {
  t.is(plan(UNEVEN, {}, { updateStatus: { state: UpdateState.UPDATING } })!.obstacle, "an update is in progress");
});

test("spreading moves one task at a time, and stops when that does not help", (t) => {
  const spread = plan(UNEVEN)!;
  const [first, second] = spread.moves;
  const after = (...added: readonly Task[]) => {
    const gone = spread.moves.slice(0, Math.max(1, added.length)).map(({ taskId }) => taskId);
    const step = nextStep(spread, spread.service, [...spread.before.filter(({ id }) => !gone.includes(id)), ...added]);
    return step.kind === "move" ? step.task.id : step.kind === "stop" ? step.reason : step.kind;
  };
  const state = (state: TaskState): TaskFields => ({ status: { state, err: "no such image" } });
  t.like(nextStep(spread, spread.service, spread.before), { task: { id: first!.taskId }, isLater: false });
  t.is(after(), "wait");
  t.is(after(runs("x", "new", state(TaskState.STARTING))), "wait");
  t.is(after(runs("x", "new")), second!.taskId);
  t.is(after(runs("x", "new"), runs("y", "new")), "done");
  t.is(after(runs("x", first!.from)), "the scheduler prefers other nodes");
  t.is(after(runs("x", "new", state(TaskState.REJECTED))), "a new task failed: no such image");
  t.like(nextStep(spread, { ...spread.service, specVersion: { index: 2 } }, spread.before), { kind: "stop" });
  t.deepEqual(nextStep(spread, undefined, []), { kind: "done" });
});

test("spreading clears the history of a slot only where restart attempts are limited", (t) => {
  const historyWith = (maxAttempts: number) => {
    const spread = plan(UNEVEN, { restart: { condition: RestartCondition.ANY, maxAttempts } })!;
    const ended = { desiredState: TaskState.SHUTDOWN, status: { state: TaskState.SHUTDOWN } };
    const old = [spread.moves[0]!.slot, 99].map((slot, at) => runs(`old${at}`, "new", { slot, ...ended }));
    const step = nextStep(spread, spread.service, [...spread.before, ...old]);
    return step.kind === "move" && step.history.map(({ id }) => id);
  };
  t.deepEqual([historyWith(0), historyWith(3)], [[], ["old0"]]);
});
