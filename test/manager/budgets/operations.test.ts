/** Tests that each operation obeys the budget of members, says what it waits for, and can be told to ignore it. */
import test from "ava";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeStatus_State as NodeState,
  UpdateConfig_UpdateOrder as Order,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as RunPhase } from "../../../src/api/generated/tswarm/v1/backups.js";
import type { OverrideBudgetRequest } from "../../../src/api/generated/tswarm/v1/budgets.js";
import { VolumeMove_Phase as MovePhase } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { overrideBudget } from "../../../src/manager/features/tasks/budgets/override.js";
import { FEATURES } from "../../../src/manager/features.js";
import { evictInOrder } from "../../../src/manager/task-rules/eviction.js";
import { BUDGET_LABEL } from "../../../src/model/budgets/budget-labels.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { readinessOf } from "../../../src/model/readiness/readiness.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { BackupWorld, HOUR_MS, MINUTE_MS } from "../backups/backup-world.js";
import type { VolumeWorld } from "../volumes/volume-world.js";
import { DB, GROUP, groupMember, imageOf, member, SETTLE_MS, setReadiness, withMembers } from "./members.js";

const ONLY_ONE = "and only 1 member may be away at a time";

const statusOf = (world: VolumeWorld, name = "db") =>
  world.store.view((read) => read.get("service", world.idOf(name)))!.updateStatus!;
const slotsOf = (world: VolumeWorld) => world.running("db").map(({ slot }) => slot);
const isStarting = ({ desiredState, status }: Task) =>
  desiredState === TaskState.RUNNING && status!.state === TaskState.READY;

async function override(world: VolumeWorld, operation: OverrideBudgetRequest["operation"]): Promise<void> {
  await overrideBudget({ store: world.store, features: FEATURES }, { operation });
  await world.pass(2000);
}

test("a second drain waits until the first node's member is back, and why says so", async (t) => {
  const { volumes: world } = await withMembers(t);
  const first = member(world, 1);
  const second = member(world, 2);
  await world.setNode(first.nodeId, "drained");
  await world.setNode(second.nodeId, "drained");
  await world.pass(HOUR_MS);
  t.deepEqual(slotsOf(world).sort(), [2, 3]);
  const snapshot = world.store.view((read) =>
    snapshotOf({ nodes: read.all("node"), services: read.all("service"), tasks: read.all("task") }),
  );
  t.like(
    findProblems(snapshot, world.clock.now()).find(({ key }) => key.includes("/budget/")),
    {
      summary: `db.2 still runs on the drained node ${second.nodeId}, so do not shut that node down`,
      cause: `the drain waits, because db.1 has left ${first.nodeId}, which is drained; the label tswarm.max-unavailable allows only 1 task of db to be down at a time; the drain continues by itself when enough tasks are running and healthy`,
    },
  );
  await world.setNode(first.nodeId, "up");
  await world.pass(SETTLE_MS + 1000);
  t.deepEqual(slotsOf(world).sort(), [1, 3]);
});

test("without the label, a second drain does not wait", async (t) => {
  const { volumes: world } = await withMembers(t, { labels: {} });
  for (const slot of [1, 2]) await world.setNode(member(world, slot).nodeId, "drained");
  t.deepEqual(slotsOf(world), [3]);
});

test("a drain that ignores the budget stops only that node's member", async (t) => {
  const { volumes: world } = await withMembers(t);
  const nodes = [1, 2, 3].map((slot) => member(world, slot).nodeId);
  for (const id of nodes) await world.setNode(id, "drained");
  await override(world, { $case: "nodeId", value: nodes[1]! });
  t.deepEqual(slotsOf(world), [3]);
});

test("a global service leaves drained nodes one at a time", async (t) => {
  const { volumes: world } = await withMembers(t, { volumes: [], mode: { $case: "global", value: {} } });
  await world.setNode("a", "drained");
  await world.setNode("b", "drained");
  t.deepEqual([...world.nodesOf("db")].sort(), ["b", "c"]);
  await world.setNode("a", "up");
  await world.pass(SETTLE_MS + 1000);
  t.deepEqual([...world.nodesOf("db")].sort(), ["a", "c"]);
});

test("a member on a node that has not reported to a new leader is not relied on", async (t) => {
  const { volumes: world } = await withMembers(t);
  const unknown = member(world, 1).nodeId;
  const drained = member(world, 2).nodeId;
  await world.changeNode(unknown, (node) => ({ ...node, status: { ...node.status!, state: NodeState.UNKNOWN } }));
  await world.setNode(drained, "drained");
  t.is(slotsOf(world).length, 3);
  await world.setNode(unknown, "up");
  await world.pass(SETTLE_MS + 1000);
  t.deepEqual(slotsOf(world).sort(), [1, 3]);
});

test("a host that has rebooted does not free the budget before it reports its lost member", async (t) => {
  const { volumes: world } = await withMembers(t);
  const lost = member(world, 1);
  const waiting = member(world, 2);
  await world.setNode(lost.nodeId, "down");
  await world.setNode(waiting.nodeId, "drained");
  await world.pass(MINUTE_MS);
  await world.setNode(lost.nodeId, "up");
  await world.pass(2000);
  await world.report(lost, TaskState.RUNNING, "the Docker Engine does not answer");
  await world.pass(MINUTE_MS);
  t.is(member(world, 2).id, waiting.id);
});

test("an unhealthy member that has to leave its node still counts as away", async (t) => {
  const { volumes: world } = await withMembers(t);
  const ill = member(world, 1);
  await setReadiness(world, ill, "unhealthy");
  const status = await world.store.update((tx) => {
    evictInOrder(tx, tx.get("task", ill.id)!, "assigned node no longer meets constraints");
    return tx.get("task", ill.id)!.status;
  });
  t.is(readinessOf({ status }), "unhealthy");
});

test("an update of all replicas at once takes one at a time, and the primary last", async (t) => {
  const { volumes: world } = await withMembers(t);
  for (const slot of [1, 2, 3]) await setReadiness(world, member(world, slot), slot === 1 ? "primary" : "standby");
  const allowed = new Set<number>();
  world.stalls = (task) => isStarting(task) && !allowed.has(task.slot);
  await world.deploy("db", { ...DB, image: "two", update: { parallelism: 0 } });
  for (let turn = 0; turn < 3; turn++) {
    const away = [1, 2, 3].filter((slot) => !slotsOf(world).includes(slot));
    t.is(away.length, 1);
    allowed.add(away[0]!);
    await world.pass(1000);
  }
  t.is([...allowed].at(-1), 1);
  t.deepEqual(world.running("db").map(imageOf), ["two", "two", "two"]);
});

test("an update waits for a failed member, says so, and is paused at its deadline", async (t) => {
  const { volumes: world } = await withMembers(t);
  const lost = member(world, 3).nodeId;
  await world.setNode(lost, "down");
  await world.deploy("db", { ...DB, image: "two", update: { parallelism: 2 } });
  const wait = `db.1 cannot stop yet: db.3 is on ${lost}, which is down, ${ONLY_ONE}`;
  t.is(statusOf(world).message, `update in progress; waiting, because ${wait}`);
  await world.pass(11 * MINUTE_MS);
  t.like(statusOf(world), { state: UpdateState.PAUSED, message: `update paused after no progress for 10m: ${wait}` });
  t.deepEqual(world.running("db").map(imageOf), ["one", "one", "one"]);
});

test("members that are away are replaced at once, even while the update waits for them", async (t) => {
  const { volumes: world } = await withMembers(t);
  world.stalls = (task) => task.status!.state < TaskState.READY && task.slot === 1;
  await world.deploy("db", { ...DB, image: "two" });
  for (const slot of [2, 3]) await setReadiness(world, member(world, slot), "unhealthy");
  await world.pass(1000);
  t.deepEqual(
    [1, 2, 3].map((slot) => imageOf(member(world, slot))),
    ["one", "two", "two"],
  );
  world.stalls = () => false;
  await world.pass(10_000);
  t.is(statusOf(world).state, UpdateState.COMPLETED);
});

test("an update does not go on past a new task that has become unhealthy, even without a budget", async (t) => {
  const wish = { labels: {}, update: { parallelism: 1, delay: { seconds: 5 } } };
  const { volumes: world } = await withMembers(t, wish);
  await world.deploy("db", { ...DB, ...wish, image: "two" });
  await setReadiness(world, world.running("db").find((task) => imageOf(task) === "two")!, "unhealthy");
  await world.pass(11 * MINUTE_MS);
  t.deepEqual(world.running("db").map(imageOf).sort(), ["one", "one", "two"]);
  t.is(statusOf(world).state, UpdateState.PAUSED);
});

test("an override lets one update pass, and not the next", async (t) => {
  const { volumes: world } = await withMembers(t);
  const images = () => [1, 2].map((slot) => imageOf(member(world, slot)));
  const update = { parallelism: 0 };
  await world.setNode(member(world, 3).nodeId, "drained");
  await world.deploy("db", { ...DB, update, image: "two" });
  t.deepEqual(images(), ["one", "one"]);
  await override(world, { $case: "serviceId", value: world.idOf("db") });
  t.deepEqual(images(), ["two", "two"]);
  await override(world, { $case: "serviceId", value: world.idOf("db") });
  await world.deploy("db", { ...DB, update, image: "three" });
  await world.pass(MINUTE_MS);
  t.deepEqual(images(), ["two", "two"]);
});

test("a larger budget takes effect on a drain that waits", async (t) => {
  const { volumes: world } = await withMembers(t);
  for (const slot of [1, 2]) await world.setNode(member(world, slot).nodeId, "drained");
  await world.pass(MINUTE_MS);
  await world.deploy("db", { ...DB, labels: { [BUDGET_LABEL]: "2" } });
  t.deepEqual(slotsOf(world), [3]);
});

test("start-first takes no member away, and so does not wait", async (t) => {
  const wish = { volumes: [], update: { parallelism: 1, order: Order.START_FIRST } };
  const { volumes: world } = await withMembers(t, wish);
  world.stalls = (task) => task.slot === 3 && isStarting(task);
  await world.report(member(world, 3), TaskState.FAILED);
  await world.setNode(member(world, 1).nodeId, "drained");
  await world.pass(1000);
  t.deepEqual(slotsOf(world).sort(), [1, 2]);
  t.true(world.nodesOf("db").every((id) => world.store.view((read) => read.get("node", id))!.spec!.availability === 0));
});

test("restarts, scaling down and removals never wait", async (t) => {
  const { volumes: world } = await withMembers(t);
  await world.setNode(member(world, 1).nodeId, "drained");
  await world.report(member(world, 2), TaskState.FAILED);
  await world.pass(6000);
  t.deepEqual(slotsOf(world).sort(), [2, 3]);
  await world.deploy("db", { ...DB, replicas: 2 });
  t.deepEqual(slotsOf(world), [2]);
  await world.remove("db");
  t.deepEqual(slotsOf(world), []);
});

test("the services of a group take turns, however long that takes, and another stack's do not count", async (t) => {
  const { volumes: world } = await BackupWorld.of(t, null);
  const all = [...GROUP, "other"];
  const wishOf = (name: string) => groupMember(name, { [STACK_LABEL]: name === "other" ? "staging" : "shop" });
  for (const name of all) await world.deploy(name, wishOf(name));
  await world.pass(SETTLE_MS);
  const allowed = new Set<string>();
  world.stalls = (task) => isStarting(task) && !allowed.has(task.serviceAnnotations!.name);
  for (const name of all) await world.deploy(name, { ...wishOf(name), image: "two" });
  t.is(
    statusOf(world, "e3").message,
    `update in progress; waiting, because e3.1 cannot stop yet: e1.1 is starting, ${ONLY_ONE}`,
  );
  t.is(world.running("other").length, 0);
  for (let turn = 0; turn < 3; turn++) {
    const away = GROUP.filter((name) => world.running(name).length === 0);
    t.is(away.length, 1);
    await world.pass(8 * MINUTE_MS);
    allowed.add(away[0]!);
    await world.pass(1000);
  }
  await world.pass(10_000);
  t.deepEqual(new Set(GROUP.map((name) => statusOf(world, name).state)), new Set([UpdateState.COMPLETED]));
});

test("the services of a group start on nodes of their own, and a drain does not bring them together", async (t) => {
  const { volumes: world } = await BackupWorld.of(t, null);
  await world.deploy("web", { replicas: 4, volumes: [], task: { placement: { constraints: ["node.hostname!=a"] } } });
  for (const name of GROUP) await world.deploy(name, groupMember(name));
  t.deepEqual(GROUP.flatMap((name) => world.nodesOf(name)).sort(), ["a", "b", "c"]);
  const refusal = await t.throwsAsync(world.volumes.pins.startMove({ name: "e1", toNodeId: "" }));
  t.like(refusal, { refusal: { kind: "sibling-node" } });
});

test("a move waits with its tasks running, and copies once more before it stops them", async (t) => {
  const { volumes: world } = await withMembers(t);
  await world.addNode("d");
  await setReadiness(world, member(world, 2), "unhealthy");
  const before = member(world, 1);
  const { id } = (await world.volumes.pins.startMove({ name: "db-1", toNodeId: "d" })).move!;
  const move = () => world.volumes.pins.getMove({ id }).move!;
  await world.pass(5000);
  t.like(move(), { phase: MovePhase.COPYING, pass: 1, budgetWait: `db.2 is unhealthy, ${ONLY_ONE}` });
  t.is(member(world, 1).id, before.id);
  await setReadiness(world, member(world, 2), "ready");
  await world.pass(2000);
  t.like(move(), { phase: MovePhase.DONE, pass: 3 });
  t.is(member(world, 1).nodeId, "d");
});

for (const ending of ["is overridden", "has waited for an hour"] as const) {
  test(`a move and a backup end their wait when it ${ending}`, async (t) => {
    const backups = await withMembers(t);
    const world = backups.volumes;
    await world.addNode("d");
    await setReadiness(world, member(world, 3), "unhealthy");
    const { id } = (await world.volumes.pins.startMove({ name: "db-1", toNodeId: "d" })).move!;
    const move = () => world.volumes.pins.getMove({ id }).move!;
    const run = await backups.start("db-2");
    const wait = `db.3 is unhealthy, ${ONLY_ONE}`;
    t.like(run(), { phase: RunPhase.COPYING, budgetWait: wait });
    if (ending === "is overridden") {
      for (const value of ["db-1", "db-2"]) await override(world, { $case: "volume", value });
      await backups.pass(1000);
      t.deepEqual([move().phase, run().phase], [MovePhase.DONE, RunPhase.DONE]);
    } else {
      await backups.pass(HOUR_MS + 1000);
      const error = `after an hour of waiting, its tasks still could not be stopped, because ${wait}`;
      t.deepEqual([move().error, run().error, run().hasStoppedTasks], [error, error, false]);
    }
  });
}

test("the member that is away is backed up at once", async (t) => {
  const world = await withMembers(t);
  for (const slot of [2, 3]) await setReadiness(world.volumes, member(world.volumes, slot), "unhealthy");
  t.like((await world.start("db-2"))(), { phase: RunPhase.DONE, hasStoppedTasks: true });
});

test("rebalancing waits for the budget, and says so", async (t) => {
  const { volumes: world } = await BackupWorld.of(t, null);
  for (const id of ["b", "c"]) await world.setNode(id, "paused");
  await world.deploy("db", { ...DB, volumes: [], update: { parallelism: 0 } });
  await world.deploy("db", { ...DB, volumes: [], update: { parallelism: 0 }, labels: groupMember("").labels });
  await world.deploy("e1", groupMember("e1"));
  for (const id of ["b", "c"]) await world.setNode(id, "up");
  await setReadiness(world, member(world, 1, "e1"), "unhealthy");
  const { reason } = await world.rebalancer.plan(world.idOf("db"));
  t.is(reason, `the moves wait, because e1.1 is unhealthy, ${ONLY_ONE}`);
  await world.rebalancer.start(world.idOf("db"));
  await world.pass(5000);
  t.deepEqual(world.nodesOf("db"), ["a", "a", "a"]);
  await setReadiness(world, member(world, 1, "e1"), "ready");
  await world.pass(10_000);
  t.deepEqual([...world.nodesOf("db")].sort(), ["a", "b", "c"]);
});
