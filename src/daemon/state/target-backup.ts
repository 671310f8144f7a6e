/** Provides the file that a backup of the cluster's state to a target consists of. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { bundlePath } from "../../host/installation.js";
import { KEK_BYTES } from "../../security/at-rest/unlock-key.js";

/** The file has the format of `tsctl backup FILE`. restic encrypts it, so its own key is no secret, and the recovery key is all that opens it. */
export const TARGET_ARCHIVE_KEY: Uint8Array = new Uint8Array(KEK_BYTES);

/**
 * Writes the manager's state to a file in a private folder. That runs in a process of its own, because checking the log would hold up the agent's thread.
 * @throws Error with a message of one line
 */
export async function writeState(stateDir: string, socket: string, path: string, signal: AbortSignal): Promise<void> {
  try {
    await promisify(execFile)(process.execPath, [bundlePath("state-writer"), stateDir, socket, path], { signal });
  } catch (error) {
    const { stderr, message } = error as Error & { readonly stderr?: string };
    throw new Error(stderr?.trim().split("\n")[0] || `cannot copy the manager's state: ${message.split("\n")[0]}`);
  }
}
