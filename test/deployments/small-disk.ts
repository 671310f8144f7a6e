/** Gives an engine a small disk, and reads what `tsctl image ls` says. */
import { dirname, join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";

export const MEGABYTE = 1_000_000;

/**
 * Restarts the engine of a host on an empty ext4 file system. The mount belongs to the host, and ends with it.
 * @param below a folder in the engine's data folder to mount instead of the whole
 * @returns the mount point, as the host sees it
 */
export async function useSmallDisk(cluster: Cluster, host: string, megabytes: number, below = ""): Promise<string> {
  const engine = cluster.engines.of(host);
  const folder = dirname(engine.socket);
  const file = join(folder, "disk.img");
  const target = join(folder, "data", below);
  await engine.stop();
  cluster.run(host, ["truncate", "--size", String(megabytes * MEGABYTE), file]);
  cluster.run(host, ["/sbin/mkfs.ext4", "-q", "-b", "4096", file]);
  // An engine whose folder is no mount point makes it one, which would hide the disk below it.
  if (below) cluster.run(host, ["mount", "--bind", join(folder, "data"), join(folder, "data")]);
  cluster.run(host, ["mount", "-o", "loop", file, target]);
  await engine.restart();
  // Tests fill this disk, so it must not be the machine's.
  if (diskUsage(cluster, host, target).freeBytes > megabytes * MEGABYTE) throw new Error(`${target} is not on ${file}`);
  return target;
}

/** Returns how full a disk is, in the words of `df`. */
export function diskUsage(cluster: Cluster, host: string, path: string): { percent: number; freeBytes: number } {
  const line = cluster.run(host, ["df", "--block-size=1", "--output=pcent,avail", path]).trim().split("\n")[1]!;
  const [percent, freeBytes] = line.trim().split(/%\s+/).map(Number);
  return { percent: percent!, freeBytes: freeBytes! };
}

export interface ImageRow {
  readonly id: string;
  readonly names: readonly string[];
  readonly node: string;
  readonly state: string;
  readonly services: readonly string[];
}

/** Runs a subcommand of `tsctl image`, and returns its rows. */
export function imageRows(cluster: Cluster, ...words: readonly string[]): readonly ImageRow[] {
  return JSON.parse(cluster.control(["image", ...words, "--format", "json"])) as ImageRow[];
}

/** Returns the tag of an image's first name. */
export function tagOf({ names: [name = ""] }: ImageRow): string {
  return name.split("@")[0]!.split(":").at(-1)!;
}
