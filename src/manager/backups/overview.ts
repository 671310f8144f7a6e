/** Says how the backups stand. It reads the store and nothing else. */
import {
  type BackupOverview,
  type BackupRecord,
  type BackupRun,
  BackupStatus,
} from "../../api/generated/tswarm/v1/backups.js";
import { timestampMs, timestampOf } from "../../api/time.js";
import { BACKUP_LABEL, NO_SCHEDULE } from "../../model/backups/labels.js";
import type { StoreReader } from "../../store/tables.js";
import { PINS } from "../volumes/records.js";
import { withLoader } from "./dump-loader.js";
import { volumePolicies } from "./policies.js";
import { BACKUPS, newestRun, recordOf, subjectKey, TARGETS } from "./records.js";
import { restorableVolumes } from "./restorable.js";
import { isOverdue, type Now, nextRun } from "./schedule-plan.js";
import { type WantedSubject, wantedSubjects } from "./subjects.js";
import { nextTimeMs, scheduleKey } from "./timetable.js";

/** Returns the answer of GetBackups. */
export function backupOverview(read: StoreReader, now: Now): BackupOverview {
  const subjects = wantedSubjects(read);
  const wanted = new Set(subjects.map(subjectKey));
  const others = BACKUPS.all(read).filter((one) => !wanted.has(subjectKey(one)));
  const statuses = [
    ...subjects.map((subject) => scheduledStatus(subject, read, now)),
    ...others.flatMap((record) => unscheduledStatus(record, read)),
  ].map((status) => ({ ...withLoader(status, read), run: status.run && byHostClock(status.run, now) }));
  return {
    targets: [...TARGETS.all(read)].sort((a, b) => a.name.localeCompare(b.name)),
    statuses: statuses.sort((a, b) => a.volume.localeCompare(b.volume) || a.target.localeCompare(b.target)),
    volumesWithoutBackups: TARGETS.all(read).every((one) => one.isReadOnly)
      ? []
      : volumesWithoutBackups(read, statuses),
    restorable: { volumes: restorableVolumes(read, now.hostMs) },
  };
}

function volumesWithoutBackups(read: StoreReader, statuses: readonly BackupStatus[]): string[] {
  const known = new Set(
    statuses.flatMap(({ volume, last, schedule, problem }) => (last || schedule || problem ? volume : [])),
  );
  const policies = volumePolicies(read);
  const isExempt = (name: string) => policies.get(name)?.labels[BACKUP_LABEL.schedule]?.trim() === NO_SCHEDULE;
  return PINS.all(read)
    .filter(
      ({ nodeId, hasData, serviceIds }) => nodeId !== "" && hasData && serviceIds.some((id) => read.get("service", id)),
    )
    .flatMap(({ name }) => (known.has(name) || isExempt(name) ? [] : name))
    .sort();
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

/** Clients compare the beginning of a run's phase with their own clocks. */
function byHostClock(run: BackupRun, { hostMs, clusterMs }: Now): BackupRun {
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

function scheduledStatus(subject: WantedSubject, read: StoreReader, now: Now): BackupStatus {
  const { schedule, timeZone, problem, labels } = subject;
  const record = recordOf(read, subject);
  const status = { ...statusOf(record, read, labels?.serviceIds ?? []), schedule, timeZone, problem };
  if (schedule === "") return status;
  const hasBegun = record.schedule === scheduleKey(subject);
  const nextMs = hasBegun ? nextRun(subject, record, status.run, now).atMs : nextTimeMs(subject, now.hostMs);
  return {
    ...status,
    next: problem === "" && Number.isFinite(nextMs) ? timestampOf(nextMs) : undefined,
    isOverdue: hasBegun && isOverdue(subject, record, status.run, now.hostMs),
  };
}
