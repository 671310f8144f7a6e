/** Follows a restore until the volume is in place, and tells the user. */
import type { ResticProgress } from "../../api/generated/tswarm/v1/restic.js";
import { VolumeRestore_Phase as Phase, type VolumeRestore } from "../../api/generated/tswarm/v1/restores.js";
import { timestampMs, utcText } from "../../api/time.js";
import { hasRestoreFailed, untilRestoreDecided, untilRestoreEnded } from "../../client/backups/restores.js";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { patientConnection } from "../../client/patient-connection.js";
import type { PollOptions } from "../../client/poll.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { Redraw } from "../render/redraw.js";
import { visible } from "../render/table.js";
import type { Terminal } from "../terminal.js";
import { formatRoughSize } from "../values/amount.js";

/** How often a file or a pipe gets a line while a phase goes on. */
const LOG_EVERY_MS = 10_000;

/** Writes a line of progress. @param isNeeded whether it is written in spite of --quiet */
export function tell({ terminal, flags }: Invocation, text: string, isNeeded = false): void {
  if (isNeeded || flags.quiet !== true) terminal.writeError(`${visible(text)}\n`);
}

/** Says which backup goes where. */
export function restoreText({ snapshot, volume, nodeName }: VolumeRestore): string {
  return `restoring backup ${snapshot?.id} of ${utcText(timestampMs(snapshot?.time))} to ${volume} on ${nodeName}`;
}

/** Says how a restore that goes on is watched and ended. */
export function restoreCommands({ volume }: VolumeRestore): string {
  return `see "tsctl events --since 1h", or cancel it with "tsctl volume restore ${volume} --cancel"`;
}

/** Says what has become of the previous data, and how it is removed or used again. */
export function oldCopyLines({ phase, volume, nodeId: holder, oldCopies, oldCopyName }: VolumeRestore): string[] {
  return oldCopies.flatMap(({ nodeId, nodeName, isRenamed }) => {
    const name = isRenamed ? oldCopyName : volume;
    const removal = `  to remove it: tsctl volume rm ${isRenamed ? "" : "--force "}--node ${nodeName} ${name}`;
    if (!isRenamed) {
      const back = `  to go back: tsctl volume pin ${name} --node ${nodeName}`;
      return [`the copy on ${nodeName} stays there, and no task uses it`, back, removal];
    }
    const keeps = phase === Phase.DONE || nodeId === holder ? "keeps" : "will keep";
    const back = `  to go back: mount it in the services in place of ${volume}`;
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
  const { terminal, settings, flags } = invocation;
  const { id, volume, nodeName } = started;
  const interrupt = new AbortController();
  const endListening = terminal.onInterrupt(() => interrupt.abort());
  const options: PollOptions = { now: terminal.now, signal: interrupt.signal, waitTimeoutMs: settings.waitTimeoutMs };
  const connection = patientConnection(manager, options);
  const show = flags.quiet === true ? () => {} : phaseLines(terminal);
  let outcome = `the restore of volume ${volume} continues; ${restoreCommands(started)}`;
  try {
    const restore = await untilRestoreDecided(connection, id, options, show);
    if (!restore) throw new ClientError(`not finished within ${settings.waitTimeoutMs! / 1000} s (--timeout)`);
    const hasFailed = hasRestoreFailed(restore);
    outcome = hasFailed
      ? `volume ${volume} was not restored: ${restore.error}`
      : `volume ${volume} is restored on node ${nodeName}`;
    const ended = await untilRestoreEnded(connection, restore, options);
    if (hasFailed) throw new CommandError(outcome);
    tell(invocation, outcome);
    return ended;
  } catch (error) {
    if (interrupt.signal.aborted) throw new CommandError(`stopped waiting: ${outcome}`, ExitCode.interrupted);

    if (error instanceof CommandError || !(error instanceof ClientError)) throw error;
    throw new CommandError(`${error.message}; ${outcome}`);
  } finally {
    endListening();
  }
}

/** Returns a function that gives each phase a line, which a screen redraws while the phase lasts. */
function phaseLines(terminal: Terminal): (restore: VolumeRestore, progress: ResticProgress | undefined) => void {
  let shown: Phase | undefined;
  let screen: Redraw | undefined;
  let loggedAtMs = 0;
  return ({ phase }, progress) => {
    const isNew = phase !== shown;
    shown = phase;
    if (isNew && terminal.isScreen) screen = new Redraw(terminal);
    const line = `  ${phaseText(phase, progress)}`;
    if (screen) screen.draw([line]);
    else if (isNew || terminal.now() - loggedAtMs >= LOG_EVERY_MS) {
      terminal.writeError(`${line}\n`);
      loggedAtMs = terminal.now();
    }
  };
}

function phaseText(phase: Phase, progress: ResticProgress | undefined): string {
  if (phase === Phase.STOPPING) return "stopping the tasks";
  if (phase === Phase.SWITCHING) return "switching to the restored data";
  const { bytes = 0, totalBytes = 0 } = progress ?? {};
  const total = totalBytes > 0 ? ` of ${formatRoughSize(totalBytes)}` : "";
  return `filling a new volume${bytes > 0 ? `: about ${formatRoughSize(bytes)}${total}` : ""}`;
}
