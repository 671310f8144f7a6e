/** Asks a node what a project's files would meet in one of its volumes or directories. */
import { type CheckFilesResponse, VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import type { ProjectPlace } from "../../model/stacks/project-files.js";
import { asTree, fileDigest, type ProjectFile } from "../../model/stacks/project-files-archive.js";
import type { Connection } from "../connection.js";

const TIMEOUT_MS = 30_000;

/** @param followed what the place is to follow; without it, the answer only says whether there is data */
export function checkProjectFiles(
  connection: Pick<Connection, "call">,
  nodeId: string,
  place: ProjectPlace,
  followed?: readonly ProjectFile[],
): Promise<CheckFilesResponse> {
  const files = (followed ? asTree(followed) : []).map((file) => ({ path: file.path, digest: fileDigest(file) }));
  return connection.call(VolumeAccessService.checkFiles, { nodeId, ...place, files }, TIMEOUT_MS);
}
