/** What tswarm keeps in the tags of restic's snapshots, and which snapshots a retention keeps. Pure. */
import {
  Consistency,
  Maker,
  type Retention,
  type Snapshot_File as SingleFile,
  Snapshot,
} from "../../api/generated/tswarm/v1/restic.js";
import { timestampOf } from "../../api/time.js";

/** The one file of a dump, and of the cluster's state. */
export const DUMP_FILE = "dump";
export const STATE_FILE = "state";

/**
 * "prepare" is no backup: it is what a first pass leaves, or a snapshot that is noted as faulty. "change" is a backup
 * of the state that follows a change.
 */
export type SnapshotKind = "stopped" | "live" | "dump" | "change" | "prepare";

export interface SnapshotFacts {
  readonly kind: SnapshotKind;
  readonly timeMs: number;
  readonly bytes: number;
  readonly nodeName: string;
  readonly wasKilled?: boolean | undefined;
  readonly wasFrozen?: boolean | undefined;
  /** The volume's labels. A backup of the state has the cluster's id as "cluster", unless an older version made it. */
  readonly labels: Readonly<Record<string, string>>;
  readonly maker?: Maker | undefined;
  /** Set if the volume is a single file of the host. */
  readonly file?: SingleFile | undefined;
}

export interface StoredSnapshot extends SnapshotFacts {
  /** restic's short id, because restic 0.14 reports no more of a new snapshot. */
  readonly id: string;
}

export type Backup = Snapshot & Pick<SnapshotFacts, "labels">;

export const shortId = (id: string) => id.slice(0, 8);

const CONSISTENCIES = {
  stopped: Consistency.CONSISTENCY_STOPPED,
  live: Consistency.CONSISTENCY_LIVE,
  dump: Consistency.CONSISTENCY_DUMP,
  change: Consistency.CONSISTENCY_DUMP,
};
/** How many of the backups that follow changes stay, beside those that the retention keeps. */
const KEPT_CHANGES = 10;
const NOTE_TAG = "tswarm=volumes";
const VOLUME_TAG = "volume=";
const FAULT_TAG = "tswarm=faulty";
const KILLED_TAG = "killed=true";
const FROZEN_TAG = "frozen=true";
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** The period of a time, in UTC, for each rule. Weeks begin on Monday; 1 January 1970 was a Thursday. */
const PERIODS: Record<keyof Retention, (timeMs: number, index: number) => number | string> = {
  last: (_timeMs, index) => index,
  hourly: (timeMs) => Math.floor(timeMs / HOUR_MS),
  daily: (timeMs) => Math.floor(timeMs / DAY_MS),
  weekly: (timeMs) => Math.floor((timeMs / DAY_MS + 3) / 7),
  monthly: (timeMs) => new Date(timeMs).toISOString().slice(0, 7),
  yearly: (timeMs) => new Date(timeMs).getUTCFullYear(),
};

/** restic splits tags at commas, so texts are encoded. */
export function tagsOf(facts: SnapshotFacts): readonly string[] {
  const { kind, bytes, nodeName, labels, wasKilled, wasFrozen, maker, file } = facts;
  const encoded = Buffer.from(JSON.stringify(labels)).toString("base64url");
  return [
    `tswarm=${kind}`,
    `node=${encodeURIComponent(nodeName)}`,
    `bytes=${bytes}`,
    ...(wasKilled ? [KILLED_TAG] : []),
    ...(wasFrozen ? [FROZEN_TAG] : []),
    ...(Object.keys(labels).length > 0 ? [`labels=${encoded}`] : []),
    ...(maker ? makerTags(maker) : []),
    ...(file ? [`file=${file.uid}:${file.gid}:${file.mode}:${encodeURIComponent(file.name)}`] : []),
  ];
}

function makerTags({ id, predecessors, takeOverMs }: Maker): readonly string[] {
  return [
    `maker=${id}`,
    ...predecessors.map((one) => `predecessor=${one.id}@${one.untilMs}`),
    ...(takeOverMs > 0 ? [`take-over=${takeOverMs}`] : []),
  ];
}

function readFile(tag: string): Pick<SnapshotFacts, "file"> {
  const [, uid, gid, mode, encoded = ""] = /^(\d+):(\d+):(\d+):(.+)$/.exec(tag) ?? [];
  const name = decodeURIComponent(encoded);
  if (/^\.{0,2}$|[/\0]/.test(name)) return {};
  return { file: { name, uid: Number(uid), gid: Number(gid), mode: Number(mode) & 0o777 } };
}

function readMaker(tags: readonly string[]): Pick<SnapshotFacts, "maker"> {
  const matches = (pattern: RegExp) => tags.map((tag) => pattern.exec(tag)).filter((match) => match !== null);
  const id = matches(/^maker=(.+)$/)[0]?.[1];
  const predecessors = matches(/^predecessor=(.+)@(\d{1,15})$/).map(([, id, ms]) => ({ id: id!, untilMs: Number(ms) }));
  const takeOverMs = Number(matches(/^take-over=(\d{1,15})$/)[0]?.[1] ?? 0);
  predecessors.sort((one, other) => one.untilMs - other.untilMs);
  return id === undefined ? {} : { maker: Maker.fromPartial({ id, predecessors, takeOverMs }) };
}

/** Returns the tags of a snapshot that notes the names of volumes. It is of no kind that is listed or removed. */
export function noteTags(volumes: readonly string[]): readonly string[] {
  return [NOTE_TAG, ...volumes.map((name) => `${VOLUME_TAG}${encodeURIComponent(name)}`)];
}

/** Returns the tags of a snapshot that notes that another one is no backup, for a store that does not let that be removed. */
export function faultTags(id: string): readonly string[] {
  return [FAULT_TAG, `snapshot=${id}`];
}

/** Reads the notes of both kinds in the output of `restic snapshots --json`. @throws Error */
export function readNotes(json: string): readonly { readonly id: string; readonly tags: readonly string[] }[] {
  return listedIn(json).flatMap(({ id, tags = [] }) =>
    tags.includes(NOTE_TAG) || tags.includes(FAULT_TAG) ? [{ id: shortId(id), tags }] : [],
  );
}

/** Reads the names that are noted in the output of `restic snapshots --json`. @returns them sorted @throws Error */
export function readNotedVolumes(json: string): readonly string[] {
  const tags = listedIn(json).flatMap(({ tags = [] }) => (tags.includes(NOTE_TAG) ? tags : []));
  const names = tags.filter((tag) => tag.startsWith(VOLUME_TAG)).map((tag) => tag.slice(VOLUME_TAG.length));
  return [...new Set(names.map(decodeURIComponent))].sort();
}

function listedIn(json: string): readonly { id: string; time: string; tags?: readonly string[] }[] {
  return JSON.parse(json) ?? [];
}

/** Reads the output of `restic snapshots --json`, without the snapshots that others have made. @returns the oldest first @throws Error */
export function readSnapshots(json: string): readonly StoredSnapshot[] {
  const listed = listedIn(json);
  const faults = new Set(listed.flatMap(({ tags = [] }) => (tags.includes(FAULT_TAG) ? tags : [])));
  const snapshots = listed.flatMap(({ id, time, tags = [] }): StoredSnapshot[] => {
    const tag = (name: string) => tags.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1) ?? "";
    const kind = faults.has(`snapshot=${shortId(id)}`) ? "prepare" : tag("tswarm");
    if (kind !== "prepare" && !Object.hasOwn(CONSISTENCIES, kind)) return [];
    const labels = JSON.parse(Buffer.from(tag("labels"), "base64url").toString() || "{}");
    const facts = { bytes: Number(tag("bytes")) || 0, nodeName: decodeURIComponent(tag("node")), labels };
    return [
      {
        id: shortId(id),
        kind: kind as SnapshotKind,
        timeMs: Date.parse(time),
        ...facts,
        ...readMaker(tags),
        ...readFile(tag("file")),
        ...(tags.includes(KILLED_TAG) && { wasKilled: true }),
        ...(tags.includes(FROZEN_TAG) && { wasFrozen: true }),
      },
    ];
  });
  return snapshots.sort((one, other) => one.timeMs - other.timeMs);
}

export function backupsOf(snapshots: readonly StoredSnapshot[]): readonly Backup[] {
  return snapshots.flatMap(({ id, kind, timeMs, bytes, nodeName, labels, wasKilled, wasFrozen, maker, file }) => {
    if (kind === "prepare") return [];
    const time = timestampOf(timeMs);
    return [
      {
        ...Snapshot.fromPartial({
          id,
          time,
          consistency: CONSISTENCIES[kind],
          bytes,
          nodeName,
          wasKilled,
          wasFrozen,
          maker,
          file,
        }),
        labels,
      },
    ];
  });
}

/**
 * Chooses the snapshots to remove, by the rules of `restic forget`: each rule keeps the newest backup of as many periods as it names. Dumps and
 * copies of files are counted apart, since neither can replace the other. A retention without rules keeps all backups.
 * @param snapshots the oldest first
 * @param keepsBeforeMs older backups are kept whatever the rules are
 * @param damagedIds these take the place of no other backup, and expire as if they were whole
 * @param nowMs backups that are dated later, by a clock that was wrong, stay and take the place of no other
 */
export function expiredSnapshots(
  snapshots: readonly StoredSnapshot[],
  retention: Retention | undefined,
  keepsBeforeMs = 0,
  damagedIds: readonly string[] = [],
  nowMs = Infinity,
): readonly StoredSnapshot[] {
  const past = snapshots.filter(({ kind, timeMs }) => timeMs <= nowMs || kind === "prepare");
  const whole = past.filter(({ id }) => !damagedIds.includes(id));
  const kept = new Set([past, whole].flatMap((some) => [...keptBackups(some, retention, keepsBeforeMs)]));
  return past.filter((snapshot) => !kept.has(snapshot));
}

function keptBackups(
  snapshots: readonly StoredSnapshot[],
  retention: Retention | undefined,
  keepsBeforeMs: number,
): ReadonlySet<StoredSnapshot> {
  const rules = (Object.keys(PERIODS) as (keyof Retention)[]).filter((rule) => (retention?.[rule] ?? 0) > 0);
  const backups = snapshots.filter(({ kind }) => kind !== "prepare").reverse();
  const kept = new Set(backups.filter(({ timeMs }) => rules.length === 0 || timeMs < keepsBeforeMs));
  for (const backup of backups.filter(({ kind }) => kind === "change").slice(0, KEPT_CHANGES)) kept.add(backup);
  for (const isDump of [true, false]) {
    const group = backups.filter(({ kind }) => kind !== "change" && (kind === "dump") === isDump);
    for (const rule of rules) {
      const periods = new Set<number | string>();
      for (const [index, backup] of group.entries()) {
        const period = PERIODS[rule](backup.timeMs, index);
        if (periods.has(period) || periods.size >= retention![rule]) continue;
        periods.add(period);
        kept.add(backup);
      }
    }
  }
  return kept;
}
