/** Tests the backups of the cluster's state that follow changes. The clock starts at midnight UTC. */
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { IngressPolicy } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { POLICIES } from "../../../src/manager/features/ingress/policy-records.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { BackupWorld, HOUR_MS, MINUTE_MS } from "./backup-world.js";

/** Starts a cluster whose state is backed up every night, and has a backup now. */
async function backedUp(t: ExecutionContext): Promise<BackupWorld> {
  const world = await BackupWorld.of(t);
  await world.putTarget({ clusterSchedule: "0 3 * * *" }, true);
  await minutes(world, 2);
  t.is(made(world), "change");
  return world;
}

async function minutes(world: BackupWorld, count: number): Promise<void> {
  await world.settle();
  for (let minute = 0; minute < count; minute++) await world.pass(MINUTE_MS);
}

/** Returns the kinds of the backups of the state since the last call. */
function made(world: BackupWorld): string {
  const steps = world.done.splice(0).flatMap(({ step }) => (step?.$case === "copyState" ? step.value : []));
  return steps.map(({ followsChange }) => (followsChange ? "change" : "ordinary")).join(" ");
}

function labelCluster({ volumes: { store } }: BackupWorld, labels: Record<string, string>): Promise<unknown> {
  return store.update((tx) => {
    const [before] = tx.all("cluster");
    const { spec } = Cluster.fromPartial({ spec: { annotations: { name: "default", labels } } });
    if (before) tx.update("cluster", { ...before, spec });
    else tx.create("cluster", { ...Cluster.fromPartial({ id: "cluster" }), spec });
  });
}

const CHANGES: Readonly<Record<string, (world: BackupWorld) => Promise<unknown>>> = {
  "a deployment": (world) => world.deploy("web", { volumes: [] }),
  "an allow list": (world) => world.deploy("db", { labels: { "tswarm.allow-from": "10.0.0.0/8" } }),
  "a removal": (world) => world.volumes.remove("db"),
  "a secret": (world) => world.addSecret("password", "text"),
  "a client certificate": (world) => labelCluster(world, { "tswarm.client.alice": "id" }),
  "the removal of a node": (world) => world.volumes.removeNode("c"),
  "a policy of routes": (world) =>
    world.volumes.store.update((tx) => {
      addExtension(tx, POLICIES.kind);
      POLICIES.put(tx, IngressPolicy.fromPartial({ name: "staff" }));
    }),
  "a move": async ({ volumes }) => {
    await volumes.volumes.pins.startMove({ name: "data", toNodeId: "c" });
    await volumes.pass(3000);
  },
};

for (const [what, change] of Object.entries(CHANGES)) {
  test(`${what} is backed up within a minute, and once`, async (t) => {
    const world = await backedUp(t);
    await change(world);
    await minutes(world, 1);
    t.is(made(world), "change");
    await minutes(world, 5);
    t.is(made(world), "");
  });
}

test("what the cluster does by itself causes no backup", async (t) => {
  const world = await backedUp(t);
  await world.volumes.report(world.volumes.running("db")[0]!, TaskState.FAILED);
  await world.volumes.setNode("c", "down");
  await minutes(world, 1);
  await world.start();
  await world.changeLeader("a");
  await minutes(world, 3);
  t.is(made(world), "");
});

test("a burst has one backup a minute, which it does not put off, and no task is stopped", async (t) => {
  const world = await backedUp(t);
  const tasks = world.volumes.running("db");
  for (let round = 0; round < 18; round++) {
    await world.addSecret(`secret${round}`, "text");
    await world.pass(10_000);
  }
  t.is(made(world), "change change change");
  t.deepEqual(world.volumes.running("db"), tasks);
});

test("a new leader makes the backup that the former one has not begun, or not finished", async (t) => {
  const world = await backedUp(t);
  await world.addSecret("one", "text");
  await world.changeLeader("c");
  world.hold("copyState");
  await minutes(world, 1);
  t.like(world.status("").run, { phase: Phase.COPYING, nodeId: "c" });
  world.onStep = () => true;
  await world.changeLeader("a");
  await minutes(world, 3);
  t.is(made(world), "change");
});

test("a change during a backup gets the next one, and the scheduled time its own", async (t) => {
  const world = await backedUp(t);
  await world.pass(3 * HOUR_MS - 3.5 * MINUTE_MS);
  await world.addSecret("one", "text");
  world.hold("check");
  await minutes(world, 1);
  await world.addSecret("two", "text");
  await minutes(world, 1);
  t.is(made(world), "change");
  world.onStep = () => true;
  await minutes(world, 3);
  t.is(made(world), "ordinary");
  await world.addSecret("three", "text");
  world.hold("check");
  await minutes(world, 1);
  await world.addSecret("four", "text");
  world.onStep = () => true;
  await minutes(world, 3);
  t.is(made(world), "change change");
});

test("a backup that is asked for does not wait for one that follows a change", async (t) => {
  const world = await backedUp(t);
  await world.addSecret("one", "text");
  const stuck = new Set<string>();
  world.onStep = ({ runId, step }) => step?.$case === "end" || !stuck.add([...stuck][0] ?? runId).has(runId);
  await minutes(world, 1);
  const run = await world.start("");
  t.like(run(), { phase: Phase.DONE, changeAttempt: undefined });
  await minutes(world, 3);
  t.is(made(world), "ordinary");
});

test("failures are tried again ever more rarely, and take no attempt from the schedule", async (t) => {
  const world = await backedUp(t);
  world.fail("open");
  await world.addSecret("one", "text");
  await minutes(world, 20);
  t.like(world.status("").run, { phase: Phase.FAILED, changeAttempt: 3 });
  await world.pass(3 * HOUR_MS - 22 * MINUTE_MS);
  await minutes(world, 3);
  t.like(world.status("").run, { phase: Phase.FAILED, attempt: 2 });
  world.onStep = () => true;
  await minutes(world, 8);
  t.is(made(world), "ordinary");
});

test("none is made without a schedule", async (t) => {
  const world = await BackupWorld.of(t);
  await minutes(world, 3);
  t.is(made(world), "");
});
