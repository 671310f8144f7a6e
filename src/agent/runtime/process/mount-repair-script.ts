/**
 * Generates a shell script that checks the tasks' own mounts, for an agent in a sandbox. Such an agent may neither read the mounts of a
 * task with capabilities that it does not have itself, nor mount anything there. This module is pure.
 */

import type { GuardedTask, OwnFileMount } from "./mount-guard.js";
import { quote } from "./shell-words.js";

/**
 * Returns a script that restores missing mounts, for an agent in a sandbox, which may neither read nor change the mounts of a task itself. It prints "TASK
 * NAME" for each of them, and reports on standard error what it cannot mount.
 */
export function repairScript(tasks: readonly GuardedTask[], wanted: readonly OwnFileMount[]): string {
  return [
    "put_back() { # task, pid, start, file, place, place as in mountinfo",
    "  while read -r _ _ _ _ point _; do",
    '    if [ "$point" = "$6" ]; then return; fi',
    '  done <"/proc/$2/mountinfo"',
    '  exec 8<"/proc/$2/ns/mnt" 9<"/proc/$2/cwd" || return',
    "  # Only now is it sure whose namespace that is.",
    '  read -r _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ start _ <"/proc/$2/stat"',
    '  if [ "$start" = "$3" ] && nsenter --mount=/proc/self/fd/8 --wd=/proc/self/fd/9 -- \\',
    '    mount --no-canonicalize --bind "$4" "$5"; then echo "$1 $4"; fi',
    "}",
    ...tasks.flatMap(({ taskId, supervisor: { pid, startTicks } }) =>
      wanted.map(
        ({ name, target }) =>
          `(put_back ${taskId} ${pid} ${startTicks} ${name} ${quote(target)} ${quote(asInMountinfo(target))})`,
      ),
    ),
    ":",
    "",
  ].join("\n");
}

/** Writes blanks, tabs, newlines and backslashes as three octal digits, as mountinfo does; the shell's `read -r` does not decode them. */
function asInMountinfo(path: string): string {
  return path.replace(/[ \t\n\\]/g, (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`);
}
