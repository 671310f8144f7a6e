/** Reads and describes the releases of a stack. */
import type { RollbackChoices } from "../../api/generated/tswarm/v1/history.js";
import {
  type ListReleasesResponse,
  type PlanRollbackResponse,
  type Release,
  ReleasesService,
  Release_State as State,
} from "../../api/generated/tswarm/v1/releases.js";
import { type Connection, hasStatus, RpcError } from "../connection.js";
import { Status } from "../rpc-status.js";

export const SHORT_COMMIT = 7;
export const NO_RELEASES =
  'the leader runs Docker, which does not record the deployments of stacks; run "tsctl migrate host" on all managers first';

/** @throws RpcError */
export function listReleases(connection: Connection, stack: string): Promise<ListReleasesResponse> {
  return connection.call(ReleasesService.list, { stack }).catch(explainNoReleases);
}

/** @param number 0 for the release before the present one @throws RpcError when the release cannot be restored */
export function planRollback(
  connection: Connection,
  stack: string,
  number: number,
  allowsEmptyVolumes?: boolean,
  choices?: RollbackChoices,
): Promise<PlanRollbackResponse> {
  return connection
    .call(ReleasesService.planRollback, { stack, number, allowsEmptyVolumes, choices })
    .catch(explainNoReleases);
}

/** Returns whether the leader is Docker's, or does not show releases to this certificate. */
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

function explainNoReleases(error: unknown): never {
  throw hasStatus(error, Status.UNIMPLEMENTED) ? new RpcError(NO_RELEASES, error.code) : error;
}
