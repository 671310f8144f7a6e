/** Tests that the leader remembers what it has learned of bad backups, and creates no repository again by itself. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { CATALOGS } from "../../../src/manager/features/storage/backups/records.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { faultyBackupText } from "../../../src/model/backups/fault-texts.js";
import { backupState } from "../../../src/model/backups/health.js";
import { StatusError } from "../../../src/rpc/status-error.js";
import { BackupWorld, stepName } from "./backup-world.js";

const lastStep = (world: BackupWorld, name: string) =>
  world.done.findLast((one) => stepName(one) === name)!.step!.value;
const listed = async (world: BackupWorld) =>
  (await world.backups.listSnapshots({ volume: "data", target: "" })).snapshots.map(({ id }) => id);

test("a repository that has had backups is created only on a command", async (t) => {
  const world = await BackupWorld.of(t);
  await world.start();
  t.like(lastStep(world, "open"), { creates: true });
  await world.start();
  t.like(lastStep(world, "open"), { creates: false });
  for (const volume of ["data", ""]) {
    await world.backups.startBackup({ volume, target: "", createsRepository: true });
    await world.pass(100);
    t.like(lastStep(world, "open"), { creates: true });
  }
});

test("a repository that only the target's list knows of is not created again either", async (t) => {
  const world = await BackupWorld.of(t);
  await world.volumes.store.update((tx) => {
    addExtension(tx, CATALOGS.kind);
    CATALOGS.put(tx, { target: "nas", volumes: ["data"], problem: "" });
  });
  await world.start();
  t.like(lastStep(world, "open"), { creates: false });
});

test("a faulty backup that its node could not remove is not listed, and the next run notes it", async (t) => {
  const world = await BackupWorld.of(t);
  world.onStep = (request) => {
    if (stepName(request) !== "final pass") return true;
    throw new StatusError(status.FAILED_PRECONDITION, faultyBackupText("0a1b2c3d", "a file has changed", "nas"), {
      kind: "faulty-backup",
      backupId: "0a1b2c3d",
    });
  };
  t.is((await world.start())().phase, Phase.FAILED);
  world.onStep = () => true;
  world.stored = () => [{ id: "00000000" }, { id: "0a1b2c3d" }];
  await world.changeLeader();
  t.deepEqual(await listed(world), ["00000000"]);
  await world.start();
  t.like(lastStep(world, "open"), { faultyIds: ["0a1b2c3d"] });
});

test("a last backup that the target no longer lists is damage, until there is a new one", async (t) => {
  const world = await BackupWorld.of(t);
  const { snapshot } = (await world.start())();
  world.stored = () => [snapshot!];
  await listed(world);
  t.is(backupState(world.status()), "ok");
  world.stored = () => [];
  await listed(world);
  t.is(backupState(world.status()), "damaged");
  await world.start();
  t.is(backupState(world.status()), "ok");
});

for (const [exitCode, wasKilled] of [
  [0, undefined],
  [137, true],
] as const) {
  test(`a task that stops with status ${exitCode} gives ${wasKilled ? "a" : "no"} warning`, async (t) => {
    const world = await BackupWorld.of(t);
    const { store, slow } = world.volumes;
    const [task] = world.volumes.running("db");
    slow.add(task!.id);
    const run = await world.start();
    t.is(run().phase, Phase.STOPPING);
    await store.update((tx) => {
      const stored = tx.get("task", task!.id)!;
      const runtimeStatus = { $case: "container", value: { containerId: "", pid: 0, exitCode } } as const;
      tx.update("task", { ...stored, status: { ...stored.status!, state: TaskState.SHUTDOWN, runtimeStatus } });
    });
    await world.pass(100);
    t.is(run().phase, Phase.DONE);
    t.like(lastStep(world, "final pass"), { wasKilled });
    t.is(/task \S+ did not stop by itself and was killed/.test(run().warnings.join()), wasKilled ?? false);
  });
}
