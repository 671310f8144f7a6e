/** Tests that the successor in a stop-first update counts on what its predecessor holds, and that no other task does. */
import test from "ava";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  PortConfig_PublishMode as PublishMode,
  TaskState,
  UpdateConfig_UpdateOrder as UpdateOrder,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { evictionReason } from "../../../src/manager/eviction.js";
import { isWanted, stateOf } from "../../../src/manager/task-life.js";
import { discrete, labelled, named, ready, reserves } from "./sample-cluster.js";
import { World } from "./world.js";

type Fields = NonNullable<Parameters<typeof ServiceSpec.fromPartial>[0]>;

const NODE = {
  spec: {},
  description: {
    resources: { nanoCpus: 4e9, memoryBytes: 2 ** 30, generic: [named("gpu", "GPU-1"), discrete("fpga", 2)] },
  },
};
const HOST_PORT = { endpoint: { ports: [{ publishMode: PublishMode.HOST, publishedPort: 80, targetPort: 80 }] } };
const replicas = (count: number) => ({ mode: { $case: "replicated" as const, value: { replicas: count } } });
const service = (id: string, fields: Fields) => ({
  id,
  spec: { annotations: { name: id }, ...replicas(1), task: {}, update: { parallelism: 0 }, ...fields },
});

/** Begins an update whose tasks stay in PREPARING. */
async function beginUpdate(world: World): Promise<void> {
  world.prepares = () => TaskState.PREPARING;
  await world.change((tx) => {
    const { spec, ...rest } = tx.get("service", "web")!;
    tx.update("service", {
      ...rest,
      specVersion: { index: 2 },
      spec: { ...spec!, task: { ...spec!.task!, forceUpdate: 1 } },
    });
  });
}

async function finishUpdate(world: World): Promise<void> {
  world.prepares = () => TaskState.READY;
  await world.settle();
}

/** Lists the tasks that are meant to run, as "service version state". */
function wanted(world: World): readonly string[] {
  const tasks = world.tasks().filter(isWanted);
  return tasks.map((task) => `${task.serviceId} ${task.specVersion?.index} ${TaskState[stateOf(task)]}`).sort();
}

const SCARCE: Readonly<Record<string, Fields>> = {
  "a host-mode port": HOST_PORT,
  "a full reservation": { task: reserves(4e9, 2 ** 30) },
  "a named resource": { task: reserves(0, 0, [discrete("gpu", 1)]) },
  "counted resources": { task: reserves(0, 0, [discrete("fpga", 2)]) },
  "a global service's port and reservation": {
    ...HOST_PORT,
    task: reserves(4e9),
    mode: { $case: "global", value: {} },
  },
};

for (const [name, fields] of Object.entries(SCARCE)) {
  test(`a successor is prepared on the only node, with ${name}`, async (t) => {
    const world = new World(t);
    await world.create([ready("a", NODE)], service("web", fields));
    await world.create([], service("rival", fields));
    await beginUpdate(world);
    const during = ["rival 1 PENDING", "web 1 RUNNING", "web 2 PREPARING"];
    t.deepEqual(wanted(world), during);

    await world.loop.stop();
    const next = world.successor(t);
    next.prepares = world.prepares;
    await next.settle();
    t.deepEqual(wanted(next), during, "a new leader checks the node's resources, and evicts nothing");
    await finishUpdate(next);
    t.deepEqual(wanted(next), ["rival 1 PENDING", "web 2 RUNNING"]);
  });
}

for (const [name, task] of Object.entries({
  nothing: {},
  "half a node each": reserves(2e9),
  "two for each node": { placement: { maxReplicas: 2 } },
})) {
  test(`all successors are prepared at once and spread evenly, with ${name}`, async (t) => {
    const world = new World(t);
    await world.create([ready("a"), ready("b"), ready("c")], service("web", { ...replicas(6), task }));
    await beginUpdate(world);
    t.deepEqual(wanted(world), [...Array(6).fill("web 1 RUNNING"), ...Array(6).fill("web 2 PREPARING")]);
    await finishUpdate(world);
    t.deepEqual(world.counts(), { a: 2, b: 2, c: 2 });
  });
}

test("start-first: a task whose node no longer meets its constraints serves until its successor runs", async (t) => {
  const world = new World(t);
  const fields = {
    task: { placement: { constraints: ["node.labels.zone==x"] } },
    update: { order: UpdateOrder.START_FIRST },
  };
  await world.create([labelled("a", { zone: "x" })], service("web", fields));
  await world.create([labelled("b", { zone: "x" })]);
  world.outcome = () => TaskState.STARTING;
  await world.change((tx) => tx.update("node", { ...tx.get("node", "a")!, spec: labelled("a", {}).spec }));
  t.deepEqual(wanted(world), ["web 1 RUNNING", "web 1 STARTING"]);
  t.regex(world.tasks().map(evictionReason).join(), /no longer meets constraints/);
  world.outcome = () => TaskState.RUNNING;
  await world.settle();
  t.deepEqual(world.counts(), { b: 1 });
});
