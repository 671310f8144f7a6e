/** Writes a fetched file or folder. Whoever could write to the volume has chosen the names, links and modes, so none of them is trusted. */
import { lutimes, mkdir, symlink, writeFile } from "node:fs/promises";
import type { BackupContent } from "../../api/generated/tswarm/v1/backup_files.js";
import { timestampMs } from "../../api/time.js";
import { ClientError } from "../../operations/failure.js";
import { TAR_TYPE } from "../../tar/format.js";
import { readTarStream } from "../../tar/read.js";

/** No setuid, setgid or sticky bit. The umask applies too. */
const PERMISSIONS = 0o777;
/** A folder has to be filled, and removed after a failure. */
const OWNER = 0o700;

interface OpenFolder {
  /** Its name in the archive. */
  readonly name: string;
  readonly path: Buffer;
  readonly modified: Date;
}

/** @param path must not exist; it is incomplete after a failure @throws ClientError, the errors of system calls, and what the data throws */
export async function unpack(path: string, content: BackupContent, data: AsyncIterable<Uint8Array>): Promise<void> {
  const { type, mode, modified: time } = content.entry!;
  const modified = new Date(timestampMs(time));
  if (type === "dir") return unpackFolder(Buffer.from(path), modified, content, data);
  await writeFile(path, data, { flag: "wx", mode: mode & PERMISSIONS, flush: true });
  await lutimes(path, modified, modified);
}

/** Each entry is created anew, directly in a folder that this function has made. So no link is ever followed. */
async function unpackFolder(
  root: Buffer,
  modified: Date,
  { entry: top, count, specialNames }: BackupContent,
  data: AsyncIterable<Uint8Array>,
): Promise<void> {
  const open: OpenFolder[] = [];
  const enter = async (folder: OpenFolder, mode: number) => {
    await mkdir(folder.path, (mode & PERMISSIONS) | OWNER);
    open.push(folder);
  };
  const leave = ({ path, modified }: OpenFolder) => lutimes(path, modified, modified);
  const topName = Buffer.from(`volume/${top!.path}`.replace(/\/$/, "")).toString("latin1");
  await enter({ name: topName, path: root, modified }, top!.mode);
  const specials = new Set(specialNames);
  let written = 0;
  for await (const entry of readTarStream(data, (fault) => new ClientError(`the folder's archive ${fault}`))) {
    const name = entry.path.replace(/\/$/, "");
    const slash = name.lastIndexOf("/");
    const own = Buffer.from(name.slice(slash + 1), "latin1");
    while (open.length > 0 && open.at(-1)!.name !== name.slice(0, slash)) await leave(open.pop()!);
    if (open.length === 0 || ["", ".", ".."].includes(own.toString())) {
      throw new ClientError(
        `stopped unpacking, because the backup has a file that would be written outside of the destination folder: ${JSON.stringify(name)}; the backup may be damaged, or may have been tampered with`,
      );
    }
    if (open.length === 1 && specials.has(own.toString())) continue;
    const path = Buffer.concat([open.at(-1)!.path, Buffer.from("/"), own]);
    const modified = new Date(entry.modifiedSeconds * 1000);
    if (entry.type === TAR_TYPE.folder) await enter({ name, path, modified }, entry.mode);
    else if (entry.type === TAR_TYPE.symbolicLink) await symlink(Buffer.from(entry.linkTarget, "latin1"), path);
    else if (entry.type === TAR_TYPE.file)
      await writeFile(path, entry.content, { flag: "wx", mode: entry.mode & PERMISSIONS });
    else continue;
    await lutimes(path, modified, modified);
    written++;
  }
  if (written !== count)
    throw new ClientError(
      `the folder is incomplete; only ${written} of its ${count} entries were received; to check the backup, run "tsctl backup verify"`,
    );
  while (open.length > 0) await leave(open.pop()!);
}
