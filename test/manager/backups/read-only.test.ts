/** Tests that the leader asks for nothing that writes to a read-only target. */
import test from "ava";
import { VerifyBackupsRequest } from "../../../src/api/generated/tswarm/v1/backups.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { backupState } from "../../../src/model/backups/health.js";
import { BackupWorld, HOUR_MS, labelled, stepName } from "./backup-world.js";

const DAILY = { labels: labelled({ schedule: "@daily" }) };

test("a read-only target takes no backup, removes none, and makes a schedule invalid", async (t) => {
  const world = await BackupWorld.of(t, DAILY);
  await world.putTarget({ isReadOnly: true }, true);
  // A request without the setting keeps it.
  await world.putTarget({ clusterKeep: "all" }, true);
  await t.throwsAsync(world.start(), { message: "backup target nas is read-only, so no backup can be made there" });
  const verify = VerifyBackupsRequest.fromPartial({ id: "v", volume: "data", removesDamaged: true });
  await t.throwsAsync(world.backups.verifyBackups(verify), { message: /read-only, so no backup can be removed$/ });
  await t.throwsAsync(world.putTarget({ clusterSchedule: "@daily" }, true), { message: /read-only and have a sched/ });
  await world.pass(48 * HOUR_MS);
  t.is(backupState(world.status()), "invalid");
  t.regex(world.status().problem, /^backup target nas is read-only; remove the schedule/);
  t.deepEqual(new Set(world.done.map(stepName)), new Set(["open", "end"]));
  t.true(world.done.every(({ repository }) => !repository || repository.isReadOnly));
});

test("a read-only target leaves the only writable one the default", async (t) => {
  const world = await BackupWorld.of(t, DAILY);
  t.deepEqual(await world.putTarget({ name: "prod", repository: "s3:host/prod", isReadOnly: true }), []);
  for (const ms of [24 * HOUR_MS, 100]) await world.pass(ms);
  t.deepEqual([backupState(world.status()), world.status().target], ["ok", "nas"]);
});

test("a rehearsal has only read-only targets, and neither the runs nor the schedules of the original", async (t) => {
  const world = await BackupWorld.of(t, DAILY);
  await world.putTarget({ clusterSchedule: "@hourly" }, true);
  await world.start();
  world.hold("final pass");
  await world.start();
  await world.restoreState({ id: "copy", isRehearsal: true });
  const steps = world.done.length;
  await world.pass(72 * HOUR_MS);
  const { statuses, targets, volumesWithoutBackups } = world.backups.getBackups();
  t.deepEqual([statuses.map(backupState), volumesWithoutBackups, world.done.length], [["ok"], [], steps]);
  t.like(targets, [{ isReadOnly: true, clusterSchedule: "" }]);
  t.like(
    world.volumes.store.view((read) => PINS.get(read, "data")),
    { moveId: "", isFrozen: false },
  );
  await t.throwsAsync(world.putTarget({ isReadOnly: false }, true), { message: /rehearsal stay read-only$/ });
  await world.backups.removeTarget({ name: "nas", force: true });
  await world.putTarget();
  await t.throwsAsync(world.start(), { message: /^the targets of a rehearsal are read-only/ });
});
