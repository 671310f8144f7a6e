/** Notices a load that has succeeded and left next to nothing, as when a server overwrites the loaded file. */
import { lstat, readdir } from "node:fs/promises";
import { BACKUP_LABEL } from "../../model/backups/labels.js";
import { formatBytes } from "../../model/text/format.js";

/** A database may compress what it loads, but seldom to less than this share. */
const MIN_SHARE = 0.1;

/** @returns why the files in a folder cannot be those of a dump; undefined when they can */
export async function sizeProblem(folder: string, dumpBytes: number, isOffline: boolean): Promise<string | undefined> {
  let bytes = 0;
  for await (const size of fileSizes(Buffer.from(folder))) {
    bytes += size;
    if (bytes >= dumpBytes * MIN_SHARE) return undefined;
  }
  const advice = isOffline
    ? "check that the server reads the file that the load command writes"
    : `if the load command writes the server's data file directly, set ${BACKUP_LABEL.loadOffline}=true`;
  return `the volume has only ${formatBytes(bytes)} after loading a dump of ${formatBytes(dumpBytes)}; ${advice}; if the size is right, add --accept-size`;
}

/** du would count folders too, which outweigh a small dump. Names are kept as bytes, since they need not be UTF-8. */
async function* fileSizes(path: Buffer): AsyncGenerator<number> {
  const stats = await lstat(path);
  if (stats.isFile()) yield stats.size;
  if (!stats.isDirectory()) return;
  for (const name of await readdir(path, "buffer")) yield* fileSizes(Buffer.concat([path, Buffer.from("/"), name]));
}
