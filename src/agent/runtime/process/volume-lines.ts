/** Generates the lines by which a task's set-up prepares its volumes before it mounts them. This module is pure. */
import { join } from "node:path";
import { quote } from "./shell-words.js";
import { pathOnHost, type TaskMount } from "./task-mounts.js";

/** The shell lines by which a task's set-up prepares its volumes, and the mounts that result. */
export interface VolumeSetup {
  readonly lines: readonly string[];
  /** The task's mounts, each with the source to mount. */
  readonly mounts: readonly TaskMount[];
}

/** Prepares the volumes among a task's mounts. @param folder the task's own folder */
export function volumeSetup(mounts: readonly TaskMount[], folder: string): VolumeSetup {
  const lines: string[] = [];
  const ready = mounts.map((mount, at) => {
    const { volume, source, target } = mount;
    if (!volume) return mount;
    const part = volume.subpath === "" ? source : join(folder, `volume-${at}`);
    if (part !== source) lines.push(...subpathLines(source, volume.subpath, part));
    if (volume.takesOwner) {
      const others = mounts.filter((other) => other !== mount);
      lines.push(...ownerLines(part, pathOnHost(others, target)));
    }
    return { ...mount, source: part };
  });
  return { lines, mounts: ready };
}

/**
 * Returns lines that mount a folder of a volume. Any program that writes to the volume may put a link in the path at any moment. So the
 * folder is entered first, then it is checked where that has led, and the folder that was entered is mounted.
 */
function subpathLines(volume: string, subpath: string, mountPoint: string): readonly string[] {
  const refusal = `the subpath ${subpath} leads out of the volume`;
  return [
    `mkdir -p ${quote(mountPoint)}`,
    `top=$(cd -P -- ${quote(volume)} && pwd -P)`,
    "(",
    `  cd -P -- ${quote(join(volume, subpath))} || exit`,
    `  case $(pwd -P)/ in "$top"/*) ;; *) echo ${quote(refusal)} >&2; exit 1 ;; esac`,
    `  mount --no-canonicalize --bind . ${quote(mountPoint)}`,
    ")",
  ];
}

/**
 * Returns a line that gives an empty volume the owner and mode of the folder that it is mounted on, as Docker does: so a task that is not
 * root can write to a new volume. Failures are ignored, because some file systems keep no owners.
 */
function ownerLines(folder: string, reference: string): readonly string[] {
  const [own, other] = [quote(folder), quote(reference)];
  return [
    `[ -n "$(ls -A ${own})" ] || { chown --reference=${other} ${own} && chmod --reference=${other} ${own}; } || :`,
  ];
}
