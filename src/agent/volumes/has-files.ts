/** Finds out whether volumes hold any file. Unlike measuring them, that stops at the first one. */
import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import { within } from "../../async/timeout.js";
import { PROJECT_RECORD } from "../../model/stacks/project-files.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import type { Volume } from "./contract.js";
import { withDataHere } from "./volume-usage.js";

/** The limit on the entries that are read in one volume. A larger volume counts as holding files. */
const MAX_ENTRIES = 2000;

/** @returns the answers by name, without volumes that are anonymous, remote, not mounted, or not read in time */
export async function lookForFiles(volumes: readonly Volume[], limitMs: number): Promise<ReadonlyMap<string, boolean>> {
  const found = new Map<string, boolean>();
  const waiting = withDataHere(volumes).filter(({ name }) => !ANONYMOUS_NAME.test(name));
  // One at a time, so that a disk that hangs blocks only one of the process's threads.
  const look = async (): Promise<void> => {
    for (let volume = waiting.pop(); volume; volume = waiting.pop()) {
      const answer = await (volume.isFile ? hasBytes : hasFiles)(volume.mountpoint).catch(() => undefined);
      if (answer !== undefined) found.set(volume.name, answer);
    }
  };
  await within(limitMs, look());
  waiting.length = 0;
  return found;
}

async function hasBytes(path: string): Promise<boolean> {
  return (await lstat(path)).size > 0;
}

/** Folders, sockets, pipes and tswarm's record of a project's files do not count. */
async function hasFiles(path: string): Promise<boolean> {
  const folders = [path];
  let entries = 0;
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for await (const entry of await opendir(folder)) {
      if (entry.name === PROJECT_RECORD) continue;
      if (entry.isFile() || entry.isSymbolicLink() || ++entries > MAX_ENTRIES) return true;
      if (entry.isDirectory()) folders.push(join(folder, entry.name));
    }
  }
  return false;
}
