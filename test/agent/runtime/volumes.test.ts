/** Volumes of processes, in the node's own folder. */
import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { ProcessExecutor } from "../../../src/agent/runtime/process/process-executor.js";
import { Annotations, Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { EXISTING_VOLUMES_LABEL } from "../../../src/model/labels/task-label.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { makeTaskBed, processTask, type TaskBed } from "./task-bed.js";

const { VOLUME } = MountType;

const dataOf = ({ stateDir }: TaskBed, name: string) => join(stateDir, "volumes", name, "_data");

test("what a task writes to a volume is there for the next one, and can be kept from being written to", async (t) => {
  const bed = makeTaskBed(t);
  const target = temporaryDirectory(t);
  const volume = { type: VOLUME, source: "data", target };
  await bed.shell(`echo kept >'${target}/file'`, { mounts: [volume] });
  t.is(readFileSync(join(dataOf(bed, "data"), "file"), "utf8"), "kept\n");
  t.deepEqual(readdirSync(target), [], "nothing is written to the host's own folder");
  const next = await bed.shell(`cat '${target}/file'; echo new >'${target}/other'`, {
    mounts: [{ ...volume, readonly: true }],
  });
  t.is(next.stdout, "kept\n");
  t.regex(next.stderr, /Read-only file system/);
});

test("a new volume takes the owner and mode of its mount point, unless nocopy is set", async (t) => {
  const bed = makeTaskBed(t);
  const target = temporaryDirectory(t);
  chownSync(target, 65534, 65534);
  const user = { user: "65534:65534" };
  const { exit } = await bed.shell(`echo mine >'${target}/file'`, {
    ...user,
    mounts: [{ type: VOLUME, source: "data", target }],
  });
  t.is(exit.code, 0);
  t.is(statSync(dataOf(bed, "data")).uid, 65534);
  chownSync(dataOf(bed, "data"), 1, 1);
  await bed.shell("true", { mounts: [{ type: VOLUME, source: "data", target }] });
  t.is(statSync(dataOf(bed, "data")).uid, 1, "one with something in it stays as it is");

  const volumeOptions = { nocopy: true };
  const plain = await bed.shell(`echo mine >'${target}/file'`, {
    ...user,
    mounts: [{ type: VOLUME, source: "plain", target, volumeOptions }],
  });
  t.regex(plain.stderr, /Permission denied/);
  t.is(statSync(dataOf(bed, "plain")).mode & 0o777, 0o755);
});

test("a subpath of a volume can be mounted, but cannot escape the volume", async (t) => {
  const bed = makeTaskBed(t);
  const target = temporaryDirectory(t);
  const outside = temporaryDirectory(t);
  writeFileSync(join(outside, "secret"), "not for tasks");
  const volume = (subpath: string) => ({ type: VOLUME, source: "data", target, volumeOptions: { subpath } });
  await bed.shell(`mkdir -p '${target}/a/b'; echo inner >'${target}/a/b/file'`, { mounts: [volume("")] });
  t.is((await bed.shell(`cat '${target}/file'`, { mounts: [volume("a/b")] })).stdout, "inner\n");

  symlinkSync(outside, join(dataOf(bed, "data"), "way-out"));
  const escaping = bed.controller(["ls", target], { mounts: [volume("way-out")] });
  await escaping.prepare();
  await t.throwsAsync(escaping.start(bed.sandbox), { message: /the subpath way-out is outside the volume/ });
  const missing = bed.controller(["ls", target], { mounts: [volume("nowhere")] });
  await missing.prepare();
  await t.throwsAsync(missing.start(bed.sandbox), { message: /can't cd to .*nowhere/ });
});

test("a program can come from a volume; one without a name goes when its task has ended", async (t) => {
  const bed = makeTaskBed(t);
  const target = temporaryDirectory(t);
  const programs = dataOf(bed, "programs");
  mkdirSync(programs, { recursive: true });
  writeFileSync(join(programs, "run"), `#!/bin/sh\necho "$0"; exec sleep 1000000\n`, { mode: 0o755 });
  const own = temporaryDirectory(t);
  const task = await bed.started([join(target, "run")], {
    mounts: [
      { type: VOLUME, source: "programs", target },
      { type: VOLUME, target: own },
    ],
  });
  await bed.said(task.id, `${target}/run`);
  const held = join(bed.stateDir, "task-volumes", "folder", task.id);
  t.true(existsSync(held));
  await task.terminate();
  await until(() => !existsSync(held));
  t.true(existsSync(join(programs, "run")));
});

test("purging an orphaned task releases its volumes", async (t) => {
  const bed = makeTaskBed(t);
  const target = temporaryDirectory(t);
  const task = await bed.started(["sleep", "1000000"], { mounts: [{ type: VOLUME, target }] });
  task.detach();
  const next = new ProcessExecutor({ ...bed, log: (line) => t.log(line) });
  await next.purge(task.id);
  await next.stop();
  t.deepEqual(readdirSync(join(bed.stateDir, "task-volumes", "folder")), []);
});

test("a task is rejected when a volume that held data is missing, and the volume is not created", async (t) => {
  const bed = makeTaskBed(t);
  const mounts = [{ type: VOLUME, source: "data", target: temporaryDirectory(t) }];
  const annotations = Annotations.fromPartial({ labels: { [EXISTING_VOLUMES_LABEL]: "data" } });
  const controller = bed.executor.controller({ ...processTask("existing", ["true"], { mounts }), annotations });
  const message =
    `web.1: volume data is missing on this node: check that its disk is mounted and Docker's data-root is unchanged; ` +
    'if the data is lost for good, restore it from a backup, or start empty with "tsctl volume release data"';
  t.like(await t.throwsAsync(controller.prepare()), { message, fatal: true });
  t.false(existsSync(dataOf(bed, "data")));
  mkdirSync(dataOf(bed, "data"), { recursive: true });
  await t.notThrowsAsync(controller.prepare(), "an empty volume exists");
  await controller.remove();
});
