/** Lists the volumes that can be restored, and waits for the phases of a restore. */
import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import {
  type GetRestoreResponse,
  VolumeRestore_Phase as Phase,
  type RestorableVolume,
  RestoresService,
  type TargetVolumes,
  type VolumeRestore,
} from "../../api/generated/tswarm/v1/restores.js";
import type { Connection } from "../connection.js";
import type { PollOptions } from "../poll.js";
import { pollCleanUp, pollOperation } from "../volumes/operation-polls.js";
import { requireSupport } from "../volumes/pins.js";

/** Reads from a target which volumes have backups there. @param target empty for the only one @throws as {@link requireSupport} */
export function listTargetVolumes(connection: Connection, target: string, timeoutMs: number): Promise<TargetVolumes> {
  const call = connection.call(RestoresService.listVolumes, { target }, timeoutMs);
  return requireSupport("listing a target's volumes", call);
}

/** Says how a volume with a pin is restored, also if only a target knows of its backups; undefined without any. */
export function restorableVolume(
  overview: BackupOverview | undefined,
  name: string | undefined,
): RestorableVolume | undefined {
  return overview?.restorable?.volumes.find(({ volume }) => volume === name);
}

export function hasRestoreFailed({ phase }: VolumeRestore): boolean {
  return phase === Phase.FAILED || phase === Phase.ABANDONED;
}

/** Waits until a restore has switched the pin or has failed. @throws as {@link pollOperation} */
export async function untilRestoreDecided(
  connection: Connection,
  id: string,
  options: PollOptions,
  onProgress: (
    restore: VolumeRestore,
    progress: GetRestoreResponse["progress"],
    activity?: string,
    migration?: string,
  ) => void,
): Promise<VolumeRestore> {
  const decided = await pollOperation(
    options,
    () => connection.call(RestoresService.getRestore, { id }),
    ({ restore }) => restore!.phase >= Phase.SWITCHED,
    ({ restore, progress, activity, awaitedMigration }) => onProgress(restore!, progress, activity, awaitedMigration),
  );
  return decided.restore!;
}

/** Waits for a while until the nodes have cleaned up after a restore that is decided. @returns the restore as it is then */
export function untilRestoreEnded(
  connection: Connection,
  decided: VolumeRestore,
  options: PollOptions,
): Promise<VolumeRestore> {
  const read = async () => (await connection.call(RestoresService.getRestore, { id: decided.id })).restore!;
  return pollCleanUp(options, decided, read, ({ phase }) => phase === Phase.DONE || phase === Phase.ABANDONED);
}
