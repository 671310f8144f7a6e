/** The steps of a backup with the real restic. Each start of restic costs half a second, so its faults are in test/backups/restic-faults.test.ts. */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { backupsFolder } from "../../../src/agent/backups/node-backup.js";
import { Consistency } from "../../../src/api/generated/tswarm/v1/restic.js";
import { describeTree, shell } from "../volumes/transfer-bed.js";
import { COPY, CREATE, END, LIST, NEVER, OPEN, PREPARE, RESTORABLE_FILES, ResticBed, type Step } from "./restic-bed.js";

test("a volume comes back with all its metadata, and only the final pass is listed", async (t) => {
  const bed = await ResticBed.of(t, RESTORABLE_FILES);
  await bed.step("run", CREATE);
  t.deepEqual(await bed.step("run", PREPARE), []);
  shell(bed.data, "echo more >>deep/er/table; rm link3");
  const made = await bed.step("run", COPY);
  t.like(made, [{ consistency: Consistency.CONSISTENCY_STOPPED, nodeName: "node, one" }]);
  t.true(made[0]!.bytes > 32 << 20);
  t.deepEqual(await bed.step("run", COPY), made, "a new leader gets the same result");
  await bed.step("run", END);
  t.deepEqual(readdirSync(backupsFolder(bed.stateDir)), []);
  await t.throwsAsync(bed.step("run", COPY), { message: /the backup has ended on this node/ });

  t.deepEqual(await bed.restic().backups(NEVER), [{ ...made[0]!, labels: { tier: "db, main" } }]);
  t.deepEqual(describeTree(await bed.restore(made[0]!)), describeTree(bed.data));
});

test("no repository is created on a share that is not mounted, nor unless it is asked for", async (t) => {
  const bed = await ResticBed.of(t);
  t.deepEqual(await bed.run(LIST), []);
  await t.throwsAsync(bed.run(OPEN), { message: /volume-data does not exist/ });
  rmSync(join(bed.target, "cluster"), { recursive: true });
  for (const step of [CREATE, LIST]) {
    await t.throwsAsync(bed.run(step), { message: /the target's folder is missing or empty; mount/ });
  }
  t.false(existsSync(bed.repository.location));
});

test("a missing volume, and a local repository without access to the host, are refused by name", async (t) => {
  const bed = await ResticBed.of(t);
  bed.volume = "other";
  await t.throwsAsync(bed.run(CREATE), { message: /volume other is missing on this node/ });
  await bed.restart({ noHostAccess: true });
  await t.throwsAsync(bed.run(LIST), { message: /does not allow local repositories: .* --no-host-access/ });
});

test("the names of volumes are noted once, in snapshots that are no backups", async (t) => {
  const bed = await ResticBed.of(t);
  bed.volume = "";
  const note = (...names: string[]): Step => ({ $case: "noteVolumes", value: { names } });
  await bed.run(CREATE, note("db", "App.1", "db"));
  await bed.run(note("db"));
  t.deepEqual((await bed.answer("list", { $case: "listVolumes", value: {} })).volumes, ["App.1", "db"]);
  t.is(readdirSync(join(bed.repository.location, "snapshots")).length, 1);
  t.deepEqual(await bed.run(LIST), []);
});

test("a backup that needs a deleted file of the store is reported as damaged", async (t) => {
  const bed = await ResticBed.of(t, "head -c 300K /dev/urandom >table");
  const [made] = await bed.run(CREATE, COPY);
  shell(bed.repository.location, "find data -type f -size +100k -delete");
  const { damage } = await bed.answer("check", { $case: "check", value: {} });
  t.like(damage, { snapshotIds: [made!.id], remedy: "" });
});
