/** Tests what a cluster backs up without being asked. The clock starts at midnight UTC. */
import test, { type ExecutionContext } from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { BackupTarget, BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { timestampMs } from "../../../src/api/time.js";
import { writeOwnLevel } from "../../../src/manager/cluster-level.js";
import { BACKUPS } from "../../../src/manager/features/storage/backups/feature.js";
import { TARGETS } from "../../../src/manager/features/storage/backups/records.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { backupState } from "../../../src/model/backups/health.js";
import { DEFAULT_KEEP, parseKeep } from "../../../src/model/backups/labels.js";
import type { SpecDraft } from "../volumes/volume-world.js";
import { BackupWorld, HOUR_MS, labelled, MINUTE_MS, mount } from "./backup-world.js";

const DAY_MS = 24 * HOUR_MS;
const GB = 1e9;
const FAR = { name: "far", repository: "s3:host/far" };

/** Returns a cluster of this build's level that has no target. */
async function withoutTarget(t: ExecutionContext, draft: SpecDraft = {}): Promise<BackupWorld> {
  const world = await BackupWorld.of(t, draft);
  await world.backups.removeTarget({ name: "nas", force: true });
  await world.volumes.store.update(writeOwnLevel);
  return world;
}

async function nightly(t: ExecutionContext, draft?: SpecDraft): Promise<BackupWorld> {
  const world = await withoutTarget(t, draft);
  await world.putTarget();
  return world;
}

function schedules({ backups }: BackupWorld): readonly string[] {
  return backups
    .getBackups()
    .statuses.map(({ volume, target, schedule }) => `${volume || "state"} ${target} ${schedule}`);
}

function addDockerNode({ volumes }: BackupWorld): Promise<unknown> {
  const description = { hostname: "d", engine: { engineVersion: "29.0.0" } };
  return volumes.store.update((tx) => tx.create("node", Node.fromPartial({ id: "d", spec: {}, description })));
}

test("the first target backs up the state and the pinned volumes each night, and changes no service", async (t) => {
  const world = await withoutTarget(t);
  const services = () => world.volumes.store.view((read) => read.all("service").map(({ spec }) => spec));
  const before = services();
  await world.putTarget({ timeZone: "Europe/Berlin" });
  t.deepEqual(schedules(world), ["state nas 30 3 * * *", "data nas 0 3 * * *"]);
  t.is(timestampMs(world.status().next), Date.UTC(2026, 0, 1, 2));
  await world.pass(2 * HOUR_MS);
  await world.changeLeader();
  await world.pass(30 * MINUTE_MS);
  const run = { phase: Phase.DONE, attempt: 1, retention: parseKeep(DEFAULT_KEEP) };
  for (const volume of ["data", ""]) t.like(world.status(volume), { run });
  t.deepEqual(world.backups.getBackups().volumesWithoutBackups, []);
  t.deepEqual(services(), before);
});

test("a new target says which volumes it backs up, and how large they are", async (t) => {
  const world = await withoutTarget(t, { volumes: ["data", "films", mount("cache", { schedule: "off" })] });
  world.sizes.set("data", 5000).set("films", 11 * GB);
  const target = BackupTarget.fromPartial({ ...FAR, passwordSecret: "key" });
  t.deepEqual((await world.backups.putTarget({ target, isUpdate: false })).nightlyVolumes, [
    { name: "data", sizeBytes: 5000, isTooLarge: false },
    { name: "films", sizeBytes: 11 * GB, isTooLarge: true },
  ]);
});

// biome-ignore format: one case on each line
const LABELLED: readonly (readonly [title: string, draft: SpecDraft, volumes: readonly string[]])[] = [
  ["off on the service", { labels: labelled({ schedule: "off" }) }, []],
  ["off on one mount", { volumes: ["data", mount("cache", { schedule: "off" })] }, ["data nas 0 3 * * *"]],
  ["a schedule", { labels: labelled({ schedule: "@hourly" }) }, ["data nas @hourly"]],
  ["a dump command alone", { labels: labelled({ dump: "pg_dumpall" }) }, ["data nas 0 3 * * *"]],
  ["a volume for each replica", { replicas: 2, volumes: ["d{{.Task.Slot}}"] }, ["d1 nas 0 3 * * *", "d2 nas 0 3 * * *"]],
];

for (const [title, draft, volumes] of LABELLED) {
  test(`nightly backups of a service with ${title}`, async (t) => {
    t.deepEqual(schedules(await nightly(t, draft)).slice(1), volumes);
  });
}

test("a volume's other labels apply to its nightly backup", async (t) => {
  const world = await nightly(t, { labels: labelled({ dump: "pg_dumpall", keep: "last=2" }) });
  await world.pass(3 * HOUR_MS);
  t.like(world.status().run, { phase: Phase.DONE, retention: { last: 2 } });
  t.is(world.count("dump"), 1);
});

test("a pin that no mount names is backed up, unless its service says off", async (t) => {
  const world = await nightly(t);
  const { store } = world.volumes;
  const scheduled = async (): Promise<boolean> => {
    await store.update((tx) => PINS.put(tx, { ...PINS.get(tx, "data")!, name: "derived" }));
    return schedules(world).includes("derived nas 0 3 * * *");
  };
  t.true(await scheduled());
  await world.deploy("db", { labels: labelled({ schedule: "off" }) });
  t.false(await scheduled());
});

test("a service that no longer mounts a volume does not exempt it", async (t) => {
  const world = await nightly(t, { labels: labelled({ schedule: "off" }) });
  await world.deploy("db", { volumes: ["cache"], labels: labelled({ schedule: "off" }) });
  await world.deploy("successor", { volumes: ["data"] });
  await world.pass(MINUTE_MS);
  t.is(
    world.volumes.store.view((read) => PINS.get(read, "data")!.serviceIds.length),
    2,
  );
  t.deepEqual(schedules(world).slice(1), ["data nas 0 3 * * *"]);
});

test("an empty volume is no problem, but one that has lost its files is", async (t) => {
  const world = await nightly(t);
  const states: string[] = [];
  await world.pass(HOUR_MS);
  for (const bytes of [0, 0, 1000, 0]) {
    world.bytes = bytes;
    await world.pass(DAY_MS);
    states.push(backupState(world.status()));
  }
  t.deepEqual(states, ["ok", "ok", "ok", "empty"]);
});

test("a volume that exceeds 10 GB just before its first backup waits for a label", async (t) => {
  const world = await nightly(t);
  await world.pass(3 * HOUR_MS - 10 * MINUTE_MS);
  world.sizes.set("data", 11 * GB);
  await world.pass(10 * MINUTE_MS);
  await world.changeLeader();
  t.like(world.status(), { isTooLarge: true, run: undefined, next: undefined });
  t.regex(world.status().problem, /10\.2 GiB, .* above 10 GB .*tswarm\.backup\.schedule/);
  await world.deploy("db", { labels: labelled({ schedule: "0 3 * * *" }) });
  await world.pass(MINUTE_MS);
  t.like(world.status(), { problem: "", run: { phase: Phase.DONE } });
});

test("a volume keeps its backups while it grows past the limit, but not after a leap", async (t) => {
  const world = await nightly(t);
  const saved: number[] = [];
  await world.pass(HOUR_MS);
  for (const size of [9, 11, 40, 15, 9]) {
    world.bytes = size * GB;
    world.sizes.set("data", world.bytes);
    await world.pass(DAY_MS);
    saved.push(world.status().last!.bytes / GB);
  }
  t.deepEqual(saved, [9, 11, 11, 11, 9]);
});

test("the backup of a volume that could not be measured ends at the limit, and is not repeated", async (t) => {
  const world = await nightly(t);
  world.hold("prepare");
  await world.pass(3 * HOUR_MS);
  t.is(world.status().run?.phase, Phase.COPYING);
  world.readBytes = 11 * GB;
  await world.pass(1000);
  world.onStep = () => true;
  await world.pass(DAY_MS);
  t.like(world.status(), { isTooLarge: true, last: undefined });
});

test("a target from before the upgrade keeps its schedules, until it is made the nightly one", async (t) => {
  const world = await BackupWorld.of(t);
  await world.volumes.store.update((tx) => {
    TARGETS.put(tx, { ...TARGETS.get(tx, "nas")!, isNightly: undefined });
    writeOwnLevel(tx);
  });
  await world.putTarget({ clusterKeep: "all" }, true);
  await world.putTarget(FAR);
  await world.pass(MINUTE_MS);
  t.deepEqual(schedules(world), []);
  await world.putTarget({ isNightly: true, clusterSchedule: "@weekly" }, true);
  t.deepEqual(schedules(world), ["state nas @weekly", "data nas 0 3 * * *"]);
});

test("a second target changes nothing, and can take the nightly backups over", async (t) => {
  const world = await nightly(t, { volumes: ["data", mount("wal", { schedule: "@hourly" })] });
  t.deepEqual(await world.putTarget(FAR), []);
  t.deepEqual(schedules(world).slice(1), ["data nas 0 3 * * *", "wal nas @hourly"]);
  await t.throwsAsync(world.backups.removeTarget({ name: "nas", force: false }), { message: /is backed up to nas/ });
  await world.putTarget({ ...FAR, isNightly: true }, true);
  await world.backups.removeTarget({ name: "nas", force: false });
  t.deepEqual(schedules(world), ["state far 30 3 * * *", "data far 0 3 * * *", "wal far @hourly"]);
});

for (const [settings, wanted] of [
  [{ isNightly: false }, []],
  [{ isReadOnly: true }, []],
  [{ clusterSchedule: "off" }, ["data nas 0 3 * * *"]],
] as const) {
  test(`a first target with ${JSON.stringify(settings)} has ${wanted.length} schedules`, async (t) => {
    const world = await withoutTarget(t);
    await world.putTarget(settings);
    await world.putTarget({ clusterKeep: "all" }, true);
    t.deepEqual(schedules(world), wanted);
  });
}

test("a read-only target becomes the nightly one when the cluster takes it over", async (t) => {
  const world = await withoutTarget(t);
  await world.putTarget({ isReadOnly: true });
  await t.throwsAsync(world.putTarget({ isNightly: true }, true), { message: /read-only, so it cannot be --nightly/ });
  await world.putTarget({ takesOver: true }, true);
  t.is(schedules(world).length, 2);
});

test("nightly backups begin only when the last node of Docker's has gone", async (t) => {
  const world = await withoutTarget(t);
  await addDockerNode(world);
  t.regex((await world.putTarget()).join(), /^nightly backups begin only when/);
  await world.putTarget({ clusterKeep: "all" }, true);
  await world.pass(MINUTE_MS);
  t.deepEqual(schedules(world), []);
  await world.volumes.store.update((tx) => tx.remove("node", "d"));
  await world.pass(MINUTE_MS);
  t.deepEqual(schedules(world), ["state nas 30 3 * * *", "data nas 0 3 * * *"]);
});

test("nightly backups go on when a node of Docker's joins, and a return to Docker only warns of them", async (t) => {
  const world = await nightly(t);
  await addDockerNode(world);
  await world.pass(3 * HOUR_MS);
  t.is(world.status().run?.phase, Phase.DONE);
  const remarks = world.volumes.store.view((read) => {
    const pinOf = (name: string) => PINS.get(read, name);
    const facts = { worker: read.get("node", "b"), backups: world.backups.getBackups(), pinOf };
    return [...BACKUPS.use!.onReturn!(facts as never)];
  });
  t.like(remarks, [{ subject: "volume data", isRefusal: false }]);
});
