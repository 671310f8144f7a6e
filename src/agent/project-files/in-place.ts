/**
 * Compares a checkout with a path that is used in place. The path belongs to its users, so what was last deployed is
 * recorded among the node's own state.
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

/** @param records the folder of the node's records */
export function compareFiles(folder: SafeFolder, records: string, request: InPlaceRequest): CompareFilesResponse {
  const { subpath, files } = request;
  const deployed = lastDeployed(folder, records, request);
  const wanted = digestsOf(files);
  const live = (path: string): string | undefined => folder.digest(pathInVolume(subpath, path));
  const result: Record<keyof CompareFilesResponse, string[]> = { edited: [], conflicts: [], removed: [] };
  for (const path of new Set([...wanted.keys(), ...(deployed?.keys() ?? [])])) {
    const next = wanted.get(path);
    if (next === deployed?.get(path)) continue;
    if (live(path) !== next) result[next === undefined ? "removed" : "conflicts"].push(path);
    else if (deployed) result.edited.push(path);
  }
  return result;
}

export function recordFiles(records: string, request: InPlaceRequest): void {
  const text = JSON.stringify([...digestsOf(request.files)]);
  if (text === readIfExists(recordPath(records, request))) return;
  mkdirSync(records, { recursive: true, mode: 0o700 });
  replaceFileSync(recordPath(records, request), text);
}

function lastDeployed(folder: SafeFolder, records: string, request: InPlaceRequest): Map<string, string> | undefined {
  const own = jsonOf(readIfExists(recordPath(records, request)) ?? "");
  if (Array.isArray(own)) return new Map(own);
  // COMPAT(0.5.0): it recorded the files in the directory itself.
  const earlier = [...readRecord(folder).files].flatMap(([path, { digest }]) =>
    isBelow(path, request.subpath) ? { path: relativeTo(request.subpath, path), digest } : [],
  );
  return earlier.length > 0 ? digestsOf(earlier) : undefined;
}

function digestsOf(files: InPlaceRequest["files"]): Map<string, string> {
  return new Map(files.flatMap(({ path, digest }) => (digest === "folder" ? [] : [[path, digest]])));
}

function recordPath(records: string, { stack, volume, subpath }: InPlaceRequest): string {
  return join(records, createHash("sha256").update(`${stack} ${volume} ${subpath}`).digest("hex"));
}
