/** Brings the files of a project into a volume, and leaves alone what the application has written. */
import type { CheckFilesRequest, CheckFilesResponse } from "../../api/generated/tswarm/v1/volumes.js";
import { PROJECT_RECORD } from "../../model/stacks/project-files.js";
import { fileDigest, type ProjectFile } from "../../model/stacks/project-files-archive.js";
import type { RootIds } from "../engine/engine-types.js";
import { planFiles } from "./plan.js";
import { type FilesRecord, readRecord, writeRecord } from "./record.js";
import { keepCopies } from "./replace.js";
import type { SafeFolder } from "./safe-folder.js";
import { inVolume, isBelow, relativeTo } from "./subpath.js";

/** Limits the record, since the entries of removed services are never deleted otherwise. */
const MAX_SENDERS = 500;

export interface FilesDelivery {
  readonly subpath: string;
  /** Whether the folder is a directory of the host. No task's start writes a file there. */
  readonly isInPlace?: boolean;
  /** Names the service and its mount. */
  readonly sender: string;
  /** A sender's version is applied once, so that its restart does not undo what another has brought since. */
  readonly version: string;
  /** Whether the service has a newer version, whose files must stay. */
  readonly isOutdated?: boolean;
  readonly follow?: readonly ProjectFile[] | undefined;
  readonly once?: readonly ProjectFile[] | undefined;
  /** The user who has to write there, and so gets those of the files that belong to `root`. */
  readonly writer?: { readonly user: RootIds; readonly root: RootIds } | undefined;
}

/** @returns the conflicts, relative to the subpath */
export function deliverFiles(folder: SafeFolder, delivery: FilesDelivery): readonly string[] {
  const { subpath, writer } = delivery;
  const [once, followed] = [inVolume(subpath, delivery.once), inVolume(subpath, delivery.follow)];
  const [top] = [...followed, ...once];
  if (delivery.isInPlace) {
    if (top?.kind !== "file") folder.ensure(subpath, "folder");
    return [];
  }
  const record = readRecord(folder);
  if (top?.kind === "folder" && folder.stats(subpath)?.isDirectory() && folder.isEmpty(subpath)) {
    folder.chmod(subpath, top.mode);
    // The owner changes only if the application has not made the folder its own.
    const { uid, gid } = folder.stats(subpath)!;
    if (top.owner && uid === (writer?.root.uid ?? 0) && gid === (writer?.root.gid ?? 0))
      folder.chown(subpath, top.owner);
  }
  copyOnce(folder, record, once, subpath);
  const conflicts = delivery.follow ? follow(folder, record, followed, delivery) : [];
  if (top) writeRecord(folder, record);
  // What is mounted has to exist, even if the application has removed it.
  if (top && !folder.stats(subpath)) folder.write(top);
  folder.ensure(subpath, "folder");
  if (writer && writer.user.uid !== writer.root.uid) {
    const all = [...once, ...followed];
    // Files that were sent with a group keep their owner, since that group was chosen on purpose.
    const shared = new Set(all.flatMap(({ path, owner }) => (owner?.gid ? path : [])));
    for (const path of [subpath, PROJECT_RECORD, ...all.map((file) => file.path)]) {
      if (!shared.has(path) && folder.stats(path)?.uid === writer.root.uid) folder.chown(path, writer.user);
    }
  }
  return conflicts.map((path) => relativeTo(subpath, path));
}

/** Says what {@link deliverFiles} would meet. */
export function checkFiles(
  folder: SafeFolder,
  { subpath, files }: Pick<CheckFilesRequest, "subpath" | "files">,
): CheckFilesResponse {
  const wanted = new Map(inVolume(subpath, files).map((file) => [file.path, file]));
  const earlier = new Map([...readRecord(folder).files].filter(([path]) => isBelow(path, subpath)));
  const found = folder.stats(subpath);
  const isNoData = (name: string): boolean => name === PROJECT_RECORD || name === "lost+found";
  return {
    hasData: found !== undefined && !(found.isDirectory() && folder.isEmpty(subpath, isNoData)),
    conflicts: planFiles(wanted, earlier, folder).conflicts.map((path) => relativeTo(subpath, path)),
  };
}

function copyOnce(folder: SafeFolder, { copied }: FilesRecord, files: readonly ProjectFile[], subpath: string): void {
  const due = files.filter(({ path }) => path !== "" && ![...copied].some((done) => isBelow(path, done)));
  for (const file of due) if (!folder.stats(file.path)) folder.write(file);
  if (due.length > 0) copied.add(subpath);
}

function follow(
  folder: SafeFolder,
  record: FilesRecord,
  files: readonly ProjectFile[],
  { subpath, sender, version, isOutdated }: FilesDelivery,
): readonly string[] {
  const last = record.applied.get(sender);
  if (last && isOutdated) return [];
  const open = last?.version === version ? new Set(last.conflicts) : undefined;
  const isDue = (path: string): boolean => isBelow(path, subpath) && (open?.has(path) ?? true);
  const due = new Map(files.filter(({ path }) => isDue(path)).map((file) => [file.path, file]));
  const wanted = new Map(
    [...due].map(([path, file]) => [path, { digest: fileDigest(file), mode: file.mode, isOwn: true }]),
  );
  const earlier = new Map([...record.files].filter(([path]) => isDue(path)));
  const { removals, writes, equal, ...plan } = planFiles(wanted, earlier, folder);
  const conflicts = [...plan.conflicts];
  const isUntouched = (path: string): boolean => [undefined, earlier.get(path)?.digest].includes(folder.digest(path));
  if (removals.length + writes.length > 0) {
    // A record of 0.5.0 does not tell what the agent has written from what it has found.
    const isDoubtful = (path: string): boolean =>
      earlier.get(path)?.isOwn === undefined && folder.stats(path)?.isDirectory() === false;
    keepCopies(folder, [...new Set([...removals, ...writes])].filter(isDoubtful));
    if (!open) record.applied.delete(sender);
    // After a crash, a file that is gone must not count as removed by the application.
    for (const path of removals) record.files.delete(path);
    const pending = [
      ...removals.map((path) => [path, earlier.get(path)!] as const),
      ...writes.map((path) => [path, wanted.get(path)!] as const),
    ];
    writeRecord(folder, record, pending);
  }
  for (const path of removals) if (isUntouched(path)) folder.remove(path);
  for (const path of writes) {
    const file = due.get(path)!;
    const found = folder.stats(path);
    const mode = found?.isFile() && earlier.get(path)?.mode === file.mode ? found.mode & 0o777 : file.mode;
    if (folder.write({ ...file, mode }, () => isUntouched(path))) record.files.set(path, wanted.get(path)!);
    else conflicts.push(path);
  }
  for (const path of equal) {
    const [before, { digest, mode }] = [earlier.get(path), wanted.get(path)!];
    if (before && before.mode !== mode) folder.chmod(path, mode);
    // A file that had this content already may be the application's, and must never be removed.
    record.files.set(
      path,
      before?.digest === digest ? { ...before, mode } : { digest, mode, isOwn: digest === "folder" },
    );
  }
  for (const path of earlier.keys()) if (!wanted.has(path)) record.files.delete(path);
  record.applied.set(sender, { version, conflicts });
  for (const old of [...record.applied.keys()].slice(0, -MAX_SENDERS)) record.applied.delete(old);
  return conflicts;
}
