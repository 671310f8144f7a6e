/**
 * Reads and writes the files that describe what runs on the node: its tasks, their sandboxes and addresses. They have to survive the agent, but not
 * the host: after a power failure nothing that they describe is left. So they are replaced as a whole and not synced, which would slow down every
 * start of a task, and one that the power failure has damaged counts as missing.
 */
import { readFileSync, statSync } from "node:fs";
import { bootTimeMs } from "../host/boot-time.js";
import { unlessMissing } from "../host/missing-file.js";
import { replaceFile, replaceFileSync } from "../security/at-rest/replace-file.js";

export function replaceStateFileSync(path: string, contents: string | Uint8Array): void {
  replaceFileSync(path, contents, { durable: false });
}

/** Replaces a file; only one call for the same file may be in progress at a time. */
export async function replaceStateFile(path: string, contents: string | Uint8Array): Promise<void> {
  await replaceFile(path, contents, { durable: false });
}

/**
 * Reads a file.
 * @param parse throws for contents that are damaged
 * @returns undefined when there is none, or when it is damaged and describes what ended with the host's last run
 * @throws Error that names the damaged file
 */
export function readStateFile<Value>(path: string, parse: (contents: Buffer) => Value): Value | undefined {
  const contents = unlessMissing(() => readFileSync(path));
  if (contents === undefined) return undefined;
  try {
    return parse(contents);
  } catch (error) {
    if (isFromBeforeBoot(path)) return undefined;
    throw new Error(
      `${path} is corrupt (${(error as Error).message}); remove the file when no task is running on this node`,
    );
  }
}

function isFromBeforeBoot(path: string): boolean {
  const written = statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  return written !== undefined && written < bootTimeMs();
}
