import { chmod, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { syncFolder } from "../at-rest/durable-folder.js";
import { textFileAt } from "../at-rest/text-file.js";

/** A folder of small text files, each of which is replaced as a whole. Only one change may run at a time. */
export interface CertificateFolder {
  /** The path of the folder in messages. */
  readonly path: string;
  /** Returns the contents of a file; undefined while there is none. */
  read(name: string): Promise<string | undefined>;
  /** Replaces the contents of a file, durably once resolved. */
  replace(name: string, contents: string): Promise<void>;
  /** Removes a file if there is one, durably once resolved. */
  remove(name: string): Promise<void>;
}

const FOLDER_MODE = 0o700;
const PERMISSIONS = 0o777;

/** Returns the folder at a path, which only its owner can read. It is created with the first file. */
export function certificateFolderAt(path: string): CertificateFolder {
  return {
    path,
    read: (name) => textFileAt(join(path, name)).read(),
    async replace(name, contents) {
      await restrictToOwner(path);
      await textFileAt(join(path, name)).replace(contents);
    },
    async remove(name) {
      try {
        await unlink(join(path, name));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
        throw error;
      }
      await syncFolder(path);
    },
  };
}

/** Restricts an existing folder to its owner. A new one is created so. */
async function restrictToOwner(path: string): Promise<void> {
  try {
    const { mode } = await stat(path);
    if ((mode & PERMISSIONS) !== FOLDER_MODE) await chmod(path, FOLDER_MODE);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}
