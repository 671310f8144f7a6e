/** Copies an SQLite database while it is in use, with the commits that are only in the log inside its container. */
import { constants } from "node:fs";
import { copyFile, type FileHandle, open, rm } from "node:fs/promises";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { BACKUP_LABEL } from "../../model/backups/labels.js";
import { TAR_TYPE } from "../../tar/format.js";
import { readTarStream } from "../../tar/read.js";
import type { TaskArchives } from "../runtime/contract.js";
import { applyLog, LOG_HEADER_BYTES, readAt } from "../volumes/sqlite-log.js";
import { type MountedDatabase, withFile } from "./mounted-databases.js";

const MAX_ATTEMPTS = 5;

/**
 * A checkpoint may change the database during the copy, but only in pages that the log has. Those stay in the log until
 * SQLite starts it anew with another header. So the copy is exact if the header is the same before and after.
 * @param scratch a path for a temporary file
 * @throws Error with one line
 */
export async function copyDatabase(
  { path, sideFile, archives }: MountedDatabase,
  to: string,
  scratch: string,
  signal: AbortSignal,
): Promise<void> {
  const fetchLog = async <Result>(use: (log: FileHandle) => Promise<Result>): Promise<Result> => {
    await rm(scratch, { force: true });
    const log = await open(scratch, "wx+", 0o600);
    try {
      await fetchFile(archives!, sideFile, log, signal);
      return await use(log);
    } finally {
      await log.close();
      await rm(scratch, { force: true });
    }
  };
  const headerOf = async (log: FileHandle) => (await readAt(log, 0, LOG_HEADER_BYTES))?.toString("hex");
  // Without a log, only the file's own times show that nothing has changed it.
  const stateOf = async (log: FileHandle): Promise<string> =>
    (await headerOf(log)) ?? withFile(path, async (file) => String((await file.stat({ bigint: true })).ctimeNs));
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const before = await fetchLog(stateOf);
    await withFile(path, ({ fd }) => copyFile(`/proc/self/fd/${fd}`, to, constants.COPYFILE_FICLONE));
    const during = await fetchLog(async (log) => {
      const copy = await open(to, "r+");
      await applyLog(log, copy).finally(() => copy.close());
      return stateOf(log);
    });
    if (during === before && (await fetchLog(stateOf)) === before) return;
  }
  const advice = `mount the database's folder instead of the file, or set ${BACKUP_LABEL.dump}`;
  throw new Error(`SQLite's side file ${sideFile} is not in the mount, and changes too fast to be copied; ${advice}`);
}

/** Writes nothing if the container has no such file, as after the database was closed. */
async function fetchFile(archives: TaskArchives, path: string, to: FileHandle, signal: AbortSignal): Promise<void> {
  const exists = async (): Promise<boolean> => (await archives.find(path)).sizeBytes > 0;
  const archive = new PassThrough();
  const send = (data: Buffer) =>
    new Promise<void>((resolve, reject) => archive.write(data, (error) => (error ? reject(error) : resolve())));
  const unpack = async (source: AsyncIterable<Buffer>): Promise<void> => {
    for await (const { type, content } of readTarStream(source, (fault) => new Error(`the copy of ${path} ${fault}`))) {
      if (type === TAR_TYPE.file) for await (const data of content) await to.appendFile(data);
    }
  };
  archives.pack(path, send, signal).then(
    () => archive.end(),
    (error: Error) => archive.destroy(error),
  );
  try {
    await pipeline(archive, unpack);
  } catch (error) {
    if (signal.aborted || (await exists())) throw error;
    await to.truncate();
  }
}
