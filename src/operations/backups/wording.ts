/** Describes backups, and what is wrong with them, in the same words for all commands and views. This module is pure. */
import {
  type BackupOverview,
  type BackupStatus,
  BackupRun_Phase as Phase,
} from "../../api/generated/tswarm/v1/backups.js";
import { Consistency, type Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import { compareTimes, timestampMs, utcText } from "../../api/time.js";
import {
  type BackupState,
  type BackupSubject,
  backupState,
  damageText,
  hasRunEnded,
  isDump,
  shrinkageText,
} from "../../model/backups/health.js";
import { BACKUP_LABEL, NO_SCHEDULE } from "../../model/backups/labels.js";
import { tsctl } from "../../model/text/shell-quote.js";
import type { KnownVolume } from "../volumes/volume-states.js";

/** As in restic's own lists. */
const SHORT_ID_LENGTH = 8;

export function shortSnapshotId({ id }: Snapshot): string {
  return id.slice(0, SHORT_ID_LENGTH);
}

/** The words are documented and must not change. */
export function consistencyText({ consistency, wasFrozen }: Snapshot): string {
  if (wasFrozen) return "frozen";
  return Consistency[consistency]?.replace("CONSISTENCY_", "").toLowerCase() ?? "unknown";
}

/** Writes the command that starts a backup now. */
export function backupCommand({ volume, target }: BackupSubject): string {
  return volume === "" ? tsctl("backup create --cluster --target", target) : tsctl("backup create", volume);
}

export function verifyCommand({ volume, target }: BackupSubject): string {
  return volume === "" ? tsctl("backup verify --cluster --target", target) : tsctl("backup verify", volume);
}

/** Returns the flag without which a command might mean another target than that of a volume's status. */
function targetFlag({ volume, target, schedule }: BackupStatus): string {
  return volume !== "" && schedule === "" ? ` --target ${target}` : "";
}

/** Returns one status for each volume, by its name. Of several targets, that with a problem counts, or else that with the newest backup. */
export function volumeStatuses(overview: BackupOverview | undefined): ReadonlyMap<string, BackupStatus> {
  const hasProblem = (status: BackupStatus) => Number(backupFault(status) !== undefined);
  const ranked = (overview?.statuses ?? [])
    .filter(({ volume }) => volume !== "")
    .sort((a, b) => hasProblem(a) - hasProblem(b) || compareTimes(a.last?.time, b.last?.time));
  return new Map(ranked.map((status) => [status.volume, status]));
}

/** Returns the status of a copy of a volume. Where the volume is pinned, its other copies are not backed up. */
export function statusOfCopy(
  statuses: ReadonlyMap<string, BackupStatus>,
  { name, holder, isHolder }: KnownVolume,
): BackupStatus | undefined {
  return isHolder || holder === "" ? statuses.get(name) : undefined;
}

export interface BackupFault {
  readonly kind: Exclude<BackupState, "ok" | "none" | "running"> | "unpruned";
  /** "its backup has failed". */
  readonly summary: string;
  readonly cause: string;
  readonly command: string;
  readonly sinceMs: number | undefined;
}

/** Says what needs the operator; undefined when nothing does. */
export function backupFault(status: BackupStatus): BackupFault | undefined {
  const { volume, target, run, last, schedule } = status;
  const state = backupState(status);
  const kept = last ? `the last backup is from ${utcText(timestampMs(last.time))}` : "there is no backup yet";
  const inspect = volume === "" ? tsctl("backup-target inspect", target) : tsctl("volume inspect", volume);
  const command = backupCommand(status) + targetFlag(status);
  // Of several failures, only the time of the last is known.
  const sinceMs = (!status.keepsFailing && timestampMs(run?.since)) || undefined;
  if (state === "invalid") {
    return { kind: state, summary: "it is not backed up", cause: status.problem, command: inspect, sinceMs: undefined };
  }
  if (state === "failed") {
    const summary = status.keepsFailing ? "its backups keep failing" : "its backup has failed";
    return { kind: state, summary, cause: `${run?.error}; ${kept}`, command, sinceMs };
  }
  if (state === "overdue" && schedule === "") {
    const advice =
      volume === ""
        ? `set one with "${tsctl("backup-target update --cluster-schedule '0 4 * * *'", target)}"`
        : `set the label ${BACKUP_LABEL.schedule} to a cron expression, or to "${NO_SCHEDULE}" if the data needs no backup`;
    const cause = `${kept}, and there is no schedule; ${advice}`;
    return { kind: state, summary: "its backup is overdue", cause, command, sinceMs: undefined };
  }
  if (state === "overdue") {
    const running = run && !hasRunEnded(run) ? `; a run began at ${utcText(timestampMs(run.started))}` : "";
    const cause = `its schedule is "${schedule}", and ${kept}${running}`;
    return { kind: state, summary: "its backup is overdue", cause, command, sinceMs: undefined };
  }
  if (state === "damaged") {
    const damage = status.checks!.damage!;
    const needsBackup = damage.remedy !== "" || damage.snapshotIds.includes(last?.id ?? "");
    const verify = `${verifyCommand(status)}${targetFlag(status)}`;
    const advice = needsBackup
      ? "a new backup is needed"
      : "the newest backup is intact; to remove the damaged backups, add --remove-damaged";
    const cause = `${damageText(damage)}; ${advice}`;
    const checkedMs = timestampMs(status.checks!.checked);
    return {
      kind: state,
      summary: "its backups are damaged",
      cause,
      command: needsBackup ? command : verify,
      sinceMs: checkedMs,
    };
  }
  if (state === "empty" || state === "shrunk") {
    const suspect = isDump(last) ? "the dump command" : "where the service writes";
    return {
      kind: state,
      summary:
        state === "empty" ? "its backup is empty" : "its backup has shrunk to less than a tenth of its earlier size",
      cause: `${shrinkageText(last!, status.shrinkage!)}; check ${suspect}; if the size is right, run "${command} --accept-size"`,
      command: `${tsctl("backup ls", volume)}${targetFlag(status)}`,
      sinceMs: undefined,
    };
  }
  if (state === "unloadable") {
    const { snapshot, error, time } = status.checks!.failedLoad!;
    return {
      kind: state,
      summary: "its dump could not be loaded",
      cause: `backup ${shortSnapshotId(snapshot!)}: ${error}; this problem is shown until that dump or a newer one is restored successfully`,
      command: `${tsctl("backup restore", volume)}${targetFlag(status)} --as ${volume}-test`,
      sinceMs: timestampMs(time),
    };
  }
  if (run?.phase !== Phase.DONE || run.error === "") return undefined;
  return { kind: "unpruned", summary: "its old backups were not removed", cause: run.error, command, sinceMs };
}

/** Writes the command that brings a lost volume back; undefined when no backup of it is known. */
export function restoreCommand(status: BackupStatus | undefined): string | undefined {
  if (!status?.last) return undefined;
  // A dump that nothing loads is a file, which cannot take the volume's place.
  const as = isDump(status.last) && !status.loadsDumps ? ` --as ${status.volume}-dump` : "";
  return `${tsctl("backup restore", status.volume)}${targetFlag(status)}${as} --to NODE`;
}

/** Returns the warnings of the last run, without those that {@link backupFault} tells. */
export function runWarnings(status: BackupStatus): readonly string[] {
  const cause = backupFault(status)?.cause ?? "";
  return status.run?.warnings.filter((line) => !cause.includes(line)) ?? [];
}
