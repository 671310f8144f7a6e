/** Follows a restore until the volume is in place, and tells the user. */
import type { ResticProgress } from "../../api/generated/tswarm/v1/restic.js";
import {
  type GetRestoreResponse,
  VolumeRestore_Phase as Phase,
  RestoresService,
  type VolumeRestore,
} from "../../api/generated/tswarm/v1/restores.js";
import { timestampMs, utcText } from "../../api/time.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { hasRestoreFailed, untilRestoreEnded } from "../../operations/backups/restores.js";
import type { Connection } from "../../operations/connection.js";
import type { PollOptions } from "../../operations/poll.js";
import { pollOperation } from "../../operations/volumes/operation-polls.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { formatRoughSize } from "../values/amount.js";
import { followOperation, StepLines, tell } from "./follow-operation.js";

/** Says which backup goes where. */
export function restoreText({ snapshot, volume, nodeName }: VolumeRestore): string {
  return `restoring backup ${snapshot?.id} of ${utcText(timestampMs(snapshot?.time))} to ${volume} on ${nodeName}`;
}

/** Says how a restore that goes on is watched and ended. */
export function restoreCommands({ volume }: VolumeRestore): string {
  return `to see its state, run "tsctl volume ls"; to cancel it, run "tsctl backup restore ${volume} --cancel"`;
}

/** Says what has become of the previous data, and how it is removed or used again. */
export function oldCopyLines({ phase, volume, nodeId: holder, oldCopies, oldCopyName }: VolumeRestore): string[] {
  return oldCopies.flatMap(({ nodeId, nodeName, isRenamed }) => {
    const name = isRenamed ? oldCopyName : volume;
    const path = directoryOf(name);
    const removal = `  to remove it: ${path ? `delete ${path} on ${nodeName}` : `tsctl volume rm --force --node ${nodeName} ${name}`}`;
    if (!isRenamed) {
      const back = `  to go back: tsctl volume pin ${name} --node ${nodeName}`;
      // On storage that the nodes share, that directory is the restored one.
      if (path) return [`${path} on ${nodeName} was left as it is, and no task uses it there`, back];
      return [`the copy on ${nodeName} stays there, and no task uses it`, back, removal];
    }
    const keeps = phase === Phase.DONE || nodeId === holder ? "keeps" : "will keep";
    const back = `  to go back: mount ${path ?? "it"} in the services in place of ${directoryOf(volume) ?? volume}`;
    return [`${nodeName} ${keeps} the previous data as ${name}`, back, removal];
  });
}

/**
 * Waits until a restore has switched the pin. Ctrl-C ends the waiting, not the restore.
 * @returns the restore at its end
 * @throws CommandError when it failed, or the waiting ended before that was known
 */
export async function waitForRestore(
  invocation: Invocation,
  manager: Connection,
  started: VolumeRestore,
): Promise<VolumeRestore> {
  const { id, volume, nodeName } = started;
  const lines = invocation.flags.quiet === true ? undefined : new StepLines(invocation.terminal);
  let outcome = `the restore of volume ${volume} continues; ${restoreCommands(started)}`;
  const show = ({ restore, progress, activity, awaitedMigration: migration }: GetRestoreResponse) => {
    const { phase, loader } = restore!;
    if (migration) lines?.show(`migration ${migration}`, `waiting for the migration of service ${migration}`);
    else if (phase !== Phase.FILLING || !loader) lines?.show(phase, phaseText(phase, progress));
    else if (activity) lines?.show(activity, loadText(activity, progress));
  };
  const wait = async (connection: Connection, options: PollOptions) => {
    const read = () => connection.call(RestoresService.getRestore, { id });
    const decided = (await pollOperation(options, read, ({ restore }) => restore!.phase >= Phase.SWITCHED, show))
      .restore!;
    outcome = hasRestoreFailed(decided)
      ? `volume ${volume} was not restored: ${decided.error}`
      : `volume ${volume} is restored on node ${nodeName}`;
    return untilRestoreEnded(connection, decided, options);
  };
  const ended = await followOperation(invocation, manager, () => outcome, wait);
  if (hasRestoreFailed(ended)) throw new CommandError(outcome);
  tell(invocation, outcome);
  return ended;
}

function loadText(activity: string, progress: ResticProgress | undefined): string {
  if (!progress?.bytes) return activity;
  return `${activity}: ${formatRoughSize(progress.bytes)} of ${formatRoughSize(progress.totalBytes)}`;
}

function phaseText(phase: Phase, progress: ResticProgress | undefined): string {
  if (phase === Phase.STOPPING) return "stopping the tasks";
  if (phase === Phase.SWITCHING) return "switching to the restored data";
  const { bytes = 0, totalBytes = 0 } = progress ?? {};
  const total = totalBytes > 0 ? ` of ${formatRoughSize(totalBytes)}` : "";
  return `filling a new volume${bytes > 0 ? `: about ${formatRoughSize(bytes)}${total}` : ""}`;
}
