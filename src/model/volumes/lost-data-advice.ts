/** Words the advice for a volume that is out of reach: first how to repair it, and to unpin it only if it is lost. */
import { directoryOf } from "./volume-directories.js";

/** @param what "the data", or a node @param restoring the command that restores a backup, if one is known */
export function ifLostAdvice(what: string, name: string, restoring?: string): string {
  const restore = restoring ? `restore its backup with "${restoring}", or ` : "";
  return `if ${what} is lost for good, ${restore}start empty with "tsctl volume release ${name}"`;
}

/** Advises a repair first: a volume is also missing if its disk is not mounted, or Docker's data-root has changed. */
export function missingAdvice(name: string, restoring?: string): string {
  const repair =
    directoryOf(name) === undefined
      ? "check that its disk is mounted and Docker's data-root is unchanged"
      : "mount its disk";
  const restore = restoring ? `restore it with "${restoring}"` : "restore it from a backup";
  return `${repair}; if the data is lost for good, ${restore}, or start empty with "tsctl volume release ${name}"`;
}
