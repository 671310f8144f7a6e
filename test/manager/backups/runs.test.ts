/** Tests runs of backups on the leader: their steps, that the service is started again whatever fails, and changes of leader. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import type { SecretSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  RestartPolicy_RestartCondition as Condition,
  UpdateConfig_FailureAction as FailureAction,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { noteRestored } from "../../../src/manager/features/storage/backups/data-lineage.js";
import { TARGETS } from "../../../src/manager/features/storage/backups/records.js";
import { repositoryPassword } from "../../../src/model/backups/repository.js";
import type { SpecDraft } from "../volumes/volume-world.js";
import { BackupWorld, HOUR_MS, KEY, labelled, MINUTE_MS, stepName } from "./backup-world.js";

const STEPS = ["open", "prepare", "final pass", "check", "prune", "end"];
const JOB: SpecDraft = { mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } } };

for (const [what, draft, steps] of [
  ["a service is stopped only for the final pass", {}, ["open 1", "prepare 1", "final pass 0", "check 1", "prune 1"]],
  [
    "a live copy stops nothing",
    { labels: labelled({ live: "true" }) },
    ["open 1", "live copy 1", "check 1", "prune 1"],
  ],
  ["a dump stops nothing", { labels: labelled({ dump: "pg_dumpall" }) }, ["open 1", "dump 1", "check 1", "prune 1"]],
  ["a volume that nothing uses gets no live pass", null, ["open 0", "final pass 0", "check 0", "prune 0"]],
] as const) {
  test(what, async (t) => {
    const world = await BackupWorld.of(t, draft);
    const seen: string[] = [];
    let isChecking = false;
    world.onStep = (request) => {
      if (stepName(request) === "check" && !isChecking) return false;
      seen.push(`${stepName(request)} ${world.volumes.running("db").length}`);
      return true;
    };
    const run = await world.start();
    isChecking = true;
    await world.pass(1000);
    t.deepEqual(seen.slice(0, -1), [...steps]);
    t.like(run(), { phase: Phase.DONE, error: "", isClosed: true, command: [] });
    t.deepEqual(world.status().last, run().snapshot);
    t.like(world.volumes.pin(), { moveId: "", isFrozen: false });
    const password = repositoryPassword(KEY, "data");
    for (const one of world.done.slice(0, -1)) t.like(one, { nodeId: "b", repository: { password } });
  });
}

test("a stop for a backup is no restart: it needs no policy, uses no attempt and waits for no delay", async (t) => {
  for (const restart of [
    { condition: Condition.NONE },
    { condition: Condition.ANY, maxAttempts: 1, delay: { seconds: 600 } },
  ]) {
    const world = await BackupWorld.of(t, { task: { restart } });
    for (let round = 0; round < 3; round++) await world.start();
    t.is(world.count("final pass"), 3);
    t.deepEqual([world.volumes.nodesOf("db"), world.volumes.errors("db")], [["b"], []]);
  }
});

test("a stop for a backup does not fail the update that is being monitored", async (t) => {
  const update = { monitor: { seconds: 60 }, failureAction: FailureAction.ROLLBACK };
  const world = await BackupWorld.of(t, { update });
  await world.deploy("db", { update, image: "two" });
  t.is((await world.start())().phase, Phase.DONE);
  await world.pass(2 * MINUTE_MS);
  const service = world.volumes.store.view((read) => read.get("service", world.volumes.idOf("db")));
  t.is(service?.updateStatus?.state, UpdateState.COMPLETED);
});

for (const step of STEPS) {
  test(`a new leader continues a backup at the step "${step}"`, async (t) => {
    const world = await BackupWorld.of(t);
    world.hold(step);
    const run = await world.start();
    t.false(run().isClosed);
    await world.changeLeader();
    world.onStep = () => true;
    await world.pass(1000);
    t.like(run(), { phase: Phase.DONE, isClosed: true });
    t.deepEqual(world.done.map(stepName), STEPS);
    t.deepEqual(world.volumes.nodesOf("db"), ["b"]);
  });
}

test("a new leader waits for the tasks to stop", async (t) => {
  const world = await BackupWorld.of(t);
  world.volumes.slow.add(world.volumes.running("db")[0]!.id);
  const run = await world.start();
  await world.changeLeader();
  t.is(run().phase, Phase.STOPPING);
  t.is(world.volumes.reason("db"), "volume data is being backed up: the task starts when the last changes are copied");
  world.volumes.slow.clear();
  await world.pass(100);
  t.is(run().phase, Phase.DONE);
});

for (const [step, phase, isSameTask] of [
  ["open", Phase.FAILED, true],
  ["prepare", Phase.FAILED, true],
  ["final pass", Phase.FAILED, false],
  ["prune", Phase.DONE, false],
] as const) {
  test(`the service runs after the step "${step}" has failed`, async (t) => {
    const world = await BackupWorld.of(t);
    const [before] = world.volumes.running("db");
    world.fail(step);
    const run = await world.start();
    t.like(run(), { phase, error: "node b: the repository is full", isClosed: true });
    t.deepEqual(
      world.volumes.running("db").map(({ id }) => id === before!.id),
      [isSameTask],
    );
    t.is(world.status().last !== undefined, phase === Phase.DONE);
  });
}

const MISHAPS: readonly (readonly [string, (world: BackupWorld, id: string) => Promise<unknown>, RegExp])[] = [
  ["is canceled", (world, id) => world.backups.cancelBackupRun({ id }), /^it was canceled$/],
  ["loses its target", (world) => world.backups.removeTarget({ name: "nas", force: true }), /nas was removed$/],
  ["hangs", (world) => world.pass(6 * MINUTE_MS), /made no progress for 5 minutes/],
  [
    "crawls",
    async (world) => {
      for (; world.readBytes < 11; world.readBytes++) await world.pass(MINUTE_MS);
    },
    /last copy step did not finish within 10 minutes/,
  ],
  ["is found in a restored state", (world) => world.changeLeader("a", 72 * HOUR_MS), /did not finish/],
  [
    "loses its node for a while",
    async (world) => {
      await world.volumes.setNode("b", "down");
      await world.pass(1000);
      await world.volumes.setNode("b", "up");
    },
    /^node b is down$/,
  ],
  [
    "hears nothing of its node",
    async (world) => {
      world.volumes.silent.add("b");
      await world.pass(1000);
      await world.pass(30_000);
      world.volumes.silent.clear();
    },
    /^node b does not answer$/,
  ],
];

for (const [what, happen, error] of MISHAPS) {
  test(`the service is started again when the final pass ${what}`, async (t) => {
    const world = await BackupWorld.of(t);
    world.hold("final pass");
    const run = await world.start();
    t.deepEqual(world.volumes.nodesOf("db"), []);
    await happen(world, run().id);
    await world.pass(1000);
    t.like(run(), { phase: Phase.FAILED, isClosed: true });
    t.regex(run().error, error);
    t.is(run().blamesNode, what.includes("its node"));
    t.deepEqual(world.volumes.nodesOf("db"), ["b"]);
    t.like(world.volumes.pin(), { moveId: "", isFrozen: false });
  });
}

test("a backup outlasts its service, and fails when a task does not stop", async (t) => {
  const world = await BackupWorld.of(t);
  world.hold("final pass");
  const run = await world.start();
  await world.volumes.remove("db");
  world.onStep = () => true;
  await world.pass(1000);
  t.is(run().phase, Phase.DONE);
  await world.deploy("db", {});
  world.volumes.slow.add(world.volumes.running("db")[0]!.id);
  const second = await world.start();
  await world.pass(2 * MINUTE_MS);
  t.regex(second().error, /^task db\.1\.\w+ did not stop in time$/);
});

test("a running job is waited for, up to an hour, and never stopped", async (t) => {
  const world = await BackupWorld.of(t, JOB);
  const [job] = world.volumes.running("db");
  const first = await world.start();
  await world.pass(HOUR_MS + 1000);
  t.regex(first().error, /^job db has used the volume for over an hour/);
  const second = await world.start();
  t.deepEqual([second().phase, world.volumes.running("db")], [Phase.COPYING, [job]]);
  await world.volumes.report(job!, TaskState.COMPLETE);
  await world.pass(1000);
  t.like(second(), { phase: Phase.DONE, hasStoppedTasks: false });
});

const REFUSALS: readonly (readonly [string, (world: BackupWorld) => Promise<unknown>, RegExp])[] = [
  ["a node that is down", (world) => world.volumes.setNode("b", "down"), /^node b is down$/],
  ["a node that was removed", (world) => world.volumes.removeNode("b"), /^node b was removed$/],
  ["an outdated node", (world) => world.volumes.setNode("b", "outdated"), /would not start again; run "tsctl upgrade"/],
  ["a paused node", (world) => world.volumes.setNode("b", "paused"), /would not start again/],
  [
    "a global user",
    (world) => world.deploy("logs", { mode: { $case: "global", value: {} } }),
    /^service logs uses the volume/,
  ],
  [
    "a dump without a task",
    (world) => world.deploy("db", { replicas: 0, labels: labelled({ dump: "x" }) }),
    /no running task/,
  ],
  ["a second target", (world) => world.putTarget({ name: "far", repository: "/far" }), /choose one of far, nas$/],
  [
    "a move",
    (world) => {
      world.volumes.onStep = () => false;
      return world.volumes.volumes.pins.startMove({ name: "data", toNodeId: "c" });
    },
    /^volume data is moving/,
  ],
];

for (const [what, prepare, message] of REFUSALS) {
  test(`a backup is refused because of ${what}`, async (t) => {
    const world = await BackupWorld.of(t);
    await prepare(world);
    await t.throwsAsync(world.start(), { message });
    await t.throwsAsync(world.start("other"), { message: /no such volume|several backup targets/ });
  });
}

test("during a backup the pin stays as it is, and asking again gives the same run", async (t) => {
  const world = await BackupWorld.of(t);
  world.hold("prepare");
  const run = await world.start();
  t.is((await world.start())().id, run().id);
  const { pins } = world.volumes.volumes;
  const message =
    'volume data is being backed up; wait for the backup to finish; to cancel the backup, run "tsctl volume backup --cancel data"';
  await t.throwsAsync(pins.startMove({ name: "data", toNodeId: "c" }), { message });
  await t.throwsAsync(pins.pin("data", "b"), { message });
  await t.throwsAsync(pins.unpin("data"), { message });
  await t.throwsAsync(world.backups.removeTarget({ name: "nas", force: false }), { message: /being backed up/ });
});

test("the retention spares the backups of data that was lost, until one of them is restored", async (t) => {
  const labels = labelled({ keep: "last=1" });
  const world = await BackupWorld.of(t, { labels });
  const backUp = async () => {
    const { snapshot } = (await world.start())();
    const { step } = world.done.findLast((one) => stepName(one) === "prune")!;
    return { snapshot: snapshot!, keepsBefore: step?.$case === "prune" ? step.value.keepsBefore : null };
  };
  const first = await backUp();
  t.deepEqual(first.keepsBefore, first.snapshot.time, "the repository may be that of a lost cluster");
  await world.volumes.volumes.pins.startMove({ name: "data", toNodeId: "c" });
  await world.pass(1000);
  t.deepEqual((await backUp()).keepsBefore, first.snapshot.time, "a move keeps the data");
  await world.volumes.removeNode("c");
  await world.volumes.volumes.pins.unpin("data");
  await world.pass(1000);
  const fresh = await backUp();
  t.deepEqual([fresh.keepsBefore, (await backUp()).keepsBefore], [fresh.snapshot.time, fresh.snapshot.time]);
  await world.volumes.store.update((tx) => noteRestored(tx, "data", "nas", fresh.snapshot));
  t.deepEqual((await backUp()).keepsBefore, fresh.snapshot.time);
  await world.volumes.store.update((tx) => noteRestored(tx, "data", "nas", first.snapshot));
  t.is((await backUp()).keepsBefore, undefined);
  world.bytes = 0;
  const emptied = await backUp();
  t.deepEqual(emptied.keepsBefore, emptied.snapshot.time);
});

test("a volume that was emptied is noticed although its kind of backup has changed", async (t) => {
  const world = await BackupWorld.of(t, { labels: labelled({ keep: "last=1" }) });
  await world.start();
  await world.deploy("db", { labels: labelled({ keep: "last=1", live: "true" }) });
  world.bytes = 0;
  const { snapshot } = (await world.start())();
  const prune = world.done.findLast((one) => stepName(one) === "prune");
  t.like(prune, { step: { value: { keepsBefore: snapshot!.time } } });
});

test("a run that its node does not end is logged, and changes no outcome", async (t) => {
  const world = await BackupWorld.of(t);
  world.fail("end");
  await world.backups.listSnapshots({ volume: "data", target: "" });
  t.like((await world.start())(), { phase: Phase.DONE, error: "", isClosed: true });
  t.is(world.volumes.logged.filter((line) => /could not be stopped.*: node b: /.test(line)).length, 2);
});

test("a repository is created only for a first backup, and nothing is pruned without labels", async (t) => {
  const world = await BackupWorld.of(t);
  for (let round = 0; round < 2; round++) await world.start();
  const steps = world.done.map(({ step }) => step!);
  t.deepEqual(
    steps.flatMap(({ $case, value }) => ($case === "open" ? value.creates : [])),
    [true, false],
  );
  t.deepEqual(
    steps.flatMap(({ $case, value }) => ($case === "prune" ? [value.retention] : [])),
    [undefined, undefined],
  );
});

test("the cluster's state is copied on the leader's node, also by a leader that finds the run days later", async (t) => {
  const world = await BackupWorld.of(t);
  world.hold("copyState");
  const run = await world.start("");
  t.is(run().nodeId, "a");
  await world.changeLeader("a", 72 * HOUR_MS);
  await world.changeLeader("c");
  world.onStep = () => true;
  await world.pass(1000);
  t.like(run(), { phase: Phase.DONE, nodeId: "c" });
  const copy = world.done.find((one) => stepName(one) === "copyState");
  t.like(copy, { nodeId: "c", repository: { location: "s3:host/bucket/cluster" } });
});

test("backups are listed by the volume's node, or else by the leader's", async (t) => {
  const world = await BackupWorld.of(t);
  await world.backups.listSnapshots({ volume: "data", target: "" });
  await world.volumes.setNode("b", "down");
  await world.backups.listSnapshots({ volume: "data", target: "" });
  t.deepEqual(
    world.done.map((one) => `${stepName(one)} ${one.nodeId}`),
    ["list b", "end b", "list a", "end a"],
  );
});

test("no copy of a released volume is backed up before the operator has chosen one", async (t) => {
  const world = await BackupWorld.of(t);
  await world.deploy("db", { replicas: 0 });
  await world.volumes.volumes.pins.unpin("data");
  await t.throwsAsync(world.start(), { code: status.FAILED_PRECONDITION, message: /tsctl volume pin data/ });
  await world.volumes.volumes.pins.pin("data", "b");
  t.is((await world.start())().phase, Phase.DONE);
});

test("a target is stored only with a plain secret as its key, which has not changed since the repository was opened", async (t) => {
  const world = await BackupWorld.of(t, null);
  const { store } = world.volumes;
  const changeSecret = (name: string, change: Partial<SecretSpec>) =>
    store.update((tx) => {
      const secret = tx.get("secret", `${name}-id`)!;
      tx.update("secret", { ...secret, spec: { ...secret.spec!, ...change } });
    });
  const put = (passwordSecret: string) => world.putTarget({ name: "second", repository: "/second", passwordSecret });
  for (const name of ["template", "replaced"]) await world.addSecret(name, KEY);
  await changeSecret("template", { templating: { name: "golang", options: {} } });
  await t.throwsAsync(put(""), { code: status.INVALID_ARGUMENT, message: /--password-secret/ });
  await t.throwsAsync(put("template"), { code: status.INVALID_ARGUMENT, message: /plain secret/ });
  world.onStep = (request) => {
    if (stepName(request) === "open") void changeSecret("replaced", { data: Buffer.from("x".repeat(32)) });
    return true;
  };
  await t.throwsAsync(put("replaced"), { code: status.FAILED_PRECONDITION, message: /changed/ });
  t.is(
    store.view((read) => TARGETS.get(read, "second")),
    undefined,
  );
});
