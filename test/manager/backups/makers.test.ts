/** Tests what each cluster may do with the backups at a target that several have used. */
import test, { type ExecutionContext } from "ava";
import { backupAt, checkOneCluster } from "../../../src/daemon/state/restore-plan.js";
import { noteRestored } from "../../../src/manager/features/storage/backups/data-lineage.js";
import { TARGETS } from "../../../src/manager/features/storage/backups/records.js";
import { type BackupWorld, HOUR_MS } from "./backup-world.js";
import { SharedTarget } from "./shared-target.js";

const DAY_MS = 24 * HOUR_MS;

async function withProduction(t: ExecutionContext) {
  const target = new SharedTarget(t);
  const production = await target.join({ clusterSchedule: "@daily" });
  const ids = [await target.backUp(production), await target.backUp(production)];
  return { target, production, ids, state: await target.backUp(production, "") };
}

async function passDays(target: SharedTarget, count: number): Promise<void> {
  for (let day = 0; day < count; day++) await target.pass(DAY_MS);
}

/** @returns the id of the backup that a restore takes, or those among which it asks */
async function restored(target: SharedTarget, world: BackupWorld): Promise<string | readonly string[]> {
  const { restore, choice } = await target.askRestore(world);
  return choice?.candidates.map(({ snapshot }) => snapshot!.id) ?? restore!.snapshot!.id;
}

/** Does the same for `tswarmd restore`. */
function restoredState(target: SharedTarget): string | readonly string[] {
  const backups = target.backups("");
  try {
    checkOneCluster(backups);
    return backupAt(backups).id;
  } catch (error) {
    return [...(error as Error).message.matchAll(/--at (\S+)/g)].map(([, at]) => backupAt(backups, Date.parse(at!)).id);
  }
}

/** Leaves the backups and the target as an earlier release has written them. */
async function unname(target: SharedTarget, { volumes }: BackupWorld): Promise<void> {
  target.snapshots = target.snapshots.map((one) => ({ ...one, maker: undefined }));
  await volumes.store.update((tx) => TARGETS.put(tx, { ...TARGETS.get(tx, "nas")!, knowsMakers: undefined }));
}

test("a new target with another cluster's backups is read-only, and a restore from it names their maker", async (t) => {
  const { target, ids } = await withProduction(t);
  const staging = await target.create();
  await t.throwsAsync(staging.putTarget({ clusterSchedule: "@daily" }), { message: /read-only .* add --take-over/ });
  const warnings = await staging.putTarget();
  t.regex(warnings[0]!, /^the location has backups of cluster cluster-1, so the target is read-only; .*over nas"$/);
  t.regex(warnings[1]!, /^volume data will not be backed up; backup target nas is read-only/);
  const { restore, warnings: notes } = await target.askRestore(staging);
  t.is(restore?.snapshot?.id, ids[1]);
  t.is(notes[0], `backup ${ids[1]} was not made by this cluster; it was made by cluster cluster-1, on b`);
});

test("backups of volumes alone make a new target read-only, and the cluster's own do not", async (t) => {
  const target = new SharedTarget(t);
  const production = await target.join();
  await target.backUp(production);
  t.true((await target.join()).backups.getBackups().targets[0]!.isReadOnly);
  await production.backups.removeTarget({ name: "nas", force: true });
  t.deepEqual(await production.putTarget({ isNightly: false }), []);
});

test("clusters that both write keep and restore their own backups", async (t) => {
  const { target, production, ids } = await withProduction(t);
  const staging = await target.join({ isReadOnly: false });
  const others = [await target.backUp(staging), await target.backUp(staging), await target.backUp(staging)];
  t.deepEqual(target.ids(), [...ids, ...others.slice(1)]);
  t.is(await restored(target, production), ids[1]!);
  t.deepEqual(await restored(target, staging), [others[2]!, ids[1]!], "it may be a new cluster after a disaster");
  const named = await target.askRestore(production, { snapshotId: others[2]! });
  t.regex(named.warnings[0]!, /was not made by this cluster;/);
  t.deepEqual(await restored(target, await target.join()), [others[2]!, ids[1]!]);
});

test("a cluster that takes another's place owns its backups, unless that one goes on", async (t) => {
  const { target, production, ids } = await withProduction(t);
  const successor = await target.join({ takesOver: true });
  const { restore, warnings } = await target.askRestore(successor);
  t.deepEqual([restore?.snapshot?.id, warnings], [ids[1], []]);
  await target.backUp(production);
  t.regex(
    (await successor.start())().warnings[0]!,
    /^backups that this cluster inherited from an earlier cluster do not expire, .* by cluster cluster-1; /,
  );
  await target.pass(1000);
  await successor.putTarget({ takesOver: true }, true);
  t.deepEqual((await successor.start())().warnings, []);
  await t.throwsAsync(successor.putTarget({ takesOver: true, isReadOnly: true }, true), {
    message: /--take-over cannot be used/,
  });
});

test("a recovered cluster lets the inherited backups expire after eight days, or when it takes the target over", async (t) => {
  for (const takesOver of [false, true]) {
    const { target, production, ids, state } = await withProduction(t);
    target.clusters.delete(production);
    const recovered = await target.restoreState(state);
    t.is(await restored(target, recovered), ids[1]!);
    await recovered.volumes.store.update((tx) => noteRestored(tx, "data", "nas", target.backups("data")[0]!));
    await passDays(target, 2);
    t.deepEqual(target.ids().slice(0, 2), ids);
    if (takesOver) await recovered.putTarget({ takesOver }, true);
    await passDays(target, takesOver ? 1 : 7);
    t.deepEqual([target.ids().length, target.ids().filter((id) => ids.includes(id))], [2, []]);
  }
});

test("a rehearsal restores production's newest backup without a question", async (t) => {
  const { target, production, state } = await withProduction(t);
  const rehearsal = await target.restoreState(state, true);
  const id = await target.backUp(production);
  const { restore, warnings } = await target.askRestore(rehearsal);
  t.deepEqual([restore?.snapshot?.id, warnings, restoredState(target)], [id, [], state]);
  await t.throwsAsync(rehearsal.putTarget({ takesOver: true }, true), { message: /rehearsal stay read-only$/ });
});

test("a restore asks after a copy has written to the target, though production has made no backup since", async (t) => {
  const { target, production, ids, state } = await withProduction(t);
  const copy = await target.restoreState(state);
  const ofCopy = await target.backUp(copy);
  t.deepEqual(restoredState(target), [target.ids("").at(-1)!, state]);
  t.throws(() => backupAt(target.backups(""), Date.UTC(2030, 0)), {
    message:
      /^the cluster was restored before.* replaced the original, .*restored at [^;]*; if the restored cluster was only a copy, use --at /,
  });
  t.is(await restored(target, production), ids[1]!);
  target.clusters.clear();
  const recovered = await target.restoreState(state);
  t.deepEqual(await restored(target, recovered), [ofCopy, ids[1]!]);
  await passDays(target, 9);
  t.is(restoredState(target), target.ids("").at(-1)!, "a second disaster needs no choice");
});

test("a cluster and its copy are told apart however long they run, and in the same second", async (t) => {
  const { target, production, state } = await withProduction(t);
  const copy = await target.restoreState(state);
  await passDays(target, 10);
  t.deepEqual(restoredState(target), target.ids("").slice(-2).reverse());
  const ofCopy = await target.backUp(copy);
  const ofProduction = await target.backUp(production);
  t.deepEqual(await restored(target, copy), [ofProduction, ofCopy]);
  target.clusters.delete(copy);
  await production.putTarget({ takesOver: true }, true);
  const id = await target.backUp(production, "");
  t.is(restoredState(target), id);
});

test("backups without a maker stay restorable, and expire only through a target from before the upgrade", async (t) => {
  const { target, production, ids } = await withProduction(t);
  await unname(target, production);
  t.true((await target.join()).backups.getBackups().targets[0]!.isReadOnly);
  const successor = await target.join({ takesOver: true });
  t.is(await restored(target, successor), ids[1]!);
  await successor.volumes.store.update((tx) => noteRestored(tx, "data", "nas", target.backups("data")[1]!));
  for (let count = 0; count < 3; count++) await target.backUp(successor);
  t.deepEqual(target.ids().slice(0, 2), ids);

  const upgraded = await withProduction(t);
  await unname(upgraded.target, upgraded.production);
  await upgraded.production.putTarget({ clusterKeep: "all" }, true);
  const id = await upgraded.target.backUp(upgraded.production);
  t.deepEqual(upgraded.target.ids(), [upgraded.ids[1]!, id]);
  const state = await upgraded.target.backUp(upgraded.production, "");
  t.is(restoredState(upgraded.target), state);
});
