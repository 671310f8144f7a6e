/** Writes the task's own mounts as an fstab(5), so that a single mount(8) makes them all. This module is pure. */
import { dirname } from "node:path";
import { unescapeMountPath } from "../../../host/cgroup-hierarchies.js";
import { MASK_SOURCE, NAME_SERVICE_SOCKETS } from "./mount-targets.js";
import type { TaskMount } from "./task-mounts.js";

export interface BoundFile {
  /** The task's own file. */
  readonly source: string;
  /** The host's file that it replaces, with symbolic links resolved. */
  readonly target: string;
}

/** Parts of /proc and /dev that not every kernel has; the caller determines which of them can be mounted. */
const READ_ONLY_PROC = ["/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus", "/proc/fs"] as const;
const OWN_FILE_SYSTEMS = [
  { target: "/dev/shm", type: "tmpfs", options: "nosuid,nodev,noexec,size=64m" },
  { target: "/dev/mqueue", type: "mqueue", options: "nosuid,nodev,noexec" },
] as const;

/**
 * Returns the text of the fstab. A new /proc shows only the task's processes, a new /sys only its network links. Files in them that control
 * the kernel are read-only, because root needs no capability to write to them.
 * @param exists whether the host has such a path
 * @param fileSystems the text of /proc/filesystems
 * @param mounts the mounts that the service asks for: those of files come before the task's own, those in memory after them
 */
export function sandboxFstab(
  files: readonly BoundFile[],
  exists: (path: string) => boolean,
  fileSystems: string,
  mounts: readonly TaskMount[] = [],
): string {
  const known = new Set(fileSystems.split(/\s+/));
  const lines = [
    // These mounts come first, because later ones may hide the folder of their sources.
    ...files.map(({ source, target }) => `${escapeField(source)} ${escapeField(target)} none bind 0 0`),
    ...NAME_SERVICE_SOCKETS.filter(exists).map((path) => `${MASK_SOURCE} ${path} none bind 0 0`),
    ...mounts
      .filter(({ type }) => type !== "tmpfs")
      .map(({ source, target, options }) => `${escapeField(source)} ${escapeField(target)} none ${options} 0 0`),
    "tswarm /proc proc nosuid,nodev,noexec 0 0",
    ...READ_ONLY_PROC.filter(exists).map((path) => `${path} ${path} none bind,ro 0 0`),
    "tswarm /sys sysfs ro,nosuid,nodev,noexec 0 0",
    ...OWN_FILE_SYSTEMS.filter(({ target, type }) => known.has(type) && exists(target)).map(
      ({ target, type, options }) => `tswarm ${target} ${type} ${options} 0 0`,
    ),
    ...mounts
      .filter(({ type }) => type === "tmpfs")
      .map(({ target, options }) => `tswarm ${escapeField(target)} tmpfs ${options} 0 0`),
  ];
  return `${lines.join("\n")}\n`;
}

/**
 * Finds the mounts of network namespaces. A task that kept them would keep the sandboxes of other tasks alive.
 * @param mountinfo the text of /proc/self/mountinfo
 * @param namespacePath the task's own namespace: the folder that contains it contains the others too
 */
export function namespaceMounts(mountinfo: string, namespacePath: string): readonly string[] {
  const folder = dirname(namespacePath);
  const namespaces: string[] = [];
  for (const line of mountinfo.split("\n")) {
    const [mount, source] = line.split(" - ");
    if (!mount || !source) continue;
    const mountPoint = unescapeMountPath(mount.split(" ")[4] ?? "");
    if (mountPoint === folder) return [folder];
    if (source.startsWith("nsfs ")) namespaces.push(mountPoint);
  }
  return namespaces;
}

/** Escapes a field for fstab(5), which writes blanks, tabs, newlines and backslashes as three octal digits. Other white space, such as U+3000, is kept. */
function escapeField(text: string): string {
  return text.replace(/[ \t\n\\#]/g, (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`);
}
