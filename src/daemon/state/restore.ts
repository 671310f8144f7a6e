/** `tswarmd restore FILE` restores a manager's folder from a backup, into a state folder that holds no node. */
import { readFileSync } from "node:fs";
import { ArchiveError } from "../../security/at-rest/sealed-archive.js";
import { KEK_BYTES, parseUnlockKey } from "../../security/at-rest/unlock-key.js";
import { unpackArchive } from "../../security/at-rest/unpack-archive.js";
import { readMembership } from "./membership.js";
import { checkUnused, stageNode } from "./staging.js";

const STANDARD_INPUT = 0;

export interface RestoreFlags {
  readonly backup: string;
  /** The file with the key of the backup; "-" for standard input. */
  readonly keyFile: string;
}

/**
 * Restores the backup into the state folder.
 * @returns the text that is shown to the user
 * @throws Error with a message of one line; the folder is then as it was before
 */
export async function restore(stateDir: string, { backup, keyFile }: RestoreFlags): Promise<string> {
  checkUnused(stateDir);
  const key = readKey(keyFile);
  try {
    const membership = await stageNode(stateDir, async (folder) => {
      await unpackArchive(backup, key, folder);
      const unpacked = readMembership(folder);
      if (!unpacked) throw new ArchiveError("it contains no manager state");
      return unpacked;
    });
    return [
      `Manager ${membership.settings.hostname ?? membership.nodeId} restored to ${stateDir}. If the other managers are lost, force a new cluster:`,
      `\n    tswarmd -d ${stateDir} --force-new-cluster\n`,
      'Under systemd: "systemctl start tswarmd", then "tsctl init --force-new-cluster". Never start the original machine with its old state directory again.',
    ].join("\n");
  } catch (error) {
    if (error instanceof ArchiveError) throw new Error(`${backup} cannot be restored: ${error.message}`);
    throw error;
  }
}

/** Reads the key of a backup from a file or from standard input. @throws Error whose message quotes nothing of what was read */
function readKey(path: string): Buffer {
  let text: string;
  try {
    text = readFileSync(path === "-" ? STANDARD_INPUT : path, "utf8").trim();
  } catch (error) {
    throw new Error(`--key-file: ${(error as Error).message}`);
  }
  const key = parseUnlockKey(text);
  if (key.length !== KEK_BYTES) throw new Error("--key-file: not a valid backup key");
  return key;
}
