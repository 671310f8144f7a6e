/** Implements the calls of VolumeAccess by which `tsctl up` compares and replaces the files of a project. */
import { join } from "node:path";
import { type CheckFilesRequest, VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { isInnerPath } from "../../model/stacks/project-files.js";
import { MAX_PROJECT_BYTES, MAX_PROJECT_FILES } from "../../model/stacks/project-files-archive.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { invalidArgument, notFound } from "../../rpc/status-error.js";
import { type CallHandler, streamHandler, unaryHandler } from "../calls/call-handler.js";
import type { NodeVolumes } from "../volumes/node-volumes.js";
import { withStatusErrors } from "../volumes/volume-calls.js";
import { runJob } from "./files-thread.js";
import { volumeFolder } from "./volume-folder.js";

/** The headers of an archive need room too. */
const MAX_ARCHIVE_BYTES = 2 * MAX_PROJECT_BYTES;

export function fileCalls(volumes: NodeVolumes, stateDir: string): CallHandler[] {
  const records = join(stateDir, "project-files");
  type Request = Pick<CheckFilesRequest, "volume" | "subpath"> & Partial<Pick<CheckFilesRequest, "files">>;
  const findFolder = ({ volume, subpath, files = [] }: Request): Promise<string | undefined> => {
    const paths = [subpath, ...files.map(({ path }) => path)];
    if (!volume || files.length > MAX_PROJECT_FILES || !paths.every(isInnerPath)) {
      throw invalidArgument(
        `the node refused the request for the project's files; a request must name a volume, and at most ${MAX_PROJECT_FILES} relative paths inside that volume; if the client is tsctl, report this as a bug`,
      );
    }
    return withStatusErrors(volumeFolder(volumes, volume));
  };
  const folderOf = async (request: Request): Promise<string> => {
    const path = await findFolder(request);
    if (path === undefined) throw notFound(`this node has no ${directoryOf(request.volume) ?? request.volume}`);
    return path;
  };
  const replace = streamHandler(VolumeAccessService.replaceFiles, async ({ requests, send }) => {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for await (const request of requests) {
      const { part, isLast, ...place } = request;
      bytes += part.length;
      if (part.length === 0 || bytes > MAX_ARCHIVE_BYTES) throw invalidArgument("the archive is empty or too large");
      parts.push(new Uint8Array(part));
      if (!isLast) continue;
      return send({
        copies: await withStatusErrors(runJob("replace", await folderOf(request), records, place, parts)),
      });
    }
  });
  return [
    unaryHandler(VolumeAccessService.checkFiles, async (request) => {
      const path = await findFolder(request);
      return path === undefined ? { hasData: false, conflicts: [] } : withStatusErrors(runJob("check", path, request));
    }),
    unaryHandler(VolumeAccessService.compareFiles, async (request) =>
      withStatusErrors(runJob("compare", await folderOf(request), records, request)),
    ),
    unaryHandler(VolumeAccessService.recordFiles, async (request) => {
      await withStatusErrors(runJob("record", await folderOf(request), records, request));
      return {};
    }),
    { ...replace, isBulk: true },
  ];
}
