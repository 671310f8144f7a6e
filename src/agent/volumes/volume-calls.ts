/** Serves the calls that create, list and remove the volumes of this node. */

import { status } from "@grpc/grpc-js";
import { type FindUsersResponse, type NodeVolume, VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { timestampOf } from "../../api/time.js";
import { volumeLabelRefusal } from "../../model/labels/label-faults.js";
import { hostAccessRefusal, volumeHostAccess } from "../../model/privileges/host-access.js";
import { failedPrecondition, invalidArgument, StatusError } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { type Volume, VolumeError, type VolumeProblem } from "./contract.js";
import { copyIds } from "./copy-ids.js";
import { lookForFiles } from "./has-files.js";
import { findDirectories, localFiles } from "./local-directories.js";
import type { NodeVolumes } from "./node-volumes.js";
import { measureVolumes, type VolumeUsage } from "./volume-usage.js";
import { findFiles } from "./written-directories.js";

/** How long a list may wait for the sizes of its volumes. */
const USAGE_LIMIT_MS = 5000;
const FILES_LIMIT_MS = 1000;

const CODES: Readonly<Record<VolumeProblem, status>> = {
  missing: status.NOT_FOUND,
  used: status.FAILED_PRECONDITION,
  refused: status.INVALID_ARGUMENT,
  away: status.UNAVAILABLE,
};

/**
 * @param noHostAccess whether only plain volumes may be created
 * @param listenersAt says where the host's own programs listen
 */
export function volumeAccess(
  volumes: NodeVolumes,
  noHostAccess = false,
  listenersAt?: (ports: readonly string[]) => Promise<Omit<FindUsersResponse, "containers">>,
): readonly CallHandler[] {
  const { create, list, remove } = VolumeAccessService;
  return [
    unaryHandler(create, async ({ name, driver, options, labels }) => {
      const refusal = volumeLabelRefusal(labels);
      if (refusal !== undefined) throw invalidArgument(refusal);
      const access = noHostAccess ? volumeHostAccess(driver, options) : undefined;
      if (access !== undefined) throw failedPrecondition(hostAccessRefusal(access));
      return { volume: toNodeVolume(await withStatusErrors(volumes.create({ name, driver, options, labels }))) };
    }),
    unaryHandler(list, async ({ name, withUsage, withCopyIds, withFiles, directories: question }) => {
      const { names = [], keeps, takesFiles } = question ?? {};
      const [listed, searched] = await Promise.all([
        withStatusErrors(volumes.list(name || undefined)),
        volumes.findDirectories(names, keeps),
      ]);
      const { vacant, problem = listed.problem ?? "" } = searched;
      const files = searched.volumes.filter(({ isFile }) => isFile);
      const refused = takesFiles ? [] : files;
      const refusals = { ...searched.refusals };
      for (const { name, mountpoint } of refused) refusals[name] = `${mountpoint} is not a directory`;
      const found = [
        ...listed.volumes.filter((one) => !names.includes(one.name)),
        ...searched.volumes.filter((one) => !refused.includes(one)),
      ];
      const usage = withUsage ? await measureVolumes(found, USAGE_LIMIT_MS) : undefined;
      const ids = withCopyIds ? await copyIds(found) : undefined;
      const [filled, kept] = withFiles
        ? await Promise.all([lookForFiles(found, FILES_LIMIT_MS), volumes.kept?.among(found, FILES_LIMIT_MS)])
        : [];
      const answer = found.map((one) => ({
        ...toNodeVolume(one, usage?.get(one.name)),
        copyId: ids?.get(one.name),
        hasFiles: filled?.get(one.name),
        kept: kept?.get(one.name),
      }));
      return {
        volumes: answer,
        problem,
        ...(question && { directories: { vacant, refusals, files: localFiles(files) } }),
      };
    }),
    unaryHandler(remove, async ({ name }) => {
      await withStatusErrors(volumes.removeWithEndedUsers(name));
      return {};
    }),
    unaryHandler(VolumeAccessService.findDirectories, async ({ paths, takesFiles, writtenWithinMs }) => {
      const allowed = noHostAccess ? [] : paths;
      if (writtenWithinMs === undefined) return findDirectories(allowed, takesFiles);
      return { local: [], missing: [], files: await findFiles(allowed, writtenWithinMs) };
    }),
    unaryHandler(VolumeAccessService.findUsers, async (question) => ({
      containers: await withStatusErrors(volumes.standaloneUsers(question)),
      listeners: "",
      ...(await listenersAt?.(question.ports)),
    })),
  ];
}

function toNodeVolume({ createdMs, ...volume }: Volume, usage?: VolumeUsage): NodeVolume {
  return {
    ...volume,
    createdAt: timestampOf(createdMs),
    ...(usage && { usage: { sizeBytes: usage.sizeBytes, changedAt: timestampOf(usage.changedMs) } }),
  };
}

export async function withStatusErrors<Result>(work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof VolumeError)) throw error;
    throw new StatusError(CODES[error.problem], error.message);
  }
}

/** Returns the error of a step of a move, a backup or a restore as the leader gets it: in one line, with its refusal. */
export function stepFailure(error: unknown, code = status.FAILED_PRECONDITION): StatusError {
  const { message, refusal } = error as StatusError;
  return new StatusError(code, message.replace(/\s*\n\s*/g, " ").trim(), refusal);
}
