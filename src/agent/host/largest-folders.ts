/** Finds out what takes the space or the inodes of a file system. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { FolderUsage } from "../../api/generated/tswarm/v1/host_report.js";
import { isWithin } from "../../model/volumes/volume-directories.js";
import { runDu } from "../volumes/volume-usage.js";
import type { WatchedFolder } from "./watched-folders.js";

const TIMEOUT_MS = 30_000;
const MAX_MEASURED = 256;
const MAX_REPORTED = 3;
/** What the folders in an engine's data root hold. */
const ENGINE_FOLDERS = new Map([
  ["containers", "logs"],
  ["buildkit", "build-cache"],
  ...["overlay2", "fuse-overlayfs", "vfs", "containerd"].map((name) => [name, "images"] as const),
]);
/** The usual reasons for a full disk outside of the cluster's own folders. */
const HOST_FOLDERS = ["/var/log", "/var/cache"];

type Candidate = Omit<FolderUsage, "amount">;

/** @param isOnDisk whether a path is on the file system @returns the largest of the folders that were measured in time */
export async function largestFolders(
  folders: readonly WatchedFolder[],
  isOnDisk: (path: string) => boolean,
  countsInodes: boolean,
): Promise<FolderUsage[]> {
  const found: Candidate[] = HOST_FOLDERS.map((path) => ({ path, holds: "", volume: "" }));
  const roots = folders.filter(({ holds }) => holds === "state" || holds === "engine");
  // The volumes of tasks come first, since a store may have more than are measured.
  for (const { path, holds, volume = "" } of folders) {
    const isImageStore = holds === "images" && !roots.some((root) => isWithin(path, root.path));
    if (holds === "volume" || holds === "cluster-images" || isImageStore) found.push({ path, holds, volume });
  }
  for (const { path, holds } of [...roots, ...folders.filter((one) => one.holds === "volumes")]) {
    for (const name of (await readdir(path)).slice(0, MAX_MEASURED)) {
      if (holds === "volumes") found.push({ path: join(path, name, "_data"), holds: "volume", volume: name });
      else if (name !== "volumes")
        found.push({
          path: join(path, name),
          holds: (holds === "engine" && ENGINE_FOLDERS.get(name)) || "",
          volume: "",
        });
    }
  }
  const paths = [...new Set(found.map(({ path }) => path))].filter(isOnDisk).slice(0, MAX_MEASURED);
  if (paths.length === 0) return [];
  const output = await runDu(paths, TIMEOUT_MS, [countsInodes ? "--inodes" : "-B1"]);
  return [...output.matchAll(/(\d+)\t([^\0]*)\0/g)]
    .map(([, amount, path]) => ({ ...found.find((one) => one.path === path)!, amount: Number(amount) }))
    .sort((a, b) => b.amount - a.amount)
    .slice(0, MAX_REPORTED);
}
