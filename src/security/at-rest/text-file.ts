import { readFile } from "node:fs/promises";
import { dirname } from "node:path";
import { makeFolder } from "./durable-folder.js";
import { replaceFile } from "./replace-file.js";

/** A small file that is replaced as a whole: after a crash it holds the old contents or the new ones. */
export interface TextFile {
  /** The name of the file in messages. */
  readonly name: string;
  /** Returns the contents; undefined while there is no file. */
  read(): Promise<string | undefined>;
  /** Replaces the contents, durably once resolved. Only one replacement may run at a time. */
  replace(contents: string): Promise<void>;
}

/** Returns the file at a path, which only its owner can read. */
export function textFileAt(path: string): TextFile {
  return { name: path, read: () => contentsOf(path), replace: (contents) => replaceAt(path, contents) };
}

async function contentsOf(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

async function replaceAt(path: string, contents: string): Promise<void> {
  await makeFolder(dirname(path));
  await replaceFile(path, contents);
}
