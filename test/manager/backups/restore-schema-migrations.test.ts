/** Tests that a restore waits for a running migration, and names those whose work it loses. */
import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { VolumeRestore_Phase as Phase } from "../../../src/api/generated/tswarm/v1/restores.js";
import { lostMigrations } from "../../../src/manager/features/storage/backups/restore-schema-migrations.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import type { SpecDraft } from "../volumes/volume-world.js";
import { Restores } from "./restore-world.js";

const labels = { [STACK_LABEL]: "shop" };
const JOB: SpecDraft = {
  labels,
  volumes: [],
  mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } },
};

async function startMigrating(t: ExecutionContext, job = JOB) {
  const restores = await Restores.of(t, { labels });
  const { world } = restores;
  await world.deploy("migrate", job);
  return {
    restores,
    world,
    complete: () => world.report(world.running("migrate")[0]!, TaskState.COMPLETE),
    lost: () => world.store.view((read) => lostMigrations(read)).map(({ service }) => service),
  };
}

test("a restore waits for a migration, also under a new leader, and names it until it has run again", async (t) => {
  const { restores, world, complete, lost } = await startMigrating(t);
  const [db] = world.running("db");
  t.regex((await restores.ask({})).warnings.join(), /after the restore, run "tsctl service update --force migrate"/);
  const restore = await restores.start();
  await restores.beginTerm();
  await world.pass(5000);
  t.like(restores.leader.getRestore(restore()), { restore: { phase: Phase.FILLING }, awaitedMigration: "migrate" });
  t.is(world.running("db")[0]?.id, db!.id);
  await complete();
  await world.pass(3000);
  t.like(restores.leader.getRestore(restore()), {
    restore: { phase: Phase.DONE },
    awaitedMigration: undefined,
    lostMigrations: [{ service: "migrate", volume: "data" }],
  });
  await world.deploy("migrate", JOB);
  await complete();
  t.deepEqual(lost(), []);
});

test("a restore gives up on a migration after an hour, and leaves the data", async (t) => {
  const { restores, world } = await startMigrating(t);
  const restore = await restores.start();
  await world.pass(3_600_000);
  await world.pass(2000);
  t.regex(restore().error, /^the migration of service migrate still runs after an hour/);
  t.deepEqual(restores.copies(), ["a data old"]);
});

test("a restore does not wait for a migration that may be waiting for the lost database", async (t) => {
  const { restores, world } = await startMigrating(t, {
    ...JOB,
    task: { placement: { constraints: ["node.hostname==c"] } },
  });
  await world.setNode("a", "down");
  const restore = await restores.start();
  t.deepEqual([restore().phase, world.running("migrate").length], [Phase.DONE, 1]);
});

test("a job that cannot reach the volume's users is neither awaited nor named", async (t) => {
  const { restores, complete, lost } = await startMigrating(t, { ...JOB, labels: {} });
  t.is((await restores.start())().phase, Phase.DONE);
  await complete();
  await restores.start();
  t.deepEqual(lost(), []);
});

test("a migration from before the backup is not named", async (t) => {
  const { restores, world, complete, lost } = await startMigrating(t);
  await complete();
  await world.pass(2000);
  restores.backupSeconds = Math.floor(world.clock.now() / 1000);
  t.deepEqual((await restores.ask({})).warnings, []);
  t.is((await restores.start())().phase, Phase.DONE);
  t.deepEqual(lost(), []);
});
