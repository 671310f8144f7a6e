/** Computes the state of all backups, for lists, the diagnosis and metrics. It only reads the store. */
import {
  type BackupOverview,
  type BackupRecord,
  type BackupRun,
  BackupStatus,
} from "../../../../api/generated/tswarm/v1/backups.js";
import { compareTimes, timestampMs, timestampOf } from "../../../../api/time.js";
import { hasBackupFailed } from "../../../../model/backups/health.js";
import type { StoreReader } from "../../../../store/tables.js";
import { isRehearsal } from "../../../state-restore.js";
import { PINS } from "../volumes/records.js";
import { withLoader } from "./dump-loader.js";
import { volumesInNeed } from "./nightly-policies.js";
import { volumePolicies } from "./policies.js";
import { BACKUPS, newestRun, recordOf, subjectKey, TARGETS } from "./records.js";
import { restorableVolumes } from "./restorable.js";
import { type Clocks, isLongOverdue, isOverdue, nextRun } from "./schedule-plan.js";
import { type WantedSubject, wantedSubjects } from "./scheduled-subjects.js";
import { nextTimeMs, scheduleKey } from "./timetable.js";

/** The age at which a backup without a schedule is old. One by hand or from cron every week is enough. */
const OLD_MS = 8 * 24 * 3_600_000;

/** Returns the answer of GetBackups. */
export function backupOverview(read: StoreReader, now: Clocks): BackupOverview {
  const subjects = wantedSubjects(read);
  const wanted = new Set(subjects.map(subjectKey));
  const others = BACKUPS.all(read).filter((one) => !wanted.has(subjectKey(one)));
  const found = [
    ...subjects.map((subject) => scheduledStatus(subject, read, now)),
    ...others.flatMap((record) => unscheduledStatus(record, read)),
  ].map((status) => ({ ...withLoader(status, read), run: status.run && byHostClock(status.run, now) }));
  const canBackUp = TARGETS.all(read).some((one) => !one.isReadOnly);
  const inNeed = canBackUp ? volumesInNeed(read, volumePolicies(read)) : [];
  const needed = new Set(canBackUp && !isRehearsal(read) ? ["", ...inNeed] : []);
  const statuses = [...Map.groupBy(found, ({ volume }) => volume)].flatMap(([volume, own]) =>
    withAges(own, needed.has(volume), now.hostMs),
  );
  const known = new Set(
    statuses.flatMap(({ volume, last, schedule, problem }) => (last || schedule || problem ? volume : [])),
  );
  return {
    targets: [...TARGETS.all(read)].sort((a, b) => a.name.localeCompare(b.name)),
    statuses: statuses.sort((a, b) => a.volume.localeCompare(b.volume) || a.target.localeCompare(b.target)),
    volumesWithoutBackups: inNeed.filter((name) => !known.has(name)),
    restorable: { volumes: restorableVolumes(read, now.hostMs) },
  };
}

/**
 * Judges the backups that no schedule renews by their age.
 * @param statuses those of one volume, or of the cluster's state, on all targets
 */
function withAges(statuses: readonly BackupStatus[], isNeeded: boolean, hostMs: number): readonly BackupStatus[] {
  const [newest] = statuses.toSorted((a, b) => compareTimes(b.last?.time, a.last?.time));
  const isScheduled = statuses.some(({ schedule }) => schedule !== "");
  return statuses.map((status) => {
    if (!status.last || hostMs - timestampMs(status.last.time) <= OLD_MS) return status;
    // Invalid labels prevent every scheduled run, so an old backup means that they keep failing.
    if (status.problem !== "") return { ...status, keepsFailing: true };
    if (status.schedule !== "") return status;
    const isOverdue = isNeeded && !isScheduled && status === newest;
    return { ...status, isOld: true, isOverdue, ...(isOverdue && hasBackupFailed(status) && { keepsFailing: true }) };
  });
}

/** Of a volume that was removed, only the last backup is still of interest. */
function unscheduledStatus(record: BackupRecord, read: StoreReader): BackupStatus | readonly [] {
  const { volume, target, last, runIds, checks } = record;
  if (volume === "" || PINS.get(read, volume))
    return last || runIds.length > 0 || checks?.damage || checks?.failedLoad ? statusOf(record, read, []) : [];
  return last
    ? BackupStatus.fromPartial({ volume, target, last, checks: checks && { ...checks, damage: undefined } })
    : [];
}

/** Returns a run as clients see it. A command may have a password in it, which the dashboard's viewers are not shown. */
export function shownRun(run: BackupRun): BackupRun {
  return { ...run, command: [] };
}

/** Converts the start of a run's phase to the host's clock, because clients compare it with their own. */
function byHostClock(run: BackupRun, { hostMs, clusterMs }: Clocks): BackupRun {
  if (clusterMs <= hostMs) return run;
  const sinceMs = Math.max(timestampMs(run.started), timestampMs(run.since) - (clusterMs - hostMs));
  return { ...run, since: timestampOf(Math.min(sinceMs, hostMs)) };
}

function statusOf(record: BackupRecord, read: StoreReader, labelling: readonly string[]): BackupStatus {
  const { volume, target, last, checks, shrinkage } = record;
  const run = newestRun(read, record);
  const users = new Set([...labelling, ...(PINS.get(read, volume)?.serviceIds ?? [])]);
  const serviceIds = [...users].filter((id) => read.get("service", id));
  return {
    ...BackupStatus.fromPartial({ volume, target, checks, shrinkage }),
    last,
    run: run && shownRun(run),
    serviceIds,
  };
}

function scheduledStatus(subject: WantedSubject, read: StoreReader, now: Clocks): BackupStatus {
  const { schedule, timeZone, problem, labels, isNightly, isTooLarge } = subject;
  const record = recordOf(read, subject);
  const status = {
    ...statusOf(record, read, labels?.serviceIds ?? []),
    schedule,
    timeZone,
    problem,
    isNightly,
    isTooLarge,
  };
  if (schedule === "") return status;
  const hasBegun = record.schedule === scheduleKey(subject);
  const nextMs = hasBegun ? nextRun(subject, record, status.run, now).atMs : nextTimeMs(subject, now.hostMs);
  const isLate = hasBegun && isOverdue(subject, record, status.run, now.hostMs);
  return {
    ...status,
    next: problem === "" && Number.isFinite(nextMs) ? timestampOf(nextMs) : undefined,
    isOverdue: isLate,
    ...(isLate && isLongOverdue(subject, record, now.hostMs) && { keepsFailing: true }),
  };
}
