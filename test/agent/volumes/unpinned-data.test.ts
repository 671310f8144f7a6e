/** Tests what a node counts as data that stays behind: in an anonymous volume, and at the source of a bind mount. */

import { mkdirSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { containsFiles } from "../../../src/agent/volumes/anonymous-data.js";
import { findDirectories, isOnLocalDisk } from "../../../src/agent/volumes/local-directories.js";
import { findFiles } from "../../../src/agent/volumes/written-directories.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("only a file that a task has written counts", async (t) => {
  const volume = temporaryDirectory(t);
  const data = join(volume, "_data");
  t.false(await containsFiles(data));
  mkdirSync(join(data, "18/docker"), { recursive: true });
  writeFileSync(join(data, "mount-point"), "");
  writeFileSync(join(data, "of-the-image"), "text");
  utimesSync(join(data, "of-the-image"), 1000, 1000);
  symlinkSync("/etc", join(data, "link"));
  t.false(await containsFiles(data));
  writeFileSync(join(data, "18/docker/PG_VERSION"), "18");
  t.true(await containsFiles(data));
});

test("a file that is unpacked into an older volume counts, whatever its modification time", async (t) => {
  const volume = temporaryDirectory(t);
  mkdirSync(join(volume, "_data"));
  writeFileSync(join(volume, "_data/restored"), "text");
  utimesSync(join(volume, "_data/restored"), 1000, 1000);
  utimesSync(volume, 2000, 2000);
  t.true(await containsFiles(join(volume, "_data")));
});

test("the innermost mount decides whether a path is on a local disk", (t) => {
  const mounts = [
    ["/", "ext4"],
    ["/mnt/my\\040nas", "autofs"],
    ["/mnt/my\\040nas", "nfs4"],
    ["/mnt/my\\040nas/disk", "xfs"],
    ["/gluster", "fuse.glusterfs"],
    ["/asleep", "autofs"],
    ["/tmp", "tmpfs"],
    ["/tank", "zfs"],
  ];
  const mountInfo = mounts.map(([point, type]) => `1 1 0:1 / ${point} rw shared:1 - ${type} source rw\n`).join("");
  const local = ["/srv/db", "/mnt/my nas2", "/mnt/my nas/disk/db", "/tank/", "/gluster/../srv"];
  const others = ["/mnt/my nas", "/mnt/my nas/db", "/gluster/db", "/asleep/db", "/tmp/db"];
  t.deepEqual(
    [...local, ...others].filter((path) => isOnLocalDisk(path, mountInfo)),
    local,
  );
});

test("files, devices and links to other file systems are no directories with data", async (t) => {
  const link = join(temporaryDirectory(t), "link");
  symlinkSync("/proc", link);
  const folder = import.meta.dirname;
  const missing = join(import.meta.dirname, "missing");
  t.deepEqual(await findDirectories([folder, import.meta.filename, "/dev/null", link, missing]), {
    local: [folder],
    missing: [missing],
  });
  const { local } = await findDirectories([import.meta.filename, "/etc/passwd", "/dev/null"], true);
  t.deepEqual(local, [import.meta.filename], "a drain also asks for files, but not for those of the system");
});

test("a directory counts as written if it has a new file, and is on a disk's file system", async (t) => {
  const root = temporaryDirectory(t);
  const [filled, empty, missing, file] = ["filled", "empty", "missing", "filled/a/file"].map((name) =>
    join(root, name),
  );
  for (const folder of [filled!, empty!]) mkdirSync(join(folder, "a"), { recursive: true });
  writeFileSync(file!, "text");
  // A program that copies files with their times has written them all the same.
  utimesSync(file!, 0, 0);
  const paths = [filled!, empty!, missing!, file!];
  const on = (type: string) => `1 0 8:1 / / rw - ${type} /dev/sda1 rw\n`;
  const found = {
    onDisk: paths,
    empty: [empty!, missing!],
    filled: [filled!, file!],
    written: [filled!, file!],
    shared: [],
  };
  for (const type of ["ext4", "xfs", "btrfs", "zfs"]) t.deepEqual(await findFiles(paths, 600_000, on(type)), found);
  t.deepEqual(await findFiles(paths, -60_000, on("ext4")), { ...found, written: [] }, "older files");
  const none = { onDisk: [], empty: [], filled: [], written: [], shared: [] };
  for (const type of ["tmpfs", "overlay"]) t.deepEqual(await findFiles(paths, 600_000, on(type)), none);
  for (const type of ["nfs4", "fuse.glusterfs"])
    t.deepEqual(await findFiles(paths, 600_000, on(type)), { ...none, shared: paths });
});
