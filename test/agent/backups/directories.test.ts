/** Tests how a node shows directories of its host as volumes, and switches them in a restore. */
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Restic } from "../../../src/agent/backups/restic.js";
import { RestoreSwap } from "../../../src/agent/backups/restore-swap.js";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import { MOVED_IN_LABEL, stagingName } from "../../../src/agent/volumes/transfer/move-marks.js";
import { Repository } from "../../../src/api/generated/tswarm/v1/restic.js";
import { directoryVolumeName } from "../../../src/model/volumes/volume-directories.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { BedNode, shell } from "../volumes/transfer-bed.js";
import { BedRestore } from "./restore-bed.js";

const { signal } = new AbortController();

function bed(t: ExecutionContext) {
  const parent = join(temporaryDirectory(t), "it's -a $b");
  mkdirSync(join(parent, "db"), { recursive: true });
  const name = directoryVolumeName(join(parent, "db"));
  const node = new BedNode(t);
  const files = () =>
    Object.fromEntries(readdirSync(parent).map((one) => [one, readdirSync(join(parent, one)).join()]));
  return { parent, name, node, volumes: node.volumes, restore: new BedRestore(t, node, name), files };
}

test("an empty directory is a volume only if a task was given that very one", async (t) => {
  const { parent, name, volumes } = bed(t);
  t.deepEqual((await volumes.findDirectories([name], true)).vacant, [name]);
  await volumes.useDirectories([name]);
  await volumes.checkExisting([name]);
  shell(parent, "mv db gone");
  await t.throwsAsync(volumes.checkExisting([name]), { message: /is missing on this node, where .* does not exist/ });
  await t.throwsAsync(volumes.useDirectories([name]), { message: /does not exist on this node/ });
  shell(parent, "mkdir -p db/lost+found");
  await t.throwsAsync(volumes.checkExisting([name]), { message: /is a new, empty directory/ });
  t.deepEqual((await volumes.list()).volumes, []);
});

test("a directory is listed once it is kept, and its removal leaves the files", async (t) => {
  const { parent, name, node, volumes, files } = bed(t);
  shell(parent, "touch db/rows");
  await volumes.findDirectories([name]);
  t.is(await node.volume(name), undefined);
  await volumes.findDirectories([name], true);
  t.is((await node.volume(name))?.mountpoint, join(parent, "db"));
  await volumes.remove(name);
  t.deepEqual([await node.volume(name), files()], [undefined, { db: "rows" }]);
});

test("system directories, links and special files are refused", async (t) => {
  const { parent, name, node, volumes } = bed(t);
  shell(parent, "ln -s db link; touch file; ln -s file alias; mkfifo pipe");
  for (const [path, message] of [
    ["/etc", /is a system directory/],
    [join(node.stateDir, "volumes"), /belongs to tswarm/],
    [join(parent, "link"), /link is a link to .*db; mount the directory by its real path/],
    [join(parent, "link/new"), /link is a link to/],
    [join(parent, "alias"), /alias is a link to .*file; mount the file by its real path/],
    [join(parent, "file/inner"), /file is not a directory/],
    [join(parent, "pipe"), /pipe is neither a directory nor a regular file/],
  ] as const) {
    await t.throwsAsync(volumes.useDirectories([directoryVolumeName(path)]), { message });
  }
  const restricted = new NodeVolumes({ stateDir: node.stateDir, nodeId: node.id, noHostAccess: true });
  t.regex((await restricted.findDirectories([name])).refusals[name]!, /--no-host-access/);
});

test("after a crash at any point of a switch, the directory has its content again", async (t) => {
  for (const point of [0, 1, 2, 3, "none"]) {
    const { parent, name, volumes, restore, files } = bed(t);
    const { context } = restore;
    const staging = await context.create(stagingName(context.id), { [MOVED_IN_LABEL]: restore.id }, signal);
    shell(parent, "touch db/old");
    shell(staging.mountpoint, "touch new");
    const { directories } = volumes;
    const { rename } = directories;
    await new Promise<void>((resolve, reject) => {
      let passed = 0;
      const pass = () => (passed++ === point ? new Promise<void>(() => resolve()) : Promise.resolve());
      directories.rename = (from, to, labels, run) =>
        rename.call(directories, from, to, labels, (text) => pass().then(() => run(text).then(pass)));
      new RestoreSwap(context).perform(restore.oldCopyName).then(resolve, reject);
    });
    directories.rename = rename;
    if (point === "none") {
      t.deepEqual(files(), { db: "new", "db.before": "old" });
      continue;
    }
    await t.throwsAsync(volumes.useDirectories([name]), { message: /is being restored/ });
    await restore.restart();
    await restore.step({ $case: "discard", value: {} });
    t.deepEqual(files(), { db: "old" }, `at point ${point}`);
    await volumes.checkExisting([name]);
  }
});

test("after a crash at any point of a switch, a single file has its content and its side files again", async (t) => {
  for (const point of [0, 1, 2, 3, 4, 5, "none"]) {
    const { parent, name, volumes, restore } = bed(t);
    const { context } = restore;
    shell(parent, "rmdir db; echo old >db; echo old >db-wal");
    const staging = await context.create(stagingName(context.id), { [MOVED_IN_LABEL]: restore.id }, signal);
    shell(staging.mountpoint, "echo new >app; echo new >app-journal");
    const { check } = context.scripts;
    await new Promise<void>((resolve, reject) => {
      let passed = 0;
      const pass = () => (passed++ === point ? new Promise<void>(() => resolve()) : Promise.resolve());
      context.scripts.check = async (...script) => {
        await pass();
        return check.apply(context.scripts, script).finally(pass);
      };
      new RestoreSwap(context).perform(restore.oldCopyName, "app").then(resolve, reject);
    });
    await restore.restart();
    await restore.step({ $case: point === "none" ? "finish" : "discard", value: {} });
    const files = readdirSync(parent).map((one) => `${one}=${readFileSync(join(parent, one), "utf8").trim()}`);
    const switched = ["db=new", "db-journal=new", "db.before=old", "db.before-wal=old"];
    t.deepEqual(files, point === "none" ? switched : ["db=old", "db-wal=old"], `at point ${point}`);
    await restore.context.node.volumes.checkExisting([name]);
    t.like(await volumes.directories.find(name), { isFile: true });
  }
});

test("undoing a restore does not delete a directory that somebody has put in its place", async (t) => {
  const { parent, restore } = bed(t);
  const { context } = restore;
  await context.create(stagingName(context.id), { [MOVED_IN_LABEL]: restore.id }, signal);
  await new RestoreSwap(context).perform(restore.oldCopyName);
  shell(parent, "mv db restored; mkdir db; touch db/theirs");
  await restore.step({ $case: "discard", value: {} });
  t.true(existsSync(join(parent, "db/theirs")));
});

test("restic does not read through a link that has appeared since the directory was checked", async (t) => {
  t.timeout(120_000);
  const { parent, name } = bed(t);
  shell(parent, "mkdir -p target/cluster other; touch target/cluster/config db/rows");
  const repository = Repository.fromPartial({ location: join(parent, "target/volume"), password: "secret" });
  const restic = new Restic({ nodeId: "a", folder: join(parent, "work"), unitFolder: undefined }, repository, name);
  await restic.openOrCreate(signal);
  const facts = { kind: "live", timeMs: Date.now(), bytes: 0, nodeName: "a", labels: {} } as const;
  const save = () => restic.save({ data: join(parent, "db"), facts, parent: undefined }, signal);
  await save();
  shell(parent, "ln -s rows db/link");
  const link = restic.save({ data: join(parent, "db"), entries: ["rows", "link"], facts, parent: undefined }, signal);
  await t.throwsAsync(link, { message: /link has a symbolic link in its path/ });
  shell(parent, "mv db gone; ln -s other db");
  await t.throwsAsync(save(), { message: /has a symbolic link in its path/ });
});
