/** Reads and empties SQLite's side files in the layer of a container that does not run. */
import { createWriteStream } from "node:fs";
import { posix } from "node:path";
import { pipeline } from "node:stream/promises";
import { TAR_TYPE } from "../../../tar/format.js";
import { readTarStream } from "../../../tar/read.js";
import { tarEnd, tarHeader } from "../../../tar/write.js";
import type { EngineClient } from "../../engine/engine-client.js";
import { EngineError, ignoreGone, NO_ANSWER } from "../../engine/engine-error.js";
import type { RootIds } from "../../engine/engine-types.js";
import { pathStatOf } from "./container-archives.js";

/** The side files that have data. SQLite makes "-shm" anew from the log. */
export const LOG_SUFFIXES = ["-wal", "-journal"] as const;
export type LogSuffix = (typeof LOG_SUFFIXES)[number];

/** An export may take a while to begin. */
const EXPORT_TIMEOUT_MS = 120_000;

/**
 * Copies the side files of a mounted database.
 * @param to the path of the copies, without their suffixes
 * @returns when each was last written @throws EngineError
 */
export async function fetchSideFiles(
  client: EngineClient,
  id: string,
  target: string,
  to: string,
): Promise<ReadonlyMap<LogSuffix, number>> {
  const found = new Map<LogSuffix, number>();
  const take = async (archive: AsyncIterable<Buffer> | undefined, name: string): Promise<void> => {
    if (!archive) return;
    const failure = (fault: string): Error => new EngineError(`the copy of the container's files ${fault}`, NO_ANSWER);
    // The reader of archives gives one character for each byte of a name.
    const prefix = Buffer.from(name).toString("latin1");
    for await (const { path, type, size, content, modifiedSeconds } of readTarStream(archive, failure)) {
      const suffix = LOG_SUFFIXES.find((one) => path === prefix + one);
      if (!suffix || type !== TAR_TYPE.file || size === 0) continue;
      await pipeline(content, createWriteStream(to + suffix, { mode: 0o600 }));
      found.set(suffix, modifiedSeconds * 1000);
    }
  };
  // The engine mounts all that the container had, and fails if a source is gone, as secrets are after a reboot.
  const isMountable = await sizeOf(client, id, target).then(
    (size) => size !== undefined,
    (error: unknown) => (error instanceof EngineError && error.status !== NO_ANSWER ? false : Promise.reject(error)),
  );
  if (!isMountable) {
    const request = { path: `/containers/${id}/export`, timeoutMs: EXPORT_TIMEOUT_MS };
    await take(await client.stream(request).catch(ignoreGone), target.slice(1));
    return found;
  }
  for (const suffix of LOG_SUFFIXES) {
    const request = { path: `/containers/${id}/archive`, query: { path: target + suffix } };
    await take(await client.stream(request).catch(ignoreGone), posix.basename(target));
  }
  return found;
}

/**
 * The engine cannot remove a file, but SQLite takes an empty side file for none.
 * @param like the database's mode, and its owner in the container @throws EngineError
 */
export async function emptySideFiles(
  client: EngineClient,
  id: string,
  target: string,
  { mode, ...owner }: RootIds & { readonly mode: number },
): Promise<void> {
  for (const suffix of LOG_SUFFIXES) {
    if (!(await sizeOf(client, id, target + suffix))) continue;
    const path = Buffer.from(posix.basename(target) + suffix).toString("latin1");
    const header = { path, type: TAR_TYPE.file, mode, size: 0, modifiedSeconds: Date.now() / 1000, linkTarget: "" };
    const archive = Buffer.concat([tarHeader(header, owner), tarEnd()]);
    const query = { path: posix.dirname(target) };
    (await client.stream({ method: "PUT", path: `/containers/${id}/archive`, query, archive })).destroy();
  }
}

async function sizeOf(client: EngineClient, id: string, path: string): Promise<number | undefined> {
  const request = { method: "HEAD", path: `/containers/${id}/archive`, query: { path } } as const;
  const answer = await client.stream(request).catch(ignoreGone);
  answer?.destroy();
  return answer && pathStatOf(answer)?.size;
}
