/** Unpacks the files of an archive into a folder. */
import { chmod, mkdir, open } from "node:fs/promises";
import { dirname, join, normalize } from "node:path";
import { syncFolder } from "./durable-folder.js";
import { ArchiveError, readArchive } from "./sealed-archive.js";

const FOLDER_MODE = 0o700;

/**
 * Unpacks an archive into a folder, which it creates.
 * @returns the number of files
 * @throws ArchiveError; the folder may then hold a part of the files
 */
export async function unpackArchive(path: string, secret: Uint8Array, folder: string): Promise<number> {
  const source = await open(path);
  const folders = new Set<string>();
  let target: Awaited<ReturnType<typeof open>> | undefined;
  let files = 0;
  const finish = async () => {
    await target?.sync();
    await target?.close();
    target = undefined;
  };
  try {
    for await (const part of readArchive(source, secret)) {
      if (Buffer.isBuffer(part)) {
        await target?.appendFile(part);
        continue;
      }
      await finish();
      if (part.path.startsWith("/") || normalize(part.path).startsWith("..")) {
        throw new ArchiveError("it contains a path outside the target directory");
      }
      const file = join(folder, part.path);
      folders.add(dirname(file));
      await mkdir(dirname(file), { recursive: true, mode: FOLDER_MODE });
      target = await open(file, "wx", part.mode);
      await chmod(file, part.mode);
      files++;
    }
    await finish();
    for (const one of folders) await syncFolder(one);
    return files;
  } finally {
    await target?.close();
    await source.close();
  }
}
