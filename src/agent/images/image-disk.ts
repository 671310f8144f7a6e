/** Finds the file system on which an engine keeps its images, and measures how full it is. */
import { existsSync, readFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { EngineInfo } from "../engine/engine-types.js";

/** The configuration and the default folder of a containerd that runs as a service of its own. */
const SYSTEM_CONFIG = "/etc/containerd/config.toml";
const SYSTEM_ROOT = "/var/lib/containerd";

/**
 * Returns a folder on the file system that holds the images. The containerd image store keeps them in containerd's folder, which is inside the engine's
 * only when the engine has started containerd itself or has it embedded. If containerd's folder is not found, the engine's stands for it.
 */
export function imageFolder(
  info: EngineInfo,
  systemConfig: string = SYSTEM_CONFIG,
  systemRoot: string = SYSTEM_ROOT,
): string {
  const { DockerRootDir: root = "/var/lib/docker", DriverStatus: status, Containerd: containerd } = info;
  if (!status?.some(([key, value]) => key === "driver-type" && value?.startsWith("io.containerd."))) return root;
  const own = join(root, "containerd", "daemon");
  // An engine's own containerd has its state in this folder beside the socket. Before Docker 27 the engine does not tell where that is.
  const isOwn = !containerd?.Address || existsSync(join(dirname(containerd.Address), "daemon"));
  return [...(isOwn ? [own] : []), configuredRoot(systemConfig) ?? systemRoot].find(existsSync) ?? root;
}

/** Reads the key `root` of containerd's configuration, which comes before the first table. */
function configuredRoot(file: string): string | undefined {
  const [topLevel = ""] = (existsSync(file) ? readFileSync(file, "utf8") : "").split(/^\s*\[/m, 1);
  return /^\s*root\s*=\s*(["'])(.+?)\1/m.exec(topLevel)?.[2];
}

/** Returns the used share of a file system's space or of its inodes, whichever is higher, as `df` counts it. */
export async function usedPercent(folder: string): Promise<number> {
  const { blocks, bfree, bavail, files, ffree } = await statfs(folder);
  const share = (used: number, free: number) => (used + free > 0 ? (100 * used) / (used + free) : 0);
  return Math.max(share(blocks - bfree, bavail), files > 0 ? share(files - ffree, ffree) : 0);
}
