/** Decides when a backup is due or overdue, which runs begin, and which records have had their time. The functions read the store and nothing else. */
import { type BackupRecord, type BackupRun, BackupRun_Phase as Phase } from "../../api/generated/tswarm/v1/backups.js";
import { timestampMs, timestampOf } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { StoreReader } from "../../store/tables.js";
import { volumeGroup } from "../volumes/move-start.js";
import { PINS } from "../volumes/records.js";
import { BACKUPS, isRunning, newestRun, RUNS, recordOf, subjectKey, TARGETS } from "./records.js";
import { hasData, type WantedSubject } from "./subjects.js";
import { nextTimeMs, type Timetable } from "./timetable.js";

const MINUTE_MS = 60_000;
/** The pauses before the attempts that follow a failure. */
const RETRY_MS: readonly number[] = [MINUTE_MS, 5 * MINUTE_MS, 25 * MINUTE_MS];
/** How long after its time a backup is overdue. It covers all attempts. */
const GRACE_MS = 60 * MINUTE_MS;
/** How long the failure of something without a schedule shows, and how long the record of a volume outlives it. */
const AFTERMATH_MS = 24 * 60 * MINUTE_MS;
/** How long a run stays that no record refers to, so that a client that follows it learns of its end. */
const STRAY_RUN_MS = 10 * MINUTE_MS;
/** The limits on groups of runs at once. Each keeps a disk and the way to the repository busy. */
const MAX_GROUPS = 8;
const MAX_GROUPS_PER_NODE = 2;
const MAX_GROUP_SIZE = 16;

export interface Due {
  readonly subject: WantedSubject;
  readonly atMs: number;
  readonly attempt: number;
}

export function scheduleKey({ schedule, timeZone }: Timetable): string {
  return schedule && `${schedule} ${timeZone}`;
}

/** Returns the next run of a schedule. However many times were missed, that is one run. */
export function nextRun(
  timetable: Timetable,
  record: BackupRecord,
  newest: BackupRun | undefined,
): Pick<Due, "atMs" | "attempt"> {
  const atMs = nextTimeMs(timetable, Math.max(timestampMs(record.handled), timestampMs(record.covered)));
  // After a failure with stopped tasks, another attempt would most likely stop them in vain again.
  const mayRetry = newest?.phase === Phase.FAILED && !newest.isCanceled && !newest.hasStoppedTasks;
  const retryMs = mayRetry ? timestampMs(newest.since) + (RETRY_MS[newest.attempt - 1] ?? Infinity) : Infinity;
  return retryMs < atMs ? { atMs: retryMs, attempt: newest!.attempt + 1 } : { atMs, attempt: 1 };
}

/** A first attempt that began in time may take as long as it needs. */
export function isOverdue(
  timetable: Timetable,
  record: BackupRecord,
  newest: BackupRun | undefined,
  nowMs: number,
): boolean {
  const limitMs = nextTimeMs(timetable, timestampMs(record.covered)) + GRACE_MS;
  return nowMs > limitMs && !(newest && isRunning(newest) && timestampMs(newest.started) <= limitMs);
}

export interface RecordChanges {
  readonly written: readonly BackupRecord[];
  readonly removed: readonly BackupRecord[];
  readonly removedRunIds: readonly string[];
}

/** Brings the records in line with the schedules, each of which counts from when it is first seen here, and drops what is no longer of use. */
export function planRecords(read: StoreReader, subjects: readonly WantedSubject[], nowMs: number): RecordChanges {
  const written: BackupRecord[] = [];
  const removed: BackupRecord[] = [];
  for (const subject of subjects) {
    const record = recordOf(read, subject);
    const schedule = scheduleKey(subject);
    if (record.schedule === schedule || !TARGETS.get(read, subject.target) || !hasData(read, subject)) continue;
    written.push({ ...record, schedule, handled: timestampOf(nowMs), covered: timestampOf(nowMs) });
  }
  const wanted = new Set(subjects.map(subjectKey));
  const records = BACKUPS.all(read);
  for (const record of records.filter((one) => !wanted.has(subjectKey(one)))) {
    const run = newestRun(read, record);
    const isOld = !run || (run.isClosed && nowMs > timestampMs(run.since) + AFTERMATH_MS);
    const isGone = record.volume !== "" && !PINS.get(read, record.volume);
    if (isOld && (isGone || !record.last)) removed.push(record);
    else if (record.schedule !== "" || (isOld && run))
      written.push({ ...record, schedule: "", runIds: isOld ? [] : record.runIds });
  }
  const known = new Set(records.flatMap(({ runIds }) => runIds));
  const strays = RUNS.all(read).filter(
    ({ id, isClosed, since }) => isClosed && !known.has(id) && nowMs > timestampMs(since) + STRAY_RUN_MS,
  );
  return { written, removed, removedRunIds: strays.map(({ id }) => id) };
}

/** Lists the next run of each schedule that can have one, the earliest first. */
export function upcomingRuns(read: StoreReader, subjects: readonly WantedSubject[]): readonly Due[] {
  const upcoming = subjects.flatMap((subject) => {
    const record = recordOf(read, subject);
    const newest = newestRun(read, record);
    const isReady = subject.problem === "" && record.schedule === scheduleKey(subject) && hasData(read, subject);
    return isReady && !(newest && isRunning(newest)) ? { subject, ...nextRun(subject, record, newest) } : [];
  });
  return upcoming.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Chooses the runs that begin now. Volumes that share a task and are due form a group, for which that task is stopped once.
 * @returns none when all that are due have to wait
 */
export function nextGroup(read: StoreReader, due: readonly Due[]): readonly Due[] {
  const state = due.find(({ subject }) => subject.volume === "");
  if (state) return [state];
  const running = RUNS.all(read).filter((run) => run.volume !== "" && isRunning(run));
  if (new Set(running.map(({ groupId }) => groupId)).size >= MAX_GROUPS) return [];
  const groupsOn = new Map<string, Set<string>>();
  for (const { nodeId, groupId } of running) getOrAdd(groupsOn, nodeId, () => new Set()).add(groupId);
  // The replicas of a service take turns, so that it stays up.
  const stopping = new Set(running.flatMap(({ serviceIds }) => serviceIds));
  const mayBegin = ({ subject }: Due) => {
    const { nodeId, moveId } = PINS.get(read, subject.volume)!;
    const hasRoom = (groupsOn.get(nodeId)?.size ?? 0) < MAX_GROUPS_PER_NODE;
    return moveId === "" && hasRoom && !subject.labels!.serviceIds.some((id) => stopping.has(id));
  };
  for (const { subject } of due.filter(mayBegin)) {
    const { names } = volumeGroup(read, subject.volume);
    const group = due.filter((one) => names.includes(one.subject.volume)).slice(0, MAX_GROUP_SIZE);
    if (group.every(mayBegin)) return group;
  }
  return [];
}
