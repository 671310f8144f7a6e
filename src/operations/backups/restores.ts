/** Lists the volumes that can be restored, and waits for the phases of a restore. */
import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import {
  VolumeRestore_Phase as Phase,
  type RestorableVolume,
  RestoresService,
  type TargetVolumes,
  type VolumeRestore,
} from "../../api/generated/tswarm/v1/restores.js";
import type { Connection } from "../connection.js";
import type { PollOptions } from "../poll.js";
import { pollCleanUp } from "../volumes/operation-polls.js";

/** Reads from a target which volumes have backups there. @param target empty for the only one @throws ClientError */
export function listTargetVolumes(connection: Connection, target: string, timeoutMs: number): Promise<TargetVolumes> {
  return connection.call(RestoresService.listVolumes, { target }, timeoutMs);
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

/** Waits for a while until the nodes have cleaned up after a restore that is decided. @returns the restore as it is then */
export function untilRestoreEnded(
  connection: Connection,
  decided: VolumeRestore,
  options: PollOptions,
): Promise<VolumeRestore> {
  const read = async () => (await connection.call(RestoresService.getRestore, { id: decided.id })).restore!;
  return pollCleanUp(options, decided, read, ({ phase }) => phase === Phase.DONE || phase === Phase.ABANDONED);
}
