/** Writes the state folder of a manager's node to an archive while the manager runs, for `tsctl backup FILE` and for backup targets. */
import { constants } from "node:fs";
import { lstat, mkdtemp, open, readdir, readlink, realpath, rm } from "node:fs/promises";
import { join, relative } from "node:path";
import { FolderDisk } from "../raft/disk/folder-disk.js";
import { readLogFolder } from "../raft/storage/log-inspection.js";
import { KeyFile } from "../security/at-rest/key-file.js";
import { ArchiveWriter } from "../security/at-rest/sealed-archive.js";
import { textFileAt } from "../security/at-rest/text-file.js";
import { unpackArchive } from "../security/at-rest/unpack-archive.js";

/** The parts of the state folder to save: the node's identity, and all that its manager stores. */
const PARTS = ["membership.json", "certificates", "manager"];
/** The limit on attempts. A snapshot may replace part of the log during the copy, but is unlikely to do so several times in a row. */
const MAX_ATTEMPTS = 5;
/** With these flags no link is followed, and opening a pipe does not block. */
const OPEN_FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/** Thrown with a message of one line. */
export class StateArchiveError extends Error {
  override readonly name = "StateArchiveError";
}

export interface StateArchiveOptions {
  readonly stateDir: string;
  /** The file to write. */
  readonly archive: string;
  readonly key: Uint8Array;
  /** Where the archive is unpacked to be checked. That copy contains the keys, so it belongs in the state folder. */
  readonly checkFolder: string;
  /** Makes the manager write a snapshot. The log after it is short, and is hardly replaced while it is read. */
  readonly takeSnapshot: () => Promise<unknown>;
}

/** Writes the archive, and verifies it by reading it back. @throws StateArchiveError, and what `takeSnapshot` throws */
export async function writeStateArchive(options: StateArchiveOptions): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    await options.takeSnapshot();
    const problem = await writeOnce(options).catch(retryReason);
    if (problem === undefined) return;
    if (attempt === MAX_ATTEMPTS)
      throw new StateArchiveError(
        `the cluster state was not backed up, because the Raft log changed during every attempt to copy it (${problem}); try again when the cluster is less busy`,
      );
  }
}

/** Returns the reason when a file has disappeared since it was listed, so that the backup is tried again; throws any other error. */
function retryReason(error: NodeJS.ErrnoException): string {
  if (error.code === "ENOENT") return error.message;
  if (error.code === undefined) throw error;
  throw new StateArchiveError(`cannot write the backup: ${error.message}`);
}

/** Writes the archive once, and checks it. @returns what is wrong with the copy; undefined when it is good */
async function writeOnce({ stateDir, archive, key, checkFolder }: StateArchiveOptions): Promise<string | undefined> {
  const root = await realpath(stateDir);
  await rm(archive, { force: true });
  const target = await open(archive, "ax", 0o600);
  try {
    const writer = await ArchiveWriter.begin(target, key);
    for (const path of await filesOf(root)) await addFile(writer, root, path);
    await writer.end();
  } finally {
    await target.close();
  }
  const copy = await mkdtemp(join(checkFolder, "backup-check-"));
  try {
    await unpackArchive(archive, key, copy);
    return await findCorruption(join(copy, "manager", "raft"));
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

async function filesOf(stateDir: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const part of PARTS) {
    const path = join(stateDir, part);
    const stat = await lstat(path);
    if (stat.isFile()) found.push(path);
    if (!stat.isDirectory()) continue;
    for (const entry of await readdir(path, { recursive: true, withFileTypes: true })) {
      if (entry.isFile()) found.push(join(entry.parentPath, entry.name));
    }
  }
  return found.sort();
}

async function addFile(writer: ArchiveWriter, stateDir: string, path: string): Promise<void> {
  const content = await open(path, OPEN_FLAGS);
  try {
    const stat = await content.stat();
    // The manager has no rights, but owns its folders: it must not get root to read another file by replacing one of them with a link.
    const opened = await readlink(`/proc/self/fd/${content.fd}`);
    if (!stat.isFile() || opened !== path)
      throw Object.assign(new Error(`${path} was replaced while it was opened`), { code: "ENOENT" });
    await writer.add({ path: relative(stateDir, path), mode: stat.mode & 0o777 }, content);
  } finally {
    await content.close();
  }
}

/** Reads the copied log to its end. A log that autolock seals cannot be read, and is not checked. */
async function findCorruption(raftDir: string): Promise<string | undefined> {
  const keys = textFileAt(join(raftDir, "keys.json"));
  if ((await KeyFile.look(keys)) !== "plain") return undefined;
  const keyRing = await KeyFile.open({ file: keys, kek: undefined });
  for await (const item of readLogFolder({ disk: new FolderDisk(join(raftDir, "log"), { readOnly: true }), keyRing })) {
    if (item.kind === "damage") return `${item.file}: ${item.reason}`;
  }
  return undefined;
}
