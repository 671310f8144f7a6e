/** Implements VolumeAccess.CheckFiles. */
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { isInnerPath } from "../../model/stacks/project-files.js";
import { MAX_PROJECT_FILES } from "../../model/stacks/project-files-archive.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import type { NodeVolumes } from "../volumes/node-volumes.js";
import { withStatusErrors } from "../volumes/volume-calls.js";
import { runJob } from "./files-thread.js";
import { volumeFolder } from "./volume-folder.js";

export function filesCheck(volumes: NodeVolumes): CallHandler {
  return unaryHandler(VolumeAccessService.checkFiles, async (request) => {
    const { volume, subpath, files } = request;
    if (
      !volume ||
      files.length > MAX_PROJECT_FILES ||
      ![subpath, ...files.map(({ path }) => path)].every(isInnerPath)
    ) {
      throw invalidArgument(`name a volume, and at most ${MAX_PROJECT_FILES} relative paths within it`);
    }
    const path = await withStatusErrors(volumeFolder(volumes, volume));
    return path === undefined ? { hasData: false, conflicts: [] } : withStatusErrors(runJob("check", path, request));
  });
}
