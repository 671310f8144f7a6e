/** Reads and describes the releases of a stack. */
import {
  type ListReleasesResponse,
  type PlanRollbackResponse,
  type Release,
  ReleasesService,
  Release_State as State,
} from "../../api/generated/tswarm/v1/releases.js";
import { type Connection, hasStatus } from "../connection.js";
import { Status } from "../rpc-status.js";
import { explainOutdated } from "./support.js";

export const SHORT_COMMIT = 7;
export const NO_RELEASES =
  "a manager runs Docker or an older tswarm, which does not record the deployments of stacks; upgrade all managers first";

/** @throws NoHistoryError, RpcError */
export function listReleases(connection: Connection, stack: string): Promise<ListReleasesResponse> {
  return connection.call(ReleasesService.list, { stack }).catch(explainNoReleases);
}

/** @param number 0 for the release before the present one @throws NoHistoryError; RpcError when the release cannot be restored */
export function planRollback(
  connection: Connection,
  stack: string,
  number: number,
  allowsEmptyVolumes?: boolean,
): Promise<PlanRollbackResponse> {
  return connection.call(ReleasesService.planRollback, { stack, number, allowsEmptyVolumes }).catch(explainNoReleases);
}

/** Returns whether the managers know no releases, or do not show them to this certificate. */
export function lacksReleases(error: unknown): boolean {
  return hasStatus(error, Status.UNIMPLEMENTED) || hasStatus(error, Status.PERMISSION_DENIED);
}

/** As {@link listReleases}, for commands that work without releases too. */
export function releasesIfAny(connection: Connection, stack: string): Promise<ListReleasesResponse> {
  return listReleases(connection, stack).catch((error: unknown) => {
    if (!lacksReleases(error)) throw error;
    return { releases: [], obstacles: {}, payloadIds: [] };
  });
}

export function commitText({ origin }: Release): string {
  return origin ? origin.commit.slice(0, SHORT_COMMIT) + (origin.isModified ? "+" : "") : "";
}

export function messageText({ origin, state }: Release): string {
  if (state === State.FOUND) return "recorded from the running services";
  return [origin?.restores && `rollback to ${origin.restores}`, origin?.message].filter(Boolean).join(": ");
}

const explainNoReleases = (error: unknown): never => explainOutdated(error, NO_RELEASES);
