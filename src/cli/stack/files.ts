/** Reads Compose files from disk or standard input, and checks a stack's name. It does not load the large parser. */
import { getOrAdd } from "../../async/get-or-add.js";
import { ClientError } from "../../operations/failure.js";
import { MAX_FILE_BYTES, TOO_LARGE } from "../../stacks/compose/parse-yaml.js";
import type { ReadFile } from "../../stacks/compose/project.js";
import { UsageError } from "../failure.js";
import type { Terminal } from "../terminal.js";
import { readBounded } from "../values/bounded-file.js";
import { readBytes } from "../values/bytes.js";

const STANDARD_INPUT = "-";
const NAME = /^[a-zA-Z0-9](?:[-_]*[a-zA-Z0-9])*$/;

/** @throws UsageError */
export function checkStackName(name: string, source: string): string {
  if (NAME.test(name)) return name;
  throw new UsageError(
    `${source}: "${name}" is not a valid name; use letters, digits, - and _, with a letter or digit at both ends`,
  );
}

/** The files may be loaded twice, and a pipe can be read only once. */
export function cachedFiles(contents = new Map<string, Uint8Array>()): ReadFile {
  return (path) => getOrAdd(contents, path, () => readLimited(path));
}

/** Reads standard input first, if it is among the files of a flag. @throws UsageError */
export async function filesWithInput(files: readonly string[], flag: string, { input }: Terminal): Promise<ReadFile> {
  if (!files.includes(STANDARD_INPUT)) return cachedFiles();
  return cachedFiles(new Map([[STANDARD_INPUT, await readBytes(STANDARD_INPUT, flag, input.bytes, MAX_FILE_BYTES)]]));
}

/** Reads a file, which may be a pipe or a device that never ends. @throws Error as `readFileSync` does, and when it is too large */
export function readLimited(path: string): Buffer {
  const bytes = readBounded(path, MAX_FILE_BYTES);
  if (bytes.length > MAX_FILE_BYTES) throw new Error(TOO_LARGE);
  return Buffer.from(bytes);
}

/** Runs a function that reads Compose files, and turns its errors into usage errors, since nothing has been sent yet. */
export function readOrRefuse<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof ClientError ? new UsageError(error.message) : error;
  }
}
