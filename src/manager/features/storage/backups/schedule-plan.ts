/** Decides when a backup is due or overdue, which runs begin, and which records expire. It only reads the store. */
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type BackupRecord,
  type BackupRun,
  BackupRun_Phase as Phase,
} from "../../../../api/generated/tswarm/v1/backups.js";
import { timestampMs } from "../../../../api/time.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { volumeUses } from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { isWanted, stateOf } from "../../../task-rules/task-life.js";
import { volumeGroup } from "../volumes/move-start.js";
import { PINS } from "../volumes/records.js";
import { BACKUPS, isRunning, newestRun, RUNS, recordOf, subjectKey, TARGETS } from "./records.js";
import { hasData, type WantedSubject } from "./scheduled-subjects.js";
import { dueBackup, firstMissingMs, nextTimeMs, rescheduled, scheduleKey, type Timetable } from "./timetable.js";

const MINUTE_MS = 60_000;
/** The pauses before the attempts that follow a failure. */
export const RETRY_MS: readonly number[] = [MINUTE_MS, 5 * MINUTE_MS, 25 * MINUTE_MS];
/** How long after its time a backup is overdue. It covers all attempts. */
const GRACE_MS = 60 * MINUTE_MS;
/** After this long, missing backups are an error however rare the scheduled times are. */
const MAX_MISSING_MS = 24 * 60 * MINUTE_MS;
/** How long after its time a dump waits for a task that is starting. */
const DUMP_WAIT_MS = 3 * MINUTE_MS;
/** How long the failure of something without a schedule shows, and how long the record of a volume outlives it. */
const KEEP_RECORD_MS = 24 * 60 * MINUTE_MS;
/** How long a run stays that no record refers to, so that a client that follows it learns of its end. */
const STRAY_RUN_MS = 10 * MINUTE_MS;
/** The limits on groups of runs at once. Each keeps a disk and the way to the repository busy. */
const MAX_GROUPS = 8;
const MAX_GROUPS_PER_NODE = 2;
const MAX_GROUP_SIZE = 16;

/** One moment by two clocks: the cluster's never goes back and measures pauses, the host's tells the time of day. */
export interface Clocks {
  readonly hostMs: number;
  readonly clusterMs: number;
}

export interface DueRun {
  readonly subject: WantedSubject;
  /** By the host's clock. */
  readonly atMs: number;
  readonly attempt: number;
}

/** Returns the next run of a schedule. However many times were missed, that is one run. */
export function nextRun(
  timetable: Timetable,
  record: BackupRecord,
  newest: BackupRun | undefined,
  { hostMs, clusterMs }: Clocks,
): Pick<DueRun, "atMs" | "attempt"> {
  const { runMs } = dueBackup(timetable, record, hostMs);
  if (runMs !== undefined) return { atMs: runMs, attempt: 1 };
  const atMs = nextTimeMs(timetable, hostMs);
  // After a failure with stopped tasks, another attempt would most likely stop them and fail again.
  const mayRetry =
    newest?.phase === Phase.FAILED && !newest.isCanceled && (!newest.hasStoppedTasks || newest.isRepaired);
  const retryMs = mayRetry ? timestampMs(newest.since) + (RETRY_MS[newest.attempt - 1] ?? Infinity) : Infinity;
  const againMs = hostMs + (retryMs - clusterMs);
  return againMs < atMs ? { atMs: againMs, attempt: newest!.attempt + 1 } : { atMs, attempt: 1 };
}

/** A first attempt that began in time may take as long as it needs. */
export function isOverdue(
  timetable: Timetable,
  record: BackupRecord,
  newest: BackupRun | undefined,
  hostMs: number,
): boolean {
  const limitMs = firstMissingMs(timetable, record, hostMs) + GRACE_MS;
  return hostMs > limitMs && !(newest && isRunning(newest) && timestampMs(newest.started) <= limitMs);
}

/** Tells whether an overdue backup has been missing for three scheduled times, or for a day. */
export function isLongOverdue(timetable: Timetable, record: BackupRecord, hostMs: number): boolean {
  const firstMs = firstMissingMs(timetable, record, hostMs);
  const thirdMs = nextTimeMs(timetable, nextTimeMs(timetable, firstMs));
  return hostMs > Math.min(thirdMs, firstMs + MAX_MISSING_MS) + GRACE_MS;
}

export interface RecordChanges {
  readonly written: readonly BackupRecord[];
  readonly removed: readonly BackupRecord[];
  readonly removedRunIds: readonly string[];
}

/** Brings the records in line with the schedules, each of which counts from when it is first seen here, and drops what is no longer of use. */
export function planRecords(read: StoreReader, subjects: readonly WantedSubject[], now: Clocks): RecordChanges {
  const written: BackupRecord[] = [];
  const removed: BackupRecord[] = [];
  for (const subject of subjects) {
    const record = recordOf(read, subject);
    const current = rescheduled(subject, record, now.hostMs);
    if (current !== record && TARGETS.get(read, subject.target) && hasData(read, subject)) written.push(current);
  }
  const wanted = new Set(subjects.map(subjectKey));
  const records = BACKUPS.all(read);
  for (const record of records.filter((one) => !wanted.has(subjectKey(one)))) {
    const run = newestRun(read, record);
    const isOld = !run || (run.isClosed && now.clusterMs > timestampMs(run.since) + KEEP_RECORD_MS);
    const isGone = record.volume !== "" && !PINS.get(read, record.volume);
    if (isOld && (isGone || !record.last)) removed.push(record);
    else if (record.schedule !== "" || (isOld && run))
      written.push({ ...record, schedule: "", runIds: isOld ? [] : record.runIds });
  }
  const known = new Set(records.flatMap(({ runIds }) => runIds));
  const strays = RUNS.all(read).filter(
    ({ id, isClosed, since }) => isClosed && !known.has(id) && now.clusterMs > timestampMs(since) + STRAY_RUN_MS,
  );
  return { written, removed, removedRunIds: strays.map(({ id }) => id) };
}

/** Lists the next run of each schedule that can have one, the earliest first. */
export function upcomingRuns(read: StoreReader, subjects: readonly WantedSubject[], now: Clocks): readonly DueRun[] {
  const upcoming = subjects.flatMap((subject) => {
    const record = recordOf(read, subject);
    const newest = newestRun(read, record);
    const isReady = subject.problem === "" && record.schedule === scheduleKey(subject) && hasData(read, subject);
    return isReady && !(newest && isRunning(newest)) ? { subject, ...nextRun(subject, record, newest, now) } : [];
  });
  return upcoming.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Chooses the runs that begin now. Volumes that share a task and are due form a group, for which that task is stopped once.
 * @returns none when all that are due have to wait
 */
export function nextGroup(read: StoreReader, due: readonly DueRun[], hostMs: number): readonly DueRun[] {
  const state = due.find(({ subject }) => subject.volume === "");
  if (state) return [state];
  const running = RUNS.all(read).filter((run) => run.volume !== "" && isRunning(run));
  if (new Set(running.map(({ groupId }) => groupId)).size >= MAX_GROUPS) return [];
  const groupsOn = new Map<string, Set<string>>();
  for (const { nodeId, groupId } of running) getOrAdd(groupsOn, nodeId, () => new Set()).add(groupId);
  // The replicas of a service take turns, so that it stays up.
  const stopping = new Set(running.flatMap(({ serviceIds }) => serviceIds));
  const mayBegin = ({ subject, atMs }: DueRun) => {
    if (hostMs < atMs + DUMP_WAIT_MS && isDumpTaskStarting(read, subject)) return false;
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

/** Whether the volume's dump has no task to run in yet, as during an update of its service. */
function isDumpTaskStarting(read: StoreReader, { volume, labels }: WantedSubject): boolean {
  if (!labels?.policy?.dump) return false;
  const states = read
    .find("task", "service", labels.dumpServiceId)
    .filter((task) => isWanted(task) && volumeUses(task).some(({ name }) => name === volume))
    .map(stateOf);
  return !states.includes(TaskState.RUNNING) && states.some((state) => state < TaskState.RUNNING);
}
