/**
 * Finds the right key of a repository that has stray ones. `restic init` writes a key, and then the configuration.
 * Before 0.18, repeating an interrupted `init` adds a key with the same password, and restic gives up at the wrong one.
 */
import { isProblem, ResticError } from "./restic-errors.js";

/** Runs restic with the key whose id begins with the hint, if there is exactly one. @returns the lines of its output @throws ResticError */
export type KeyedRun = (args: readonly string[], hint?: string) => Promise<readonly string[]>;

const OPEN = ["cat", "config", "--no-lock"];
const HEX_DIGITS = [..."0123456789abcdef"];
/** The ids of two keys share more digits than this in one of 4,096 cases. Each digit may take 16 starts of restic. */
const MAX_HINT_LENGTH = 3;
const MAX_KEYS_TRIED = 8;

/** restic lists no keys before it has opened the repository, so the beginnings of their ids are tried. @returns undefined if no key fits */
export async function findKeyHint(run: KeyedRun, strayKey: string): Promise<string | undefined> {
  const strays = new Set([strayKey]);
  let stems = [""];
  for (let length = 1; length <= MAX_HINT_LENGTH; length++) {
    for (const hint of stems.flatMap((stem) => HEX_DIGITS.map((digit) => stem + digit))) {
      const stray = await strayKeyAt(run, hint);
      if (stray === undefined) return hint;
      strays.add(stray);
    }
    stems = [...new Set([...strays].map((id) => id.slice(0, length)))];
  }
  return undefined;
}

/**
 * Looks at a repository that has no backups. Stray keys are removed if it has no data either, so that any restic can open it.
 * @param name that of the repository, for messages
 * @throws ResticError if it has data that only a stray key can read
 */
export async function settleKeys(run: KeyedRun, name: string): Promise<void> {
  const keys = await run(["list", "keys", "--no-lock"]);
  if (keys.length < 2) return;
  const strays: string[] = [];
  for (const key of keys.slice(0, MAX_KEYS_TRIED)) if ((await strayKeyAt(run, key)) === key) strays.push(key);
  if (strays.length === 0) return;
  if ((await run(["list", "packs", "--no-lock"])).length > 0) return checkReadable(run, name);
  for (const key of strays) {
    await run(["key", "remove", key]).catch((error: unknown) => {
      if (!isProblem(error, "append-only")) throw error;
    });
  }
}

/** A store that cannot be listed shows only after `init` that it had keys and data. No backup or repair may follow then. */
async function checkReadable(run: KeyedRun, name: string): Promise<void> {
  try {
    await run(["stats", "--mode=raw-data", "--no-lock"]);
  } catch (error) {
    if (!isProblem(error, "damaged")) throw error;
    const remedy =
      'put back the original file "config"; otherwise move the folder of the repository away, so that a new repository can be created';
    throw new ResticError(
      `${name} has older data that cannot be read, because the repository's file "config" was lost and created again; ${remedy}`,
    );
  }
}

/** @returns undefined if the repository opens */
async function strayKeyAt(run: KeyedRun, hint: string): Promise<string | undefined> {
  try {
    await run(OPEN, hint);
    return undefined;
  } catch (error) {
    if (!(error instanceof ResticError) || error.strayKey === undefined) throw error;
    return error.strayKey;
  }
}
