/** Tests the leader's side of moves: their order of steps, what moves along, refusals, failures and changes of leader. */

import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  RestartPolicy_RestartCondition as Condition,
  NodeRole,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { VolumeMove_Phase as Phase } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { StatusError } from "../../../src/rpc/status-error.js";
import { on, type SpecDraft, VolumeWorld } from "./volume-world.js";

const HOUR_MS = 3_600_000;
const STEPS = ["inspect", "receive", "copy", "sync", "final copy", "commit"];

/** Starts the service db on a volume of node a. */
async function withDatabase(t: ExecutionContext, draft: SpecDraft = {}): Promise<VolumeWorld> {
  const world = await VolumeWorld.of(t);
  world.put("a");
  await world.deploy("db", draft);
  return world;
}

async function move(world: VolumeWorld, toNodeId = "b", name = "data") {
  const { id } = (await world.volumes.pins.startMove({ name, toNodeId })).move!;
  await world.pass(1000);
  return () => world.volumes.pins.getMove({ id }).move!;
}

function nameOf({ step }: Parameters<VolumeWorld["onStep"]>[0]): string {
  return step?.$case === "copy" && step.value.isFinal ? "final copy" : step!.$case;
}

test("a move copies while the service runs, and the rest when all users have ended", async (t) => {
  const world = await withDatabase(t, { task: { restart: { condition: Condition.NONE } } });
  await world.deploy("reader");
  const rows = world.disks.get("a")!.get("data")!.rows;
  const steps: string[] = [];
  world.onStep = (request) => {
    steps.push(
      `${nameOf(request)} on ${request.nodeId}, ${world.running("db").length + world.running("reader").length}`,
    );
    return true;
  };
  world.slow.add(world.running("reader")[0]!.id);
  const record = await move(world);
  t.is(record().phase, Phase.STOPPING);
  t.is(world.reason("db"), "volume data is moving to node b: the task starts when the last changes are copied");
  world.slow.clear();
  await world.pass(1000);
  t.deepEqual(steps.slice(0, 6), [
    "inspect on a, 2",
    "receive on b, 2",
    "copy on a, 2",
    "sync on b, 2",
    "final copy on a, 0",
    "commit on b, 0",
  ]);
  t.deepEqual([world.nodesOf("db"), world.nodesOf("reader"), world.copies()], [["b"], ["b"], ["b"]]);
  t.deepEqual(world.disks.get("b")!.get("data")!.rows.slice(0, rows.length), rows);
  t.is(record().phase, Phase.DONE);
});

test("the old copy stays for a day, and longer while the new holder does not show the volume", async (t) => {
  const world = await withDatabase(t);
  const { oldCopyName } = (await move(world))().volumes[0]!;
  await world.pass(23 * HOUR_MS);
  await world.beginTerm();
  await world.setNode("b", "down");
  await world.pass(2 * HOUR_MS);
  t.deepEqual(world.copies(oldCopyName), ["a"]);
  world.disks.get("b")!.clear();
  await world.setNode("b", "up");
  await world.pass(HOUR_MS);
  t.deepEqual(world.copies(oldCopyName), ["a"]);
  world.put("b");
  await world.pass(HOUR_MS);
  t.deepEqual(world.copies(oldCopyName), []);
  t.deepEqual(world.volumes.pins.listPins().moves, []);
});

test("volumes that share a task move together, and those of other slots stay", async (t) => {
  const world = await VolumeWorld.of(t, ["a"]);
  await world.deploy("db", { replicas: 2, volumes: ["data{{.Task.Slot}}", "wal{{.Task.Slot}}"] });
  await world.deploy("archive", { volumes: ["wal2", "archive"] });
  await world.addNode("b");
  const record = await move(world, "", "data2");
  t.deepEqual(
    record().volumes.map(({ name }) => name),
    ["data2", "wal2", "archive"],
  );
  t.deepEqual([world.nodesOf("db"), world.nodesOf("archive")], [["a", "b"], ["b"]]);
});

const MEMBERS: SpecDraft = { replicas: 3, volumes: ["data{{.Task.Slot}}"] };

test("a member's volume goes to a sibling's node only when that node is named", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", MEMBERS);
  const [first, second, third] = world.nodesOf("db");
  const { message, refusal } = await t.throwsAsync<StatusError>(move(world, "", "data1"));
  t.deepEqual(refusal, { kind: "sibling-node" });
  t.regex(message, new RegExp(`would share a node with another member of its service .*node ${second} has db\\.2`));
  await move(world, second, "data1");
  t.deepEqual(world.nodesOf("db"), [second, second, third]);
  await move(world, "", "data2");
  t.deepEqual(world.nodesOf("db"), [second, first, third]);
});

test("a member's volume prefers a busy node to a sibling's, and avoids one that a sibling is moving to", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", MEMBERS);
  await world.addNode("d");
  await world.deploy("busy", { replicas: 5, volumes: [], task: on("d") });
  world.onStep = () => false;
  t.is((await move(world, "", "data1"))().toNodeId, "d");
  await t.throwsAsync(move(world, "", "data2"), { message: /node d has db\.1/ });
});

test("the node of a slot that was scaled away is free, but not those of a service that is stopped", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", MEMBERS);
  const third = world.nodesOf("db")[2];
  await world.deploy("db", { ...MEMBERS, replicas: 0 });
  await t.throwsAsync(move(world, "", "data1"), { message: /would share a node/ });
  await world.deploy("db", { ...MEMBERS, replicas: 2 });
  t.is((await move(world, "", "data1"))().toNodeId, third!);
});

test("a member whose volume was released starts on a node without a sibling", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", MEMBERS);
  await world.addNode("d");
  await world.deploy("busy", { replicas: 5, volumes: [], task: on("d") });
  await world.setNode(world.nodesOf("db")[0]!, "down");
  await world.volumes.pins.unpin("data1");
  await world.pass(10_000);
  t.is(world.pin("data1")?.nodeId, "d");
});

test("a volume moves away from a drained node, and one that no service has used moves too", async (t) => {
  const world = await withDatabase(t);
  world.put("a", "unused");
  await world.setNode("a", "drained");
  await move(world, "c");
  await move(world, "c", "unused");
  t.deepEqual([world.nodesOf("db"), world.copies("unused")], [["c"], ["c"]]);
  t.deepEqual(await world.volumes.pins.startMove({ name: "data", toNodeId: "c" }), { move: undefined });
});

for (const step of [...STEPS, "retire"]) {
  test(`a new leader continues a move at the step "${step}"`, async (t) => {
    const world = await withDatabase(t);
    world.onStep = (request) => nameOf(request) !== step;
    const record = await move(world);
    t.not(record().phase, Phase.DONE);
    await world.endTerm();
    world.onStep = () => true;
    await world.beginTerm();
    await world.pass(1000);
    t.deepEqual([record().phase, world.nodesOf("db"), world.copies()], [Phase.DONE, ["b"], ["b"]]);
  });
}

for (const step of STEPS) {
  test(`the service runs at the source after the step "${step}" has failed`, async (t) => {
    const world = await withDatabase(t);
    world.onStep = (request) => {
      if (nameOf(request) === step) throw new StatusError(status.FAILED_PRECONDITION, "the disk is full");
      return true;
    };
    const record = await move(world);
    t.regex(record().error, /^node [ab]: the disk is full$/);
    t.deepEqual([record().phase, world.nodesOf("db"), [...world.disks.get("b")!.keys()]], [Phase.ABANDONED, ["a"], []]);
  });
}

const TROUBLE: readonly (readonly [string, (world: VolumeWorld) => Promise<unknown>, RegExp])[] = [
  ["is cancelled", (world) => world.volumes.pins.cancelMove({ name: "data" }), /^the move was canceled$/],
  ["loses its target", (world) => world.setNode("b", "down"), /^node b is down$/],
  ["hears nothing of its target", async (world) => world.silent.add("b"), /^node b does not answer$/],
  ["finds its target drained", (world) => world.setNode("b", "drained"), /^node b no longer accepts tasks$/],
];

for (const [name, happen, error] of TROUBLE) {
  test(`a move that ${name} while the service is stopped restarts it at the source`, async (t) => {
    const world = await withDatabase(t);
    world.onStep = (request) => nameOf(request) !== "final copy";
    const record = await move(world);
    t.deepEqual(world.running("db"), []);
    await happen(world);
    world.onStep = () => true;
    await world.pass(21_000);
    t.regex(record().error, error);
    t.deepEqual(world.nodesOf("db"), ["a"]);
    await world.setNode("b", "up");
    await world.pass(6000);
    t.is(record().phase, Phase.ABANDONED);
  });
}

test("a move fails when a user does not stop, and nothing starts beside it", async (t) => {
  const world = await withDatabase(t);
  const { id } = world.running("db")[0]!;
  world.slow.add(id);
  const record = await move(world);
  await world.pass(45_000);
  t.regex(record().error, /^task db\.1\.\w+ did not stop in time$/);
  t.like(world.running("db"), [{ id }, undefined]);
});

const DOCKER = { engineVersion: "28.5.2", plugins: [], labels: {} };
const runDocker = (world: VolumeWorld, id: string, role = NodeRole.WORKER) =>
  world.changeNode(id, (node) => ({ ...node, role, description: { ...node.description!, engine: DOCKER } }));

const REFUSALS: readonly (readonly [string, (world: VolumeWorld) => Promise<unknown>, RegExp])[] = [
  ["a drained target", (world) => world.setNode("b", "drained"), /node b is drained or paused$/],
  ["a source that is down", (world) => world.setNode("a", "down"), /on node a, which is not ready/],
  [
    "a copy on the target",
    async (world) => world.put("b"),
    /node b has another copy of data, which may be newer; [^"]*"tsctl volume ls --filter name=data"$/,
  ],
  [
    "a constraint",
    (world) => world.deploy("db", { task: on("a") }),
    /cannot run service db \(scheduling constraints not satisfied\)$/,
  ],
  [
    "a global user",
    (world) => world.deploy("agent", { mode: { $case: "global", value: {} }, task: on("a") }),
    /^service agent uses volume data and would not move with it/,
  ],
  ["a target that runs Docker", (world) => runDocker(world, "b"), /node b runs Docker$/],
  ["a manager that runs Docker", (world) => runDocker(world, "c", NodeRole.MANAGER), /^moving a volume .*Docker/],
];

for (const [name, prepare, message] of REFUSALS) {
  test(`a move is refused because of ${name}`, async (t) => {
    const world = await withDatabase(t);
    await prepare(world);
    await t.throwsAsync(move(world), { message });
    t.deepEqual(world.volumes.pins.listPins().moves, []);
  });
}

test("an unknown volume is refused, and leaves no pin", async (t) => {
  const world = await VolumeWorld.of(t);
  await t.throwsAsync(move(world), { message: "no such volume: data" });
  t.is(world.pin(), undefined);
});

test("during a move, nothing else may change the pin, and none of Docker's nodes may become a manager", async (t) => {
  const world = await withDatabase(t);
  world.onStep = () => false;
  const record = await move(world);
  t.is((await move(world))().id, record().id);
  await t.throwsAsync(move(world, "c"), { message: /^volume data is moving to node b/ });
  await t.throwsAsync(world.volumes.pins.unpin("data"), { message: /^volume data is moving/ });
  await runDocker(world, "c");
  t.throws(() => world.store.view((read) => checkPromotion(read, read.get("node", "c")!, FEATURES)), {
    message: "node c runs Docker, and cannot be a manager while volume data is moving",
  });
});

test("a release after a move does not start on the copy that the source has yet to rename", async (t) => {
  const world = await withDatabase(t);
  world.onStep = (request) => nameOf(request) !== "retire";
  await move(world);
  await world.setNode("a", "down");
  await world.setNode("c", "drained");
  await world.setNode("b", "drained");
  await world.volumes.pins.unpin("data");
  await world.setNode("a", "up");
  t.regex(world.reason("db")!, /^volume data must start empty, but every node that can run the task/);
});

test("the target of a failed move loses its staged copy, also when it has become the holder meanwhile", async (t) => {
  const world = await withDatabase(t);
  world.onStep = (request) => ["inspect", "receive", "copy"].includes(nameOf(request));
  const record = await move(world);
  await world.volumes.pins.cancelMove({ name: "data" });
  await world.setNode("c", "drained");
  await world.setNode("a", "drained");
  await world.volumes.pins.unpin("data");
  await world.pass(1000);
  t.deepEqual([record().phase, world.nodesOf("db")], [Phase.FAILED, ["b"]]);
  world.onStep = () => true;
  await world.pass(6000);
  t.deepEqual([record().phase, [...world.disks.get("b")!.keys()]], [Phase.ABANDONED, ["data"]]);
});

for (const [what, steps, nodeId, holder] of [
  ["the source of a move has yet to rename", STEPS, "a", "b"],
  ["the target of a cancelled move has yet to discard", STEPS.slice(0, -1), "b", "a"],
] as const) {
  test(`a volume is not pinned to the copy that ${what}`, async (t) => {
    const world = await withDatabase(t);
    world.onStep = (request) => steps.includes(nameOf(request));
    await move(world);
    if (holder === "a") {
      // The commit was done, and its answer lost.
      world.put("b");
      await world.volumes.pins.cancelMove({ name: "data" });
    }
    await t.throwsAsync(world.volumes.pins.pin("data", nodeId), {
      code: status.FAILED_PRECONDITION,
      message: /left over/,
    });
    t.is(world.pin()?.nodeId, holder);
  });
}

test("no copy of a released volume is moved before the operator has chosen one", async (t) => {
  const world = await withDatabase(t);
  await world.deploy("db", { replicas: 0 });
  await world.volumes.pins.unpin("data");
  await t.throwsAsync(move(world), { code: status.FAILED_PRECONDITION, message: /tsctl volume pin data/ });
  t.deepEqual([world.copies(), world.volumes.pins.listPins().moves], [["a"], []]);
});

test("a job that completes while a move stops it does not run again, even without a task history", async (t) => {
  const world = await withDatabase(t, { mode: { $case: "replicatedJob", value: { totalCompletions: 1 } } });
  const spec = { orchestration: { taskHistoryRetentionLimit: 0 } };
  await world.store.update((tx) => tx.create("cluster", Cluster.fromPartial({ id: "cluster", spec })));
  const [task] = world.running("db");
  world.slow.add(task!.id);
  await move(world);
  await world.report(task!, TaskState.COMPLETE);
  await world.pass(10_000);
  t.deepEqual([world.copies(), world.running("db")], [["b"], []]);
});
