/** Waits for the phases of a volume's restore. */
import {
  type GetRestoreResponse,
  VolumeRestore_Phase as Phase,
  RestoresService,
  type VolumeRestore,
} from "../../api/generated/tswarm/v1/restores.js";
import type { Connection } from "../connection.js";
import { ClientError } from "../failure.js";
import { type PollOptions, poll } from "../poll.js";

/** How long the nodes are given to rename an old copy or remove a partial one. A node that is down does so when it is back. */
const CLEAN_UP_MS = 15_000;

export function hasRestoreFailed({ phase }: VolumeRestore): boolean {
  return phase === Phase.FAILED || phase === Phase.ABANDONED;
}

/**
 * Waits until a restore has switched the pin or has failed.
 * @returns undefined when it took too long
 * @throws ClientError when the cluster does not answer; the signal's reason when it was aborted
 */
export function untilRestoreDecided(
  connection: Connection,
  id: string,
  options: PollOptions,
  onProgress: (restore: VolumeRestore, progress: GetRestoreResponse["progress"]) => void,
): Promise<VolumeRestore | undefined> {
  return poll(options, async () => {
    const { restore, progress } = await connection.call(RestoresService.getRestore, { id });
    if (restore!.phase >= Phase.SWITCHED) return restore;
    if (!options.signal.aborted) onProgress(restore!, progress);
    return undefined;
  });
}

/** Waits for a while until the nodes have cleaned up after a restore that is decided. @returns the restore as it is then */
export async function untilRestoreEnded(
  connection: Connection,
  decided: VolumeRestore,
  options: PollOptions,
): Promise<VolumeRestore> {
  const waitTimeoutMs = Math.min(options.waitTimeoutMs ?? CLEAN_UP_MS, CLEAN_UP_MS);
  const ended = await poll({ ...options, waitTimeoutMs }, async () => {
    const { restore } = await connection.call(RestoresService.getRestore, { id: decided.id });
    return restore!.phase === Phase.DONE || restore!.phase === Phase.ABANDONED ? restore : undefined;
  }).catch((error: unknown) => {
    // The outcome is known already, and matters more.
    if (!(error instanceof ClientError)) throw error;
    return undefined;
  });
  return ended ?? decided;
}
