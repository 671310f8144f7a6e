/** The jobs of the worker thread for projects' files, which block or need the host's mounts. Each can be repeated. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, realpathSync, rmdirSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import * as libc from "../../../native-bindings/libc.js";
import { attempt } from "../../async/attempt.js";
import { unlessMissing } from "../../host/missing-file.js";
import { checkLimits, fileDigest, type ProjectFile, unpackFiles } from "../../model/stacks/project-files-archive.js";
import { directoryOf, isWithin } from "../../model/volumes/volume-directories.js";
import type { RootIds } from "../engine/engine-types.js";
import { recoverDatabase } from "./database-recovery.js";
import { compareFiles, type InPlacePath, recordFiles, recordReplaced } from "./in-place.js";
import { replaceFiles } from "./replace.js";
import { SafeFolder } from "./safe-folder.js";
import { DELIVERED, PREPARED, stagePath } from "./stage.js";
import { checkFiles, deliverFiles, type FilesDelivery } from "./volume-files.js";

type Parts = readonly Uint8Array[] | undefined;

export interface VolumeJob extends Omit<FilesDelivery, "follow" | "once"> {
  /** The volume's folder on the host. */
  readonly path: string;
  readonly follow: Parts;
  readonly once: Parts;
  /** Whether the engine takes the subpath from the stage. */
  readonly isStaged: boolean;
}

export interface DeliveryJob {
  readonly taskId: string;
  /** One without a volume is a read-only tree. */
  readonly mounts: readonly { readonly target: string; readonly volume?: VolumeJob }[];
  /** The container's other mounts. A bind mount has the kind of its source. */
  readonly others: readonly { readonly target: string; readonly source?: string; readonly isFile?: boolean }[];
}

const [check, compare, record] = [inFolder(checkFiles), inFolder(compareFiles), inFolder(recordFiles)];
export const JOBS = { prepare, deliver, unstage, check, compare, record, replace, makePath, recoverDatabase };

/** Makes a task's stage (see stage.ts). @param trees for each mount; one without a tree gets a placeholder */
function prepare(taskId: string, trees: readonly Parts[], user: RootIds): void {
  unstage(taskId);
  mkdirSync(stagePath(taskId), { recursive: true, mode: 0o700 });
  // Unlike /run, it lets scripts run.
  libc.mount("tswarm", stagePath(taskId), "tmpfs", libc.MS_NOSUID | libc.MS_NODEV, "mode=0700");
  using stage = new SafeFolder(stagePath(taskId));
  let [count, bytes] = [0, 0];
  for (const [at, parts] of trees.entries()) {
    for (const file of parts ? unpackFiles(parts) : []) {
      bytes += file.data.length;
      checkLimits(++count, bytes);
      stage.write({ ...file, path: join(String(at), file.path), owner: file.owner ?? user });
    }
    stage.ensure(String(at), "folder");
  }
  writeFileSync(stagePath(taskId, PREPARED), "");
}

/** Updates the volumes, and completes the stage. */
function deliver({ taskId, mounts, others }: DeliveryJob): void {
  using stage = new SafeFolder(stagePath(taskId));
  const conflicts: string[] = [];
  const points = others.map(({ target, source, isFile }) => ({
    target,
    isFile: isFile ?? (source !== undefined && attempt(() => !statSync(source).isDirectory())),
  }));
  for (const [at, { target, volume }] of mounts.entries()) {
    if (!volume) {
      points.push({ target, isFile: stage.stats(String(at))?.isFile() });
      continue;
    }
    using folder = new SafeFolder(volume.path);
    conflicts.push(...deliverFiles(folder, unpacked(volume)).map((path) => join(target, path)));
    unmount(stagePath(taskId, at));
    stage.remove(String(at));
    folder.at(resolved(folder, volume.subpath), (fdPath, stats) => {
      if (stats.isSymbolicLink()) throw new Error(`${volume.subpath} has just become a link`);
      points.push({ target, isFile: !stats.isDirectory() });
      if (!volume.isStaged) return;
      stage.ensure(String(at), stats.isDirectory() ? "folder" : "file");
      libc.mount(fdPath, stagePath(taskId, at), null, libc.MS_BIND | libc.MS_REC);
    });
  }
  // The engine cannot make a mount point in what is read-only.
  for (const [at, tree] of mounts.entries()) {
    for (const { target, isFile } of points.filter((one) => !tree.volume && isWithin(one.target, tree.target))) {
      stage.ensure(join(String(at), relative(tree.target, target)), isFile ? "file" : "folder");
    }
  }
  stage.write({ path: DELIVERED, kind: "file", mode: 0o600, data: Buffer.from(JSON.stringify(conflicts)) });
}

function unstage(taskId: string): void {
  if (!existsSync(stagePath(taskId))) return;
  unmount(stagePath(taskId));
  rmdirSync(stagePath(taskId));
}

/** Makes a job of a function on a folder. The job takes the folder's path, which can be sent to the thread. */
function inFolder<Args extends unknown[], Result>(work: (folder: SafeFolder, ...args: Args) => Result) {
  return (path: string, ...args: Args): Result => {
    using folder = new SafeFolder(path);
    return work(folder, ...args);
  };
}

function replace(path: string, records: string, place: InPlacePath, parts: readonly Uint8Array[]): string {
  using folder = new SafeFolder(path);
  const [files, isInPlace] = [unpackFiles(parts), directoryOf(place.volume) !== undefined];
  const copies = replaceFiles(folder, { subpath: place.subpath, files, isInPlace });
  const digests = files.map((file) => ({ path: file.path, digest: fileDigest(file) }));
  if (isInPlace) recordReplaced(folder, records, { ...place, files: digests });
  return copies;
}

function makePath(path: string, kind: "file" | "folder"): void {
  using root = new SafeFolder("/");
  const name = relative("/", path);
  if (kind === "folder") root.ensure(name, kind);
  else if (!root.stats(name)) root.write({ path: name, kind, mode: 0o644, data: Buffer.alloc(0) });
}

export function unpacked(job: VolumeJob): FilesDelivery {
  const files = (parts: Parts): ProjectFile[] | undefined => parts && unpackFiles(parts);
  const hash = createHash("sha256").update(`${job.version} ${job.subpath}`);
  for (const part of job.follow?.toSorted(Buffer.compare) ?? []) hash.update(part);
  return { ...job, version: hash.digest("base64url"), follow: files(job.follow), once: files(job.once) };
}

/** Links within a volume are common, as those of certbot. The result is opened without following any. */
function resolved(folder: SafeFolder, subpath: string): string {
  const real = attempt(() => realpathSync(join(folder.path, subpath)));
  if (real !== undefined && isWithin(real, folder.path)) return relative(folder.path, real);
  throw new Error(
    `${subpath} is missing, or is a link that points outside its volume; repair the path in ${folder.path}`,
  );
}

/** EINVAL means that nothing is mounted there. */
function unmount(path: string): void {
  unlessMissing(() => {
    // Otherwise the host would lose the mounts that it has below a subpath.
    libc.mount("", path, null, libc.MS_PRIVATE | libc.MS_REC);
    libc.umount2(path, libc.MNT_DETACH | libc.UMOUNT_NOFOLLOW);
  }, "EINVAL");
}
