/** Tests a node's steps of a restore, with the real restic and volumes in the node's folder. */

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Restic } from "../../../src/agent/backups/restic.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Repository } from "../../../src/api/generated/tswarm/v1/restic.js";
import { draft } from "../volumes/compliance.js";
import { BedNode, describeTree, shell } from "../volumes/transfer-bed.js";
import { BedRestore, survivesCrash } from "./restore-bed.js";

const FILES = `
mkdir -p deep/er; echo rows >deep/er/table; chown -R 70:71 deep; chmod 2750 deep
echo x >setuid; chown 5:6 setuid; chmod 6755 setuid; setfattr -n user.a -v 1 setuid
echo linked >link1; ln link1 deep/link2; ln -s /etc/passwd absolute; mkfifo fifo
touch -d '2001-02-03 04:05:06.123456789' deep
chown 999:998 .; chmod 700 .; touch -d '2002-03-04 05:06:07.5' .
`;
const BEGIN = { $case: "begin", value: {} } as const;
const DISCARD = { $case: "discard", value: {} } as const;

let folder = "";
let repository: Repository;
let snapshotId = "";

test.before(async (t) => {
  t.timeout(120_000);
  folder = mkdtempSync(join(tmpdir(), "tswarm-restore-"));
  const data = join(folder, "data");
  for (const path of [data, join(folder, "target")]) mkdirSync(path);
  shell(data, FILES);
  repository = Repository.fromPartial({ location: join(folder, "target/volume-data"), password: "secret" });
  shell(folder, "mkdir target/cluster; touch target/cluster/config");
  const restic = new Restic({ nodeId: "a", folder: join(folder, "work"), unitFolder: undefined }, repository, "data");
  const { signal } = new AbortController();
  await restic.openOrCreate(signal);
  const facts = { kind: "stopped", timeMs: Date.now(), bytes: 100, nodeName: "a", labels: { tier: "saved" } } as const;
  snapshotId = (await restic.save({ data, facts, parent: undefined }, signal)).id;
});
test.beforeEach((t) => t.timeout(120_000));
test.after.always(() => rmSync(folder, { recursive: true, force: true }));

const bed = (t: ExecutionContext) => new BedRestore(t, new BedNode(t));
const fill = (snapshot: { readonly bytes?: number } = {}, takesLabels = false) =>
  ({ $case: "fill", value: { repository, snapshot: { id: snapshotId, ...snapshot }, takesLabels } }) as const;

test.serial("a backup takes the volume's place with all its metadata, and the old copy is kept", async (t) => {
  const restore = bed(t);
  await restore.withOldCopy();
  await restore.step(BEGIN);
  await restore.step(fill({}, true));
  t.is((await restore.files())[""], "old");
  t.true((await restore.switch()).hasOldCopy);
  const volume = (await restore.node.volume(restore.name))!;
  t.deepEqual(describeTree(volume.mountpoint), describeTree(join(folder, "data")));
  t.is(volume.labels.tier, "saved");
  await restore.restart();
  t.true((await restore.switch()).hasOldCopy, "the answer outlasts the agent");
  await restore.step({ $case: "finish", value: {} });

  // A manager that is restored from a backup repeats steps.
  const files = await restore.files();
  await t.throwsAsync(restore.step(fill()), { message: /was restarted/ });
  await restore.step(DISCARD);
  t.deepEqual(await restore.files(), files);
  t.deepEqual([Object.keys(files).sort(), files[".before"]], [["", ".before"], "old"]);
});

test.serial("a backup that does not fit, or is damaged, leaves the volume as it is", async (t) => {
  shell(repository.location, "for pack in data/*/*; do printf damaged | dd of=$pack conv=notrunc status=none; done");
  for (const [bytes, message] of [
    [2 ** 50, /^not enough space for volume data-/],
    [0, /ciphertext verification failed|damaged/],
  ] as const) {
    const restore = bed(t);
    await restore.withOldCopy();
    await restore.step(BEGIN);
    await t.throwsAsync(restore.step(fill({ bytes })), { message });
    await t.throwsAsync(restore.switch(), { message: /cannot continue/ });
    await restore.step(DISCARD);
    t.deepEqual(await restore.files(), { "": "old" });
  }
});

test("the copies are not switched under a task", async (t) => {
  const restore = bed(t);
  const perform = await restore.staged();
  const mounts = [{ type: MountType.VOLUME, source: restore.name, target: "/data" }];
  const spec = { runtime: { $case: "container", value: { mounts } } } as const;
  restore.node.tasks = [Task.fromPartial({ id: "t", spec, status: { state: TaskState.RUNNING } })];
  await t.throwsAsync(perform(), { message: /is still used by/ });
  t.is((await restore.files())[""], "old");
  await restore.use();
});

test("the old copy does not take the place of a volume that has its name", async (t) => {
  const restore = bed(t);
  const perform = await restore.staged();
  const { mountpoint } = await restore.node.volumes.create(draft(restore.oldCopyName));
  shell(mountpoint, "echo other >kept");
  await t.throwsAsync(perform(), { message: /\.before already exists/ });
  await restore.step(DISCARD);
  t.deepEqual(await restore.files(), { "": "old", ".before": "kept" });
});

for (const [what, isUsed, files] of [
  ["undoes a switch", false, { "": "old" }],
  ["leaves a volume that a task has been given", true, { "": "new", ".before": "old" }],
] as const) {
  test(`discard ${what}`, async (t) => {
    const restore = bed(t);
    await (await restore.staged())();
    if (isUsed) await restore.use();
    await restore.step(DISCARD);
    t.deepEqual(await restore.files(), files);
  });
}

test("after a crash at any point of a switch, the old copy has its name again before a task gets it", async (t) => {
  let point = 0;
  while (await survivesCrash(t, new BedNode(t), point)) point++;
  t.is(point, 4);
});
