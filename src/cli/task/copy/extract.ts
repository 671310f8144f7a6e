/** Writes the files of a task to this machine. The task has chosen the names, links and modes, so none of them is trusted. */
import { rmSync } from "node:fs";
import { link, lstat, lutimes, mkdir, rename, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { atEnd } from "../../../host/at-end.js";
import { ClientError } from "../../../operations/failure.js";
import { TAR_TYPE } from "../../../tar/format.js";
import { readTarStream, type TarEntry } from "../../../tar/read.js";
import type { CopyPlan } from "./plan.js";

/** No setuid, setgid or sticky bit. The umask applies too. */
const PERMISSIONS = 0o777;
/** A folder has to be filled. */
const OWNER = 0o700;
const { file: FILE, hardLink: HARD_LINK, symbolicLink: SYMBOLIC_LINK, folder: FOLDER } = TAR_TYPE;

interface OpenFolder {
  /** Its name in the archive. */
  readonly name: string;
  readonly path: Buffer;
  readonly modifiedSeconds: number;
}

/**
 * Each entry goes directly into a folder that was made or checked here, and takes its name by a rename. So no link is ever followed, and a file is
 * replaced only by a complete one.
 * @param isFolder what the archive's first entry has to be
 * @returns the names of the devices and FIFOs, which are left out
 * @throws ClientError, the errors of system calls, and what the data throws
 */
export async function extract(
  plan: CopyPlan,
  isFolder: boolean,
  data: AsyncIterable<Uint8Array>,
): Promise<readonly string[]> {
  let partial: Buffer | undefined;
  const partialBeside = (path: Buffer): Buffer => {
    const folder = path.subarray(0, path.lastIndexOf("/") + 1);
    partial = Buffer.concat([folder, Buffer.from(`.tsctl-cp-${crypto.randomUUID()}`)]);
    return partial;
  };
  const withdraw = atEnd(() => partial && rmSync(partial, { force: true }));
  return writeEntries(plan, isFolder, data, partialBeside).finally(withdraw);
}

/** @param partialBeside returns the path that a file has until it is complete */
async function writeEntries(
  plan: CopyPlan,
  isFolder: boolean,
  data: AsyncIterable<Uint8Array>,
  partialBeside: (path: Buffer) => Buffer,
): Promise<readonly string[]> {
  const open: OpenFolder[] = [];
  const files = new Map<string, Buffer>();
  const skipped: string[] = [];
  const leave = ({ path, modifiedSeconds }: OpenFolder) => setTime(path, modifiedSeconds).catch(() => {});
  let isFirst = true;
  for await (const entry of readTarStream(data, (fault) => new ClientError(`the task's archive ${fault}`))) {
    const name = entry.path.replace(/\/$/, "");
    const slash = name.lastIndexOf("/");
    let path = Buffer.from(join(plan.folder, plan.name));
    if (isFirst && entry.type !== (isFolder ? FOLDER : FILE))
      throw new ClientError("the source has changed while it was copied; try again");
    if (!isFirst) {
      const own = name.slice(slash + 1);
      while (open.length > 0 && open.at(-1)!.name !== name.slice(0, Math.max(0, slash))) await leave(open.pop()!);
      if (open.length === 0 || ["", ".", ".."].includes(own)) throw outside(name);
      path = Buffer.concat([open.at(-1)!.path, Buffer.from(`/${own}`, "latin1")]);
    }
    isFirst = false;
    if (entry.type === FOLDER) {
      await makeFolder(path, entry.mode);
      open.push({ name, path, modifiedSeconds: entry.modifiedSeconds });
    } else if ([FILE, HARD_LINK, SYMBOLIC_LINK].some((type) => type === entry.type)) {
      await replace(path, partialBeside(path), entry, files);
      files.set(name, path);
    } else skipped.push(Buffer.from(name, "latin1").toString());
  }
  if (isFirst) throw new ClientError("the source has changed while it was copied; try again");
  while (open.length > 0) await leave(open.pop()!);
  return skipped;
}

async function makeFolder(path: Buffer, mode: number): Promise<void> {
  const found = await lstat(path).catch(() => undefined);
  if (!found) await mkdir(path, (mode & PERMISSIONS) | OWNER);
  else if (!found.isDirectory())
    throw new ClientError(`cannot replace the ${found.isSymbolicLink() ? "link" : "file"} ${path} with a folder`);
}

/** @param files the paths of the earlier entries, by their names */
async function replace(
  path: Buffer,
  partial: Buffer,
  entry: TarEntry,
  files: ReadonlyMap<string, Buffer>,
): Promise<void> {
  try {
    if (entry.type === FILE) await writeFile(partial, entry.content, { flag: "wx", mode: entry.mode & PERMISSIONS });
    else if (entry.type === SYMBOLIC_LINK) await symlink(Buffer.from(entry.linkTarget, "latin1"), partial);
    else {
      const target = files.get(entry.linkTarget);
      // On macOS, link(2) follows a symbolic link.
      if (!target || !(await lstat(target)).isFile()) throw outside(entry.linkTarget);
      await link(target, partial);
    }
    await setTime(partial, entry.modifiedSeconds);
    await rename(partial, path);
  } catch (error) {
    await rm(partial, { force: true }).catch(() => {});
    throw (error as NodeJS.ErrnoException).syscall ? Object.assign(error as Error, { path: path.toString() }) : error;
  }
}

function setTime(path: Buffer, seconds: number): Promise<void> {
  const time = new Date(seconds * 1000 || 0);
  return lutimes(path, time, time);
}

function outside(name: string): ClientError {
  return new ClientError(
    `the copy was stopped for safety, because the task sent a path outside of the copied folder: ${JSON.stringify(name)}`,
  );
}
