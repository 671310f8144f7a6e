/** Tests when the leader begins backups. The clock starts at midnight UTC. */
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { timestampMs } from "../../../src/api/time.js";
import { BACKUPS, RUNS } from "../../../src/manager/features/storage/backups/records.js";
import { BackupWorld, HOUR_MS, labelled, MINUTE_MS, mount, stepName } from "./backup-world.js";

const DAY_MS = 24 * HOUR_MS;
const NIGHTLY = labelled({ schedule: "0 3 * * *" });

test("a backup runs at its time in its zone, once across leaders, and once for all missed times", async (t) => {
  const world = await BackupWorld.of(t, { labels: { ...NIGHTLY, ...labelled({ "time-zone": "Europe/Berlin" }) } });
  t.is(timestampMs(world.status().next), Date.UTC(2026, 0, 1, 2));
  await world.pass(2 * HOUR_MS - 1000);
  t.is(world.count("open"), 0);
  await world.pass(1000);
  await world.changeLeader();
  t.is(world.count("final pass"), 1);
  await world.changeLeader("a", 100 * HOUR_MS);
  await world.pass(MINUTE_MS);
  t.is(world.count("final pass"), 2);
  t.like(world.status(), { isOverdue: false, problem: "", serviceIds: [world.volumes.idOf("db")] });
});

for (const [step, attempts] of [
  ["open", 4],
  ["final pass", 1],
] as const) {
  test(`a backup whose step "${step}" fails has ${attempts} attempts, and is overdue until one succeeds`, async (t) => {
    const world = await BackupWorld.of(t, { labels: NIGHTLY });
    world.fail(step);
    await world.pass(3 * HOUR_MS);
    t.like(world.status(), { isOverdue: false, run: { phase: Phase.FAILED, attempt: 1 } });
    for (let round = 0; round < 5; round++) await world.pass(30 * MINUTE_MS);
    t.like(world.status(), { isOverdue: true, run: { phase: Phase.FAILED, attempt: attempts } });
    t.true(world.volumes.store.view((read) => RUNS.all(read)).length <= 2);
    world.onStep = () => true;
    await world.start();
    t.false(world.status().isOverdue);
  });
}

test("the time of a volume whose node is lost gives a failure", async (t) => {
  const world = await BackupWorld.of(t, { labels: NIGHTLY });
  await world.volumes.removeNode("b");
  await world.pass(3 * HOUR_MS);
  t.like(world.status().run, { phase: Phase.FAILED, error: "node b was removed" });
  t.deepEqual(world.done, []);
});

test("a scheduled backup waits for a move, and follows it", async (t) => {
  const world = await BackupWorld.of(t, { labels: NIGHTLY });
  await world.pass(3 * HOUR_MS - 2000);
  world.volumes.onStep = () => false;
  await world.volumes.volumes.pins.startMove({ name: "data", toNodeId: "c" });
  await world.pass(3000);
  t.deepEqual(world.done, []);
  world.volumes.onStep = () => true;
  for (let round = 0; round < 2; round++) await world.pass(1000);
  t.like(world.status().run, { phase: Phase.DONE, nodeId: "c" });
});

for (const [outcome, hasStarted, run] of [
  ["runs in its new task", true, { phase: Phase.DONE, attempt: 1 }],
  ["fails when no task has started after three minutes", false, { phase: Phase.FAILED, attempt: 1 }],
] as const) {
  test(`a dump whose time falls into an update ${outcome}`, async (t) => {
    const labels = { ...NIGHTLY, ...labelled({ dump: "pg_dumpall" }) };
    const world = await BackupWorld.of(t, { labels });
    await world.pass(3 * HOUR_MS - 2000);
    world.volumes.stalls = (task) => task.desiredState === TaskState.RUNNING;
    await world.deploy("db", { labels, image: "two" });
    await world.pass(2000);
    await world.pass(2 * MINUTE_MS);
    t.deepEqual([world.volumes.running("db"), world.status().run], [[], undefined]);
    if (hasStarted) {
      const [task] = world.volumes.store.view((read) => read.all("task")).filter(world.volumes.stalls);
      await world.volumes.report(task!, TaskState.RUNNING);
    }
    await world.pass(MINUTE_MS);
    t.like(world.status().run, run);
  });
}

test("the volumes of a task are backed up at one moment, with one stop", async (t) => {
  const volumes = ["data", "wal", mount("cache", { schedule: "off" })];
  const world = await BackupWorld.of(t, { labels: NIGHTLY, volumes });
  world.onStep = (request) => stepName(request) !== "prepare" || request.volume !== "wal";
  await world.pass(3 * HOUR_MS);
  t.deepEqual([world.count("final pass"), world.volumes.running("db").length], [0, 1]);
  await world.changeLeader();
  world.onStep = (request) => stepName(request) !== "final pass" || request.volume !== "data";
  await world.pass(1000);
  t.deepEqual([world.count("final pass"), world.volumes.running("db").length], [1, 0]);
  world.onStep = () => true;
  await world.pass(1000);
  t.deepEqual(
    world.backups.getBackups().statuses.map(({ volume, run }) => [volume, run?.phase]),
    [
      ["data", Phase.DONE],
      ["wal", Phase.DONE],
    ],
  );
  t.is(world.volumes.disks.get("b")!.get("wal")!.rows.length, 2, "one task before, and one after");
});

test("replicas with volumes of their own take turns, each when the last is up again", async (t) => {
  const world = await BackupWorld.of(t, { labels: NIGHTLY, replicas: 3, volumes: ["data{{.Task.Slot}}"] });
  const running: number[] = [];
  world.onStep = (request) => {
    if (stepName(request) === "final pass") running.push(world.volumes.running("db").length);
    return true;
  };
  await world.pass(3 * HOUR_MS);
  for (let round = 0; round < 3; round++) await world.pass(1000);
  t.deepEqual(running, [2, 2, 2]);
});

test("a node makes two backups at a time", async (t) => {
  const world = await BackupWorld.of(t, null);
  for (const name of ["one", "two", "three"]) {
    world.volumes.put("b", name);
    await world.deploy(name, { labels: NIGHTLY, volumes: [name] });
  }
  world.hold("prepare");
  await world.pass(3 * HOUR_MS);
  t.is(world.count("open"), 2);
  world.onStep = () => true;
  await world.pass(1000);
  t.is(world.count("final pass"), 3);
});

test("the cluster's state has its own schedule and retention", async (t) => {
  const world = await BackupWorld.of(t, null);
  await world.putTarget({ clusterSchedule: "@hourly", clusterKeep: "last=3" }, true);
  await world.pass(HOUR_MS);
  t.like(world.status(""), { schedule: "@hourly", run: { phase: Phase.DONE, nodeId: "a", retention: { last: 3 } } });
});

test("labels that name no target show as a problem until it exists", async (t) => {
  const world = await BackupWorld.of(t, { labels: { ...NIGHTLY, ...labelled({ target: "far" }) } });
  await world.pass(3 * HOUR_MS);
  t.like(world.status(), { target: "far", next: undefined, run: undefined });
  t.regex(world.status().problem, /^backup target far does not exist/);
  await world.putTarget({ name: "far", repository: "/far" });
  await world.pass(24 * HOUR_MS);
  t.like(world.status(), { problem: "", run: { phase: Phase.DONE, target: "far" } });
  await t.throwsAsync(world.backups.removeTarget({ name: "far", force: false }), {
    message: /^cannot remove the backup target, because volume data is backed up to far/,
  });
});

test("changing the labels of a mount replaces no task, and records end with their volume", async (t) => {
  const world = await BackupWorld.of(t);
  const [task] = world.volumes.running("db");
  await world.deploy("db", { volumes: [mount("data", { schedule: "@hourly", live: "true" })] });
  await world.pass(HOUR_MS);
  t.deepEqual([world.count("live copy"), world.volumes.running("db").map(({ id }) => id)], [1, [task!.id]]);
  await world.volumes.remove("db");
  await world.pass(25 * HOUR_MS);
  t.like(world.status(), { schedule: "", isOverdue: false, run: undefined, last: { bytes: 1000 } });
  world.volumes.disks.get("b")!.clear();
  await world.volumes.volumes.pins.forgetCopies(["data"], "b");
  await world.pass(HOUR_MS);
  t.deepEqual(
    world.volumes.store.view((read) => [...BACKUPS.all(read), ...RUNS.all(read)]),
    [],
  );
});

for (const [schedule, firstHour, errorHour] of [
  ["0 * * * *", 1, 4],
  ["0 3 * * *", 3, 28],
  ["0 3 1 * *", 3, 28],
] as const) {
  test(`backups at "${schedule}" that fail from hour ${firstHour} on are an error after hour ${errorHour}`, async (t) => {
    const world = await BackupWorld.of(t, { labels: labelled({ schedule }) });
    world.fail("open");
    for (let hour = 1; hour < errorHour; hour++) await world.pass(HOUR_MS);
    await world.pass(59 * MINUTE_MS);
    t.like(world.status(), { isOverdue: true, keepsFailing: undefined });
    await world.pass(2 * MINUTE_MS);
    await world.changeLeader();
    t.true(world.status().keepsFailing);
    world.onStep = () => true;
    await world.start();
    t.like(world.status(), { isOverdue: false, keepsFailing: undefined });
  });
}

for (const volume of ["data", ""]) {
  test(`without a schedule, the backup of ${volume || "the state"} is overdue after eight days`, async (t) => {
    const world = await BackupWorld.of(t);
    await world.start(volume);
    await world.pass(8 * DAY_MS - MINUTE_MS);
    t.like(world.status(volume), { isOverdue: false, isOld: undefined });
    await world.pass(2 * MINUTE_MS);
    t.like(world.status(volume), { isOverdue: true, isOld: true, keepsFailing: undefined });
    world.fail("open");
    await world.start(volume);
    t.true(world.status(volume).keepsFailing);
    world.onStep = () => true;
    await world.start(volume);
    t.like(world.status(volume), { isOverdue: false, isOld: undefined, keepsFailing: undefined });
  });
}

const NO_NEED: Readonly<Record<string, (world: BackupWorld) => Promise<unknown>>> = {
  "its schedule is off": (world) => world.deploy("db", { labels: labelled({ schedule: "off" }) }),
  "no service uses it": (world) => world.volumes.remove("db"),
  "no target can be written": (world) => world.putTarget({ isReadOnly: true }, true),
  "another target has a schedule": async (world) => {
    await world.putTarget({ name: "s3", repository: "s3:host/other" });
    await world.deploy("db", { labels: labelled({ schedule: "@yearly", target: "s3" }) });
  },
  "another target has a newer one": async (world) => {
    await world.putTarget({ name: "s3", repository: "s3:host/other" });
    await world.backups.startBackup({ volume: "data", target: "s3" });
  },
};

for (const [reason, change] of Object.entries(NO_NEED)) {
  test(`the old backup of a volume is not overdue if ${reason}`, async (t) => {
    const world = await BackupWorld.of(t);
    await world.start();
    await world.pass(9 * DAY_MS);
    await change(world);
    await world.pass(1000);
    t.like(world.status(), { target: "nas", isOld: true, isOverdue: false });
  });
}

test("labels that cannot be followed are an error once the last backup is old", async (t) => {
  const world = await BackupWorld.of(t);
  await world.start();
  await world.deploy("db", { labels: labelled({ schedule: "@yearly" }) });
  await world.putTarget({ isReadOnly: true }, true);
  t.like(world.status(), { next: undefined, keepsFailing: undefined });
  await world.pass(9 * DAY_MS);
  t.true(world.status().keepsFailing);
});
