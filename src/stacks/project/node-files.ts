/** Compares a checkout's files with those on the nodes, and replaces those that the user has named. */
import { posix } from "node:path";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { FILES_TIMEOUT_MS, filesRequest, replaceProjectFiles } from "../../operations/volumes/project-files.js";
import { withSubject } from "../../rollout/checks/refusal.js";
import { shortList } from "../compose/warnings.js";
import { type FilesComparison, type FileUpdate, nameIn } from "./conflicts.js";
import type { FollowedFiles } from "./plan.js";

/** A node that cannot be asked does not fail the deployment, since nothing on it is overwritten then. */
export async function compareWithNode(
  connection: Connection,
  stack: string,
  followed: FollowedFiles,
): Promise<FilesComparison> {
  const none = { followed, edited: [], conflicts: [], removed: [] };
  const request = filesRequest(stack, followed);
  try {
    const answer = followed.isInPlace
      ? await connection.call(VolumeAccessService.compareFiles, request, FILES_TIMEOUT_MS)
      : await connection.call(VolumeAccessService.checkFiles, request, FILES_TIMEOUT_MS);
    return { ...none, ...answer };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { ...none, problem: error.message };
  }
}

/** @param report is told where the replaced files are kept @throws ClientError */
export async function updateOnNode(
  connection: Connection,
  stack: string,
  { followed, replaced }: FileUpdate,
  report: (text: string) => void,
): Promise<void> {
  const { use, place, isInPlace, nodeName } = followed;
  if (replaced.length > 0) {
    const names = shortList(replaced.map((path) => nameIn(followed, path)));
    const files = followed.files.filter(({ path }) => replaced.includes(path));
    const copies = await withSubject(names, replaceProjectFiles(connection, stack, { ...followed, files }));
    const where = isInPlace ? posix.join(directoryOf(place.volume)!, copies) : `${copies} of volume ${place.volume}`;
    if (copies)
      report(`replaced ${names} on node ${nodeName}; a rollback does not undo this; the former content is in ${where}`);
  }
  if (!isInPlace) return;
  const request = filesRequest(stack, followed);
  await withSubject(use.name, connection.call(VolumeAccessService.recordFiles, request, FILES_TIMEOUT_MS));
}
