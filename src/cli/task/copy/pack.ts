/** Packs files of this machine as a tar archive. Names are bytes in Latin-1 strings, since they need not be UTF-8. */
import { constants, createReadStream, type Stats } from "node:fs";
import { access, lstat, readdir, readlink } from "node:fs/promises";
import { ClientError } from "../../../operations/failure.js";
import { padding, TAR_TYPE } from "../../../tar/format.js";
import { tarEnd, tarHeader } from "../../../tar/write.js";

export interface LocalEntry {
  /** Its name in the archive. */
  readonly name: string;
  readonly path: Buffer;
  readonly stats: Stats;
}

const READ_BYTES = 256 * 1024;

/**
 * Lists a file, or a folder with all below it, and checks that it can be read. No link is followed.
 * @param name the name of the first entry; with "", a folder itself is left out
 * @throws the errors of system calls
 */
export async function listEntries(root: string, name: string): Promise<readonly LocalEntry[]> {
  const entries: LocalEntry[] = [];
  const add = async (path: Buffer, name: string): Promise<void> => {
    const stats = await lstat(path);
    if (name !== "") entries.push({ name, path, stats });
    if (stats.isFile()) await access(path, constants.R_OK);
    for (const own of stats.isDirectory() ? await readdir(path, "latin1") : []) {
      await add(Buffer.concat([path, Buffer.from(`/${own}`, "latin1")]), name === "" ? own : `${name}/${own}`);
    }
  };
  await add(Buffer.from(root), Buffer.from(name).toString("latin1"));
  return entries;
}

export function isPacked({ stats }: LocalEntry): boolean {
  return stats.isFile() || stats.isDirectory() || stats.isSymbolicLink();
}

/** @throws ClientError when a file has become shorter, and the errors of system calls */
export async function* pack(entries: readonly LocalEntry[]): AsyncGenerator<Buffer> {
  for (const { name, path, stats } of entries.filter(isPacked)) {
    const header = { path: name, mode: stats.mode, size: 0, modifiedSeconds: stats.mtimeMs / 1000, linkTarget: "" };
    if (stats.isDirectory()) yield tarHeader({ ...header, type: TAR_TYPE.folder, path: `${name}/` });
    else if (stats.isSymbolicLink())
      yield tarHeader({ ...header, type: TAR_TYPE.symbolicLink, linkTarget: await readlink(path, "latin1") });
    else {
      yield tarHeader({ ...header, type: TAR_TYPE.file, size: stats.size });
      if (stats.size === 0) continue;
      const content = createReadStream(path, { end: stats.size - 1, highWaterMark: READ_BYTES });
      yield* content;
      if (content.bytesRead < stats.size)
        throw new ClientError(
          `${path} has become shorter while it was copied; try again when nothing writes to the file`,
        );
      yield padding(stats.size);
    }
  }
  yield tarEnd();
}
