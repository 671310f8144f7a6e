/** Lists the folders whose file systems a node watches. This module is pure. */
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { boundDevice, directoryOf } from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { IMAGE_BLOBS } from "../images/cluster-images.js";

export interface WatchedFolder {
  readonly path: string;
  /** "volumes" is a folder in which volumes are created. */
  readonly holds: "state" | "engine" | "images" | "cluster-images" | "volumes" | "volume";
  /** The name of the one volume that it holds. */
  readonly volume?: string;
}

export interface EngineFolders {
  readonly root: string;
  readonly images: string;
}

/** The limit on the folders that are looked at each time. */
const MAX_FOLDERS = 256;

/**
 * Some of the folders do not exist: a volume is either the engine's or the node's own.
 * @param directories the volume names of the node's pinned directories; undefined on a node without host access
 */
export function watchedFolders(
  stateDir: string,
  engine: EngineFolders | undefined,
  tasks: readonly Task[],
  directories: readonly string[] | undefined,
): readonly WatchedFolder[] {
  const stores = [stateDir, ...(engine ? [engine.root] : [])].map((folder) => join(folder, "volumes"));
  const folders: WatchedFolder[] = [{ path: stateDir, holds: "state" }];
  if (engine) folders.push({ path: engine.root, holds: "engine" }, { path: engine.images, holds: "images" });
  folders.push({ path: join(stateDir, IMAGE_BLOBS), holds: "cluster-images" });
  for (const path of stores) folders.push({ path, holds: "volumes" });
  const volumes = new Map(directories?.map((name) => [directoryOf(name)!, name]));
  for (const { name, kind, isWritable, driver, options } of tasks.flatMap(volumeUses)) {
    if (kind !== "local" || !isWritable || name.includes("/") || directoryOf(name) !== undefined) continue;
    const bound = directories && boundDevice(driver, options);
    for (const path of bound ? [bound] : stores.map((store) => join(store, name, "_data"))) volumes.set(path, name);
  }
  for (const [path, volume] of volumes) folders.push({ path, holds: "volume", volume });
  return folders.slice(0, MAX_FOLDERS);
}
