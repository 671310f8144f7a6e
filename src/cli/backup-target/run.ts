/** Starts, follows and cancels a backup, for `tsctl backup create` and `tsctl backup --target`. */
import type { Command } from "commander";
import { type BackupRun, BackupsService, BackupRun_Phase as Phase } from "../../api/generated/tswarm/v1/backups.js";
import { Consistency, type Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import {
  type BackupSubject,
  hasRunEnded,
  isFinalPass,
  missesNewWrites,
  subjectText,
} from "../../model/backups/health.js";
import { isJob } from "../../model/service-spec.js";
import { getBackups } from "../../operations/backups/calls.js";
import { followRun, untilRunning } from "../../operations/backups/follow-run.js";
import { backupCommand, shortSnapshotId } from "../../operations/backups/wording.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { listServices, serviceName } from "../../operations/objects.js";
import type { PollOptions } from "../../operations/poll.js";
import { applyBudgetFlag } from "../budget-flag.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { warnOfVolumeStop } from "../member-warnings.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { formatRoughSize } from "../values/amount.js";
import { followOperation, tell } from "../volume/follow-operation.js";
import { RunDisplay } from "./run-display.js";
import { snapshotJson } from "./snapshots.js";

/** Adds the flags that {@link runBackup} reads. */
export function addRunFlags(command: Command): Command {
  return command
    .option("--cancel", "Cancel the backup in progress")
    .option("-d, --detach", "Exit immediately instead of waiting for the backup to finish")
    .option("-q, --quiet", "Suppress progress output");
}

/** Makes a backup of all that was written before, or joins one that will have it. Without --detach it returns only when the backup exists. */
export async function runBackup(invocation: Invocation, subject: BackupSubject): Promise<undefined> {
  const { flags, settings, terminal } = invocation;
  const connection = await invocation.connect();
  if (flags.cancel === true) return cancelBackup(invocation, connection, subject);
  const request = {
    ...subject,
    acceptsSize: flags.acceptSize === true || undefined,
    createsRepository: flags.newRepository === true || undefined,
  };
  const start = () => connection.call(BackupsService.startBackup, request, settings.longTimeoutMs);
  let started = await start();
  if (missesNewWrites(started)) {
    await waitForEarlier(invocation, connection, started);
    started = await start();
  }
  await applyBudgetFlag(invocation, connection, { $case: "volume", value: subject.volume });
  // The leader says whether the tasks will stop, which they do only after the first pass.
  if (started.consistency === Consistency.CONSISTENCY_STOPPED && !started.freezes)
    await warnOfVolumeStop(invocation, connection, subject.volume);
  const what = `backing up ${subjectText(started)}${started.nodeName && ` on ${started.nodeName}`} to ${started.target}`;
  if (flags.detach === true) {
    tell(invocation, `${what}; ${runCommands(started)}`);
    if (settings.format === "json") printJson(invocation, []);
    return undefined;
  }
  tell(invocation, what);
  const snapshot = await waitForBackup(invocation, connection, started);
  const size = snapshot.bytes > 0 ? ` (${formatRoughSize(snapshot.bytes)})` : "";
  tell(invocation, `${subjectText(started)} is backed up to ${started.target}${size}`);
  if (settings.format === "json") printJson(invocation, [snapshotJson(started, snapshot)]);
  else terminal.write(`${visible(shortSnapshotId(snapshot))}\n`);
  return undefined;
}

/** @throws CommandError with --detach, and when the waiting ends first */
async function waitForEarlier(invocation: Invocation, manager: Connection, earlier: BackupRun): Promise<void> {
  const { terminal, flags } = invocation;
  const what = `an earlier backup of ${subjectText(earlier)}`;
  if (flags.detach === true) {
    throw new CommandError(
      `${what} is already in progress, so no new backup was started; the earlier backup may not have the latest changes; to wait for the earlier backup and then start a new one, leave out --detach`,
    );
  }
  tell(invocation, `waiting for ${what}`);
  const display = flags.quiet === true ? undefined : new RunDisplay(terminal);
  await followOperation(
    invocation,
    manager,
    () => `no new backup was started; ${what} continues`,
    (connection, options) =>
      followRun(connection, earlier, options, hasRunEnded, (now, progress) => display?.show(now, progress, "")),
  );
}

/** Ctrl-C ends the waiting, not the backup. @throws CommandError unless the backup is known to exist */
async function waitForBackup(invocation: Invocation, manager: Connection, started: BackupRun): Promise<Snapshot> {
  const { terminal, flags } = invocation;
  const display = flags.quiet === true ? undefined : new RunDisplay(terminal);
  const what = `the backup of ${subjectText(started)}`;
  let run = started;
  const outcome = () => (isComplete(run) ? `${what} is complete` : `${what} continues; ${runCommands(started)}`);
  await followOperation(invocation, manager, outcome, async (connection, options) => {
    let stop: Outage | undefined;
    run = await followRun(connection, run, options, isDecided, async (now, progress) => {
      if (isFinalPass(now) && !now.freezes)
        stop ??= await stopOf(connection, now, isFinalPass(started) ? undefined : terminal.now());
      display?.show(now, progress, stop?.names ?? "");
    });
    if (run.phase === Phase.FAILED) return;
    try {
      if (run.hasStoppedTasks) stop ??= await stopOf(connection, run, undefined);
      if (stop) await waitForServices(invocation, connection, stop, isComplete(run), options);
      run = await followRun(connection, run, options, hasRunEnded, (now, progress) => {
        run = now;
        display?.show(now, progress, "");
      });
      if (run.phase === Phase.FAILED) return;
      const unpruned =
        run.error === ""
          ? []
          : [
              `the new backup is complete, but old backups were not removed: ${run.error}; the next backup tries to remove them again`,
            ];
      printWarnings(terminal, [...run.warnings, ...unpruned]);
    } catch (error) {
      if (options.signal.aborted || !isComplete(run) || !(error instanceof ClientError)) throw error;
      printWarnings(terminal, [`${error.message}; ${outcome()}`]);
    }
  });
  if (run.phase === Phase.FAILED && run.isCanceled) throw new CommandError(`${what} was cancelled`);
  if (run.phase === Phase.FAILED || !run.snapshot) throw new CommandError(`${what} failed: ${run.error}`);
  return run.snapshot;
}

function isComplete({ snapshot, isUnchecked }: BackupRun): boolean {
  return snapshot !== undefined && !isUnchecked;
}

function isDecided(run: BackupRun): boolean {
  return run.phase === Phase.PRUNING || hasRunEnded(run);
}

/** The services that are stopped for the final pass. Jobs are left out, since they need not run again. */
interface Outage {
  readonly ids: readonly string[];
  readonly names: string;
  /** Undefined unless this command saw it begin. */
  readonly sinceMs: number | undefined;
}

async function stopOf(connection: Connection, { serviceIds }: BackupRun, sinceMs: number | undefined): Promise<Outage> {
  const listed = serviceIds.length > 0 ? await listServices(connection, { idPrefixes: serviceIds }) : [];
  const services = listed.filter(({ spec }) => !isJob(spec));
  return { ids: services.map(({ id }) => id), names: nameList(services.map(serviceName)), sinceMs };
}

async function waitForServices(
  invocation: Invocation,
  connection: Connection,
  { ids, names, sinceMs }: Outage,
  isBackedUp: boolean,
  options: PollOptions,
): Promise<void> {
  if (ids.length === 0) return;
  const [runs, was, has] = ids.length === 1 ? ["runs", "was", "has"] : ["run", "were", "have"];
  if (await untilRunning(connection, ids, options)) {
    const span = sinceMs === undefined ? "" : `, after ${((options.now() - sinceMs) / 1000).toFixed(1)} s`;
    tell(invocation, `  ${names} ${runs} again${span}`);
  } else {
    const fact = `${names} ${was} stopped for the backup, and ${has} not started again yet`;
    const outcome = isBackedUp ? "; the backup itself is complete" : "";
    printWarnings(invocation.terminal, [`${fact}${outcome}; to see the cause, run "tsctl why"`]);
  }
}

async function cancelBackup(invocation: Invocation, manager: Connection, subject: BackupSubject): Promise<undefined> {
  const running = (await getBackups(manager)).statuses
    .flatMap(({ run }) => (run && !hasRunEnded(run) ? run : []))
    .find(({ volume, target }) => volume === subject.volume && [target, ""].includes(subject.target));
  if (!running)
    throw new CommandError(`there is nothing to cancel, because no backup of ${subjectText(subject)} is in progress`);
  const run = await manager.call(BackupsService.cancelBackupRun, { id: running.id });
  if (isComplete(run))
    throw new CommandError(`the backup of ${subjectText(subject)} was not cancelled, because it has already finished`);
  const left = run.snapshot ? `backup ${shortSnapshotId(run.snapshot)} stays, unchecked` : "earlier backups are kept";
  tell(invocation, `the backup of ${subjectText(subject)} was cancelled; ${left}`);
  if (invocation.settings.format === "json") printJson(invocation, []);
  return undefined;
}

/** Says how a backup that goes on is watched and ended. */
function runCommands(run: BackupRun): string {
  const list = run.volume === "" ? "tsctl backup-target ls" : "tsctl volume ls";
  return `to see its state, run "${list}"; to cancel it, run "${backupCommand(run)} --cancel"`;
}
