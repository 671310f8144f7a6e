/** Finds the shared storage that a task would mount although its specification does not say so. */
import { readFileSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { posix } from "node:path";
import { type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { within } from "../../async/timeout.js";
import { type MountEntry, mountOf, parseMounts } from "../../host/mount-table.js";
import { isRemoteVolume } from "../../model/rehearsal.js";
import { isVolume } from "./mounted-volume.js";
import type { NodeVolumes } from "./node-volumes.js";

/** A link may lead to a share whose server does not answer. */
const LOOK_LIMIT_MS = 5000;

/** @returns a noun phrase; undefined when all mounts are local @throws Error when that cannot be told at present */
export async function findRemoteMount(
  mounts: readonly Mount[],
  volumes: Pick<NodeVolumes, "list">,
): Promise<string | undefined> {
  for (const mount of mounts.filter(({ source }) => source !== "")) {
    const { type, source } = mount;
    const path = type === MountType.BIND ? source : undefined;
    const share = path && (await shareOf(path));
    if (share) return `the share at ${share}`;
    if (!isVolume(mount)) continue;
    // The engine ignores a mount's options for a volume that exists.
    const { volumes: found, problem } = await volumes.list(source);
    if (problem !== undefined) throw new Error(problem);
    const { driver = "", options = {} } = found[0] ?? {};
    if (isRemoteVolume(driver, options)) return `the remote volume ${source}`;
    const { device = "" } = { ...mount.volumeOptions?.driverConfig?.options, ...options };
    const bound = device.startsWith("/") && (await shareOf(device));
    if (bound) return `the share at ${bound}`;
  }
  return undefined;
}

async function shareOf(path: string): Promise<string | undefined> {
  const real = await within(
    LOOK_LIMIT_MS,
    realpath(path).catch(() => posix.resolve(path)),
  );
  if (real === undefined) throw new Error(`the file system of ${path} does not answer`);
  return shareAt(real, parseMounts(readFileSync("/proc/self/mountinfo", "utf8")));
}

/** Returns the mount point of a network file system that a path is on, or that lies below it. The host's root is its own, wherever it is stored. */
export function shareAt(path: string, mounts: readonly MountEntry[]): string | undefined {
  const below = mounts.filter(({ point }) => point.startsWith(posix.join(path, "/")));
  const reached = [mountOf(path, mounts) ?? [], below].flat();
  return reached.find(({ point, type }) => point !== "/" && (type === "autofs" || isRemoteVolume("", { type })))?.point;
}
