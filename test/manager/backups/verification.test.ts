/** Tests when the leader counts a backup as good: after its check, and unless it has shrunk. */
import test from "ava";
import { BackupRun_Phase as Phase, VerifyBackupsRequest } from "../../../src/api/generated/tswarm/v1/backups.js";
import { forgetCopy } from "../../../src/manager/features/storage/volumes/pin-changes.js";
import { backupState } from "../../../src/model/backups/health.js";
import { BackupWorld, HOUR_MS, labelled, MINUTE_MS, stepName } from "./backup-world.js";

const cause = "a file is missing";

function partsRead({ done }: BackupWorld): readonly string[] {
  return done.flatMap(({ step }) => (step?.$case === "check" ? `${step.value.part}/${step.value.parts}` : []));
}

test("a backup that cannot be restored fails, prunes nothing, and the next one knows of it", async (t) => {
  const world = await BackupWorld.of(t);
  const good = (await world.start())().snapshot!;
  world.damage = (id) => ({ cause, snapshotIds: [good.id, id] });
  const bad = (await world.start())();
  t.like(bad, { phase: Phase.FAILED, isClosed: true });
  t.is(
    bad.error,
    `the new backup was written, but is damaged and cannot be restored; ${cause}; the damage will not affect the next backup, so make a new backup now`,
  );
  t.deepEqual([world.status().last, world.count("prune"), world.volumes.nodesOf("db")], [good, 1, ["b"]]);

  world.damage = () => ({ cause, snapshotIds: [good.id] });
  t.like((await world.start())(), { phase: Phase.DONE, warnings: [`${cause}; backup ${good.id} cannot be restored`] });
  t.deepEqual(world.done.findLast((one) => stepName(one) === "prepare")?.damagedIds, [good.id, bad.snapshot!.id]);
  t.is(backupState(world.status()), "damaged");
  world.damage = () => undefined;
  await world.start();
  t.is(backupState(world.status()), "ok");
});

test("a scheduled backup is repeated after damage that the node has repaired", async (t) => {
  const world = await BackupWorld.of(t, { labels: labelled({ schedule: "@daily" }) });
  world.damage = (id) => (world.count("check") === 1 ? { cause, snapshotIds: [id] } : undefined);
  for (const ms of [24 * HOUR_MS, 100]) await world.pass(ms);
  t.is(backupState(world.status()), "failed");
  for (const ms of [MINUTE_MS, 100]) await world.pass(ms);
  t.deepEqual([backupState(world.status()), world.status().run?.attempt], ["ok", 2]);
});

test("damage that the operator must repair fails each backup, and all data is read until it is gone", async (t) => {
  const world = await BackupWorld.of(t);
  world.damage = (id) => ({ cause, snapshotIds: [id], remedy: "delete the file" });
  for (let round = 0; round < 2; round++) t.regex((await world.start())().error, /missing; delete the file$/);
  world.damage = () => undefined;
  for (let round = 0; round < 2; round++) t.is((await world.start())().phase, Phase.DONE);
  t.deepEqual(partsRead(world), ["0/0", "1/1", "1/1", "0/0"]);
});

test("a backup whose check fails or is canceled does not count", async (t) => {
  const world = await BackupWorld.of(t);
  world.fail("check");
  t.regex((await world.start())().error, /^backup s\d+ was not checked: node b: the repository is full$/);
  world.hold("check");
  const run = await world.start();
  t.like(await world.backups.cancelBackupRun(run()), { phase: Phase.FAILED, isCanceled: true });
  t.is(world.status().last, undefined);
});

test("scheduled backups read the next part of the data once a day", async (t) => {
  const world = await BackupWorld.of(t, { labels: labelled({ schedule: "0 */12 * * *", live: "true" }) });
  for (let round = 0; round < 64; round++) await world.pass(12 * HOUR_MS);
  const days = Array.from({ length: 32 }, (_, day) => [`${(day % 30) + 1}/30`, "0/0"]);
  t.deepEqual(partsRead(world), days.flat());
});

for (const [title, sizes, states] of [
  ["a shrunk backup is a problem until the size is back", [4000, 20, 20, 399, 400], "ok shrunk shrunk shrunk ok"],
  ["an empty backup is a problem until there is data", [0, 0, 1], "empty empty ok"],
  ["a size that was accepted is no problem", [4000, 20, "20", 20, "0", 0, 5, 0], "ok shrunk ok ok ok ok ok empty"],
] as const) {
  test(title, async (t) => {
    const world = await BackupWorld.of(t, { labels: labelled({ dump: "pg_dumpall" }) });
    const seen: string[] = [];
    for (const size of sizes) {
      world.bytes = Number(size);
      await world.backups.startBackup({ volume: "data", target: "", acceptsSize: typeof size === "string" });
      await world.pass(100);
      seen.push(backupState(world.status()));
      t.is(world.status().run!.warnings.length, seen.at(-1) === "ok" ? 0 : 1);
    }
    t.is(seen.join(" "), states);
  });
}

test("a verification waits for a backup, is recorded, and removes damaged backups only when told to", async (t) => {
  const world = await BackupWorld.of(t);
  const verify = (fields: Partial<VerifyBackupsRequest> = {}) =>
    world.backups.verifyBackups(VerifyBackupsRequest.fromPartial({ id: "v1", volume: "data", ...fields }));
  world.hold("final pass");
  await world.start();
  t.like(await verify(), { isDone: false, nodeName: "" });
  world.onStep = () => true;
  await world.pass(1000);
  world.damage = () => ({ cause, snapshotIds: ["old"] });
  world.done.length = 0;
  t.like(await verify(), { isDone: true, nodeName: "b", damage: { snapshotIds: ["old"] } });
  t.deepEqual([partsRead(world), world.count("prune"), backupState(world.status())], [["1/1"], 0, "damaged"]);
  t.truthy(world.status().checks?.verified);
  await verify({ removesDamaged: true });
  t.like(world.done.at(-1), { damagedIds: ["old"], step: { value: { removesDamaged: true } } });
  t.is(backupState(world.status()), "ok");
});

test("a volume without backups is named until it has one or needs none, and a removed one has no problem", async (t) => {
  const world = await BackupWorld.of(t);
  const named = () => world.backups.getBackups().volumesWithoutBackups;
  t.deepEqual(named(), ["data"]);
  for (const schedule of ["off", "@yearly"]) {
    await world.deploy("db", { labels: labelled({ schedule }) });
    t.deepEqual(named(), []);
  }
  await world.deploy("db", {});
  const { snapshot } = (await world.start())();
  t.deepEqual(named(), []);
  world.fail("open");
  await world.start();
  await world.volumes.remove("db");
  t.is(backupState(world.status()), "failed");
  await world.volumes.store.update((tx) => forgetCopy(tx, "data", "b"));
  t.deepEqual([backupState(world.status()), world.status().last], ["ok", snapshot]);
});

test("a volume that is removed before the end of its last task is reported has no problem either", async (t) => {
  const world = await BackupWorld.of(t);
  await world.start();
  world.fail("open");
  await world.start();
  t.is(backupState(world.status()), "failed");
  await world.volumes.store.update((tx) => {
    tx.remove("service", world.volumes.idOf("db"));
    forgetCopy(tx, "data", "b");
  });
  await world.volumes.settle();
  t.is(backupState(world.status()), "ok");
});
