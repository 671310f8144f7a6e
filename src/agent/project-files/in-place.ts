/**
 * Compares a checkout with a path that tasks use in place on this node. The digests of the last deployment are kept in
 * the node's state folder, so that nothing is added to the user's directory.
 */
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { CheckFilesRequest, CompareFilesResponse } from "../../api/generated/tswarm/v1/volumes.js";
import { readIfExists } from "../../host/missing-file.js";
import { jsonOf } from "../../model/text/decode.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { readRecord } from "./record.js";
import type { SafeFolder } from "./safe-folder.js";
import { isBelow, pathInVolume, relativeTo } from "./subpath.js";

export type InPlaceRequest = Omit<CheckFilesRequest, "nodeId">;

interface Deployed {
  readonly files: readonly (readonly [path: string, digest: string])[];
  /** Of a file with a mount of its own. A container keeps the one that it has started with. */
  readonly inode?: number | undefined;
}

export type InPlacePath = Omit<InPlaceRequest, "files">;

/** @param records the folder of the node's records */
export function compareFiles(folder: SafeFolder, records: string, request: InPlaceRequest): CompareFilesResponse {
  const { subpath, files } = request;
  const last = lastDeployed(folder, records, request);
  const [wanted, deployed] = [digestsOf(files), new Map(last?.files)];
  const live = (path: string): string | undefined => folder.digest(pathInVolume(subpath, path));
  const result: Record<keyof CompareFilesResponse, string[]> = { edited: [], conflicts: [], removed: [] };
  for (const path of new Set([...wanted.keys(), ...deployed.keys()])) {
    const next = wanted.get(path);
    if (next === deployed.get(path)) {
      if (path === "" && last?.inode !== undefined && last.inode !== (inodeOf(folder, subpath) ?? last.inode))
        result.edited.push(path);
    } else if (live(path) !== next) result[next === undefined ? "removed" : "conflicts"].push(path);
    else if (last) result.edited.push(path);
  }
  return result;
}

export function recordFiles(folder: SafeFolder, records: string, request: InPlaceRequest): void {
  const deployed: Deployed = { files: [...digestsOf(request.files)], inode: inodeOf(folder, request.subpath) };
  const text = JSON.stringify(deployed);
  if (text === readIfExists(recordPath(records, request))) return;
  mkdirSync(records, { recursive: true, mode: 0o700 });
  replaceFileSync(recordPath(records, request), text);
}

/** Records some files at once, because the command that has replaced them may not get any further. */
export function recordReplaced(folder: SafeFolder, records: string, request: InPlaceRequest): void {
  const earlier = lastDeployed(folder, records, request)?.files.map(([path, digest]) => ({ path, digest })) ?? [];
  recordFiles(folder, records, { ...request, files: [...earlier, ...request.files] });
}

function lastDeployed(folder: SafeFolder, records: string, place: InPlacePath): Deployed | undefined {
  const own = jsonOf(readIfExists(recordPath(records, place)) ?? "") as Deployed | undefined;
  if (Array.isArray(own?.files)) return own;
  // A record of 0.5.0 is in the directory itself.
  const earlier = [...readRecord(folder).files].flatMap(([path, { digest }]) =>
    isBelow(path, place.subpath) ? { path: relativeTo(place.subpath, path), digest } : [],
  );
  return earlier.length > 0 ? { files: [...digestsOf(earlier)] } : undefined;
}

function inodeOf(folder: SafeFolder, subpath: string): number | undefined {
  const stats = folder.stats(subpath);
  return stats?.isFile() ? stats.ino : undefined;
}

function digestsOf(files: InPlaceRequest["files"]): Map<string, string> {
  return new Map(files.flatMap(({ path, digest }) => (digest === "folder" ? [] : [[path, digest]])));
}

function recordPath(records: string, { stack, volume, subpath }: InPlacePath): string {
  return join(records, createHash("sha256").update(`${stack} ${volume} ${subpath}`).digest("hex"));
}
