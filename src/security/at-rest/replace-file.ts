/** Atomic file writes: the contents go to a temporary file, which is then renamed, so that readers see the old contents or the new ones. */
import { chmodSync, closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { syncFolder } from "./durable-folder.js";

export interface ReplaceOptions {
  /** The permissions of the file (default 0600). */
  readonly mode?: number;
  /** The name under which the contents are written first; programs that may write at the same time need names of their own. */
  readonly temporary?: string;
  /**
   * Whether the file and its folder are synced (default true). Without that the write survives a crash of the program, but after a power failure
   * some file systems keep the new name and lose the contents.
   */
  readonly durable?: boolean;
}

/**
 * Replaces a file atomically.
 * @throws Error of the file system; the old contents are still there
 */
export function replaceFileSync(path: string, contents: string | Uint8Array, options: ReplaceOptions = {}): void {
  const { mode = 0o600, temporary = `${path}.new`, durable = true } = options;
  try {
    writeFileSync(temporary, contents, { mode, flush: durable });
    // The mode given above counts for a new file alone, and a crash may have left an older one.
    chmodSync(temporary, mode);
    renameSync(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
  if (!durable) return;
  const folder = openSync(dirname(path), "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/** Works as {@link replaceFileSync} does, without blocking. Only one call for the same temporary file may be in progress at a time. */
export async function replaceFile(
  path: string,
  contents: string | Uint8Array,
  options: ReplaceOptions = {},
): Promise<void> {
  const { mode = 0o600, temporary = `${path}.new`, durable = true } = options;
  const file = await open(temporary, "w", mode);
  try {
    try {
      await file.chmod(mode);
      await file.writeFile(contents);
      if (durable) await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  if (durable) await syncFolder(dirname(path));
}
