/** Guards `tsctl backup FILE` against a word that was meant as a volume or a subcommand. */
import { within } from "../../async/timeout.js";
import { isNear } from "../../model/text/is-near.js";
import { volumeNameProblem } from "../../model/volumes/volume-name.js";
import { backupCommand } from "../../operations/backups/wording.js";
import { unlessFailed } from "../../operations/failure.js";
import { UsageError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { LIST_WORDS } from "../list-words.js";
import { ShortNames } from "../up/short-name.js";
import { isKnownVolume, LOOK_UP_MS } from "../volume/known-name.js";

const MEANT: Readonly<Record<string, readonly string[]>> = {
  ls: [...LIST_WORDS, "inspect", "snapshots"],
  create: ["create", "now", "run", "start", "new"],
  verify: ["verify", "check"],
  restore: ["restore", "recover"],
  files: ["files"],
  fetch: ["fetch", "get", "cp", "download"],
  "--help": ["help"],
};

/** @throws UsageError for a word without a slash that names a volume */
export async function refuseVolume(invocation: Invocation, word: string): Promise<void> {
  if (volumeNameProblem(word) !== undefined) return;
  const names = new ShortNames(invocation, { isQuiet: true });
  const volume = (await within(LOOK_UP_MS, unlessFailed(names.fullName(word, ["volume"])))) ?? word;
  if (!(await isKnownVolume(await invocation.connect(), volume))) return;
  const command = backupCommand({ volume, target: "" });
  throw new UsageError(
    `${word} is a volume, but "tsctl backup FILE" saves only the cluster's state, and no volume; to save the cluster's state in a file of that name, write ./${word}; to back up the volume, run "${command}"`,
  );
}

/** Returns the warning for a file that is named without a slash. */
export function bareWordWarnings(word: string): readonly string[] {
  if (word.includes("/")) return [];
  const [meant] = Object.entries(MEANT).find(([, words]) => words.some((one) => isLike(word, one))) ?? [];
  const guess = meant === undefined ? "" : `; did you mean "tsctl backup ${meant}"?`;
  return [
    `"${word}" is used as the name of a file; that file gets the cluster's state, but no volumes; to avoid this warning, write ./${word}${guess}`,
  ];
}

/** Only longer words may be misspelled, because any two short ones are near each other. */
function isLike(word: string, known: string): boolean {
  return word === known || (known.length > 3 && isNear(word, known));
}
