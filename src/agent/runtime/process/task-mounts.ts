/**
 * Reads the mounts that a service asks for (bind mounts, volumes and tmpfs), and generates the shell lines that prepare its volumes. Only `checkTaskMounts`
 * does I/O.
 */

import { stat } from "node:fs/promises";
import { join } from "node:path";
import {
  type Mount,
  Mount_BindOptions_Propagation as Propagation,
  Mount_Type as Type,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { fileTargetProblem, subpathProblem } from "../../../model/process/process-rules.js";
import { tmpfsOwner } from "../../../model/tmpfs-options.js";
import { volumeNameProblem } from "../../../model/volumes/volume-name.js";
import { quote } from "../../shell.js";
import type { VolumeDraft } from "../../volumes/contract.js";
import { isVolume, volumeDraft } from "../../volumes/mounted-volume.js";

export interface TaskMount {
  readonly type: "bind" | "tmpfs" | "volume";
  /** A path on the host; that of a volume is known once the volume exists. */
  readonly source: string;
  readonly target: string;
  /** The mount options, as in fstab(5). */
  readonly options: string;
  readonly volume?: MountedVolume;
}

export interface MountedVolume {
  readonly draft: VolumeDraft;
  /** The folder of the volume to mount; empty for the whole volume. */
  readonly subpath: string;
  /** Whether the volume takes the owner and mode of the folder that it is mounted on, as long as it is empty. */
  readonly takesOwner: boolean;
}

const PRIVATE: readonly Propagation[] = [
  Propagation.RPRIVATE,
  Propagation.PRIVATE,
  Propagation.RSLAVE,
  Propagation.SLAVE,
];
/** Places where a task has file systems of its own. These are mounted after bind mounts and volumes, which they would hide. */
const OWN = ["/proc", "/sys", "/dev/shm", "/dev/mqueue"];
const STICKY_FOR_ALL = 0o1777;

/** Reads and checks a task's mounts. @param fail called with the reason when a mount can never be made */
export function readTaskMounts(mounts: readonly Mount[], fail: (reason: string) => never): readonly TaskMount[] {
  return mounts.map((mount) => {
    const { type, source, target } = mount;
    const why = target.startsWith("/") ? fileTargetProblem(target) : "is not an absolute path";
    if (why !== undefined) fail(`the mount target ${JSON.stringify(target)} ${why}`);
    if (type === Type.TMPFS) return { type: "tmpfs", source: "", target, options: tmpfsOptions(mount) };
    const own = OWN.find((path) => target === path || target.startsWith(`${path}/`));
    if (own)
      fail(`mount ${target}: conflicts with the task's own ${own}, which would hide this mount; choose another target`);
    if (isVolume(mount)) return volumeMount(mount, fail);
    if (type !== Type.BIND) return fail(`mount ${target}: processes support only bind mounts, volumes and tmpfs`);
    if (!source.startsWith("/")) fail(`mount ${target}: the source ${JSON.stringify(source)} is not an absolute path`);
    if (!PRIVATE.includes(mount.bindOptions?.propagation ?? Propagation.RPRIVATE)) {
      fail(`mount ${target}: processes do not support shared mount propagation`);
    }
    return { type: "bind", source, target, options: bindOptions(mount) };
  });
}

function volumeMount(mount: Mount, fail: (reason: string) => never): TaskMount {
  const { source, target, readonly, volumeOptions } = mount;
  const { subpath = "", nocopy = false } = volumeOptions ?? {};
  const why = source === "" ? undefined : volumeNameProblem(source);
  if (why !== undefined) fail(`mount ${target}: ${why}`);
  const whyNot = subpath === "" ? undefined : subpathProblem(subpath);
  if (whyNot !== undefined) fail(`mount ${target}: the subpath ${JSON.stringify(subpath)} ${whyNot}`);
  const volume = { draft: volumeDraft(mount), subpath, takesOwner: !nocopy };
  return { type: "volume", source: "", target, options: readonly ? "bind,ro" : "bind", volume };
}

export function isAnonymous({ volume }: TaskMount): boolean {
  return volume?.draft.name === "";
}

/** Fills in the sources of volumes. @param sources the paths of the volumes on the host, in their order */
export function withVolumes(mounts: readonly TaskMount[], sources: readonly string[]): readonly TaskMount[] {
  const rest = [...sources];
  return mounts.map((mount) => (mount.volume ? { ...mount, source: rest.shift()! } : mount));
}

/**
 * Returns the options of a bind mount. Mounts below the source are included, unless the mount is read-only, because they could not be made
 * read-only.
 */
function bindOptions({ readonly, bindOptions: options }: Mount): string {
  if (readonly) return "bind,ro";
  return options?.nonrecursive ? "bind" : "rbind";
}

function tmpfsOptions(mount: Mount): string {
  const { readonly, tmpfsOptions: options } = mount;
  return [
    readonly ? "ro" : "rw",
    "nosuid,nodev,noexec",
    `mode=${(options?.mode || STICKY_FOR_ALL).toString(8)}`,
    ...(options && options.sizeBytes > 0 ? [`size=${options.sizeBytes}`] : []),
    ...tmpfsOwner(mount),
  ].join(",");
}

/** Returns where a path of the task is on the host, as far as mounts of the host's files determine it. */
export function pathOnHost(mounts: readonly TaskMount[], path: string): string {
  let found: TaskMount | undefined;
  for (const mount of mounts) {
    if (mount.type === "tmpfs" || !`${path}/`.startsWith(`${mount.target}/`)) continue;
    if (!found || mount.target.length > found.target.length) found = mount;
  }
  return found ? join(found.source, found.volume?.subpath ?? "", path.slice(found.target.length)) : path;
}

/** Checks that both ends of each mount exist, because mounting creates nothing on the host. @param fail called with the reason when one does not */
export async function checkTaskMounts(mounts: readonly TaskMount[], fail: (reason: string) => never): Promise<void> {
  for (const { type, source, target } of mounts) {
    for (const [path, what] of [
      ...(type === "tmpfs" ? [] : [[source, "source"] as const]),
      [target, "target"] as const,
    ]) {
      await stat(path).catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") fail(`mount ${target}: ${what} ${path} does not exist on this host`);
        fail(`mount ${target}: ${path}: ${error.code}`);
      });
    }
  }
}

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
  const refusal = `the subpath ${subpath} is outside the volume`;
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
  const own = quote(folder);
  const other = quote(reference);
  return [
    `[ -n "$(ls -A ${own})" ] || { chown --reference=${other} ${own} && chmod --reference=${other} ${own}; } || :`,
  ];
}
