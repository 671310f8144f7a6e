/** Fills a state folder that holds no node with the files of one, so that it gets all of them or none. */
import { readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../async/attempt.js";
import { syncFolder } from "../../security/at-rest/durable-folder.js";
import { KEK_BYTES, parseUnlockKey, UnlockKeyError } from "../../security/at-rest/unlock-key.js";
import { markJoining, readMembership, unmarkJoining } from "./membership.js";
import { StateDirectory, StateDirectoryBusyError } from "./state-directory.js";

/** The folder in the state folder that holds the new files until all of them are there. */
export const STAGING_FOLDER = "restore";
const STANDARD_INPUT = 0;

/** Opens the state folder of a daemon that has to be stopped. @throws Error with a message of one line */
export function openStopped(stateDir: string): StateDirectory {
  try {
    return StateDirectory.open(stateDir);
  } catch (error) {
    // The package starts the daemon when it is installed.
    if (!(error instanceof StateDirectoryBusyError)) throw error;
    throw new Error(`${error.message}; to stop that tswarmd if systemd runs it, run "systemctl stop tswarmd"`);
  }
}

/** @throws Error with a message of one line when the folder belongs to a node */
export function checkUnused(stateDir: string): void {
  if (!readMembership(stateDir)) return;
  throw new Error(
    `${stateDir} already belongs to a node of a cluster; choose another directory with --state-dir; to delete that node's state and stop its tasks instead, run "tswarmd leave --force -d ${stateDir}"`,
  );
}

/**
 * Moves what `write` has put into a folder, with a membership, to the state folder. Other files there stay.
 * @throws what `write` throws; the state folder is then as it was before
 */
export async function stageNode<T>(stateDir: string, write: (folder: string) => Promise<T>): Promise<T> {
  const staging = join(stateDir, STAGING_FOLDER);
  rmSync(staging, { recursive: true, force: true });
  try {
    const result = await write(staging);
    const names = readdirSync(staging);
    const move = async (isMembership: boolean) => {
      for (const name of names.filter((one) => one.endsWith(".json") === isMembership)) {
        rmSync(join(stateDir, name), { recursive: true, force: true });
        renameSync(join(staging, name), join(stateDir, name));
      }
      await syncFolder(stateDir);
    };
    // The file with the node's identity is moved last. After a crash before that, the mark lets the daemon remove the others.
    markJoining(stateDir);
    await move(false);
    await move(true);
    unmarkJoining(stateDir);
    return result;
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** Reads the file that a flag names. @param path 0 for standard input */
export function readFlagFile(flag: string, path: string | number): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    // The name is left out, since it may be the key itself.
    throw new Error(`${flag}: cannot read the file (${(error as NodeJS.ErrnoException).code})`);
  }
}

/** Reads a key of the form SWMKEY-1-… from a file, or from standard input for "-". @throws Error whose message quotes nothing of what was read */
export function readKey(flag: string, name: string, path: string): Buffer {
  if (path === "-" && process.stdin.isTTY) process.stderr.write(`Enter the ${name}, then press Ctrl-D:\n`);
  const text = readFlagFile(flag, path === "-" ? STANDARD_INPUT : path).toString();
  const key = attempt(() => parseUnlockKey(text.trim()), UnlockKeyError);
  if (key?.length === KEK_BYTES) return key;
  throw new Error(`${flag}: not a valid ${name}, which is SWMKEY-1- followed by 43 characters`);
}
