/** Chooses the backup that a restore uses, or the candidates among which the operator has to choose. The module is pure. */
import type { BackupRecord } from "../../../../api/generated/tswarm/v1/backups.js";
import type { Maker, Snapshot } from "../../../../api/generated/tswarm/v1/restic.js";
import type { BackupChoice, StartRestoreRequest } from "../../../../api/generated/tswarm/v1/restores.js";
import { compareTimes, timestampMs, utcText } from "../../../../api/time.js";
import { isDump } from "../../../../model/backups/health.js";
import { makerText, UNNAMED } from "../../../../model/backups/makers.js";
import { formatBytes } from "../../../../model/text/format.js";
import { failedPrecondition, invalidArgument, notFound } from "../../../../rpc/status-error.js";
import { hasShrunk } from "./data-lineage.js";
import { OwnBackups } from "./own-backups.js";

export type BackupRequest = Pick<StartRestoreRequest, "volume" | "at" | "snapshotId" | "newName" | "loadsDump">;

/** Backups that have shrunk, and have this share of their former size again, are taken to have the data again. */
const RECOVERED_SHARE = 0.5;
/** The limit on earlier backups that are offered because the newest may lack data. */
const MAX_DOUBTS = 4;
/** How far the clocks of two nodes may differ. */
const CLOCK_SKEW_MS = 300_000;

/**
 * @param all what the target's repository has, the oldest first
 * @param record what the cluster knows of that repository
 * @param nowMs by the host's clock
 * @param self this cluster
 * @throws StatusError
 */
export function chooseBackup(
  request: BackupRequest,
  target: string,
  all: readonly Snapshot[],
  record?: BackupRecord,
  nowMs = Number.POSITIVE_INFINITY,
  self: Maker = UNNAMED,
): Snapshot | BackupChoice {
  const { volume, at, snapshotId, newName } = request;
  const own = new OwnBackups(all, self, record);
  const snapshots = snapshotId === "" ? own.considered : all;
  if (snapshots.length === 0) throw notFound(`target ${target} has no backup of volume ${volume}`);
  const chosen = snapshotId === "" ? byTime(request, snapshots) : byId(request, snapshots);
  const last = record?.last;
  // restic leaves a snapshot that it cannot read out of its list.
  if (last && !at && snapshotId === "" && compareTimes(chosen.time, last.time) < 0) {
    throw failedPrecondition(
      `the last backup of volume ${volume}, ${last.id} of ${timeOf(last)}, is missing or unreadable on target ${target}; ` +
        `check the target, or restore the previous backup with "--backup ${chosen.id}"`,
    );
  }
  const doubts = at ? [] : [...misdated(snapshots, nowMs), ...lossesOf(snapshots, record)];
  const rivals = own.rivalsOf(
    chosen,
    all.filter((one) => isUpTo(one, request)),
  );
  const choice =
    snapshotId === ""
      ? withRivals(choiceOf(request, chosen, doubts, snapshots, record), { volume, chosen, rivals, own })
      : undefined;
  const isUsable = (snapshot: Snapshot) => newName !== "" || request.loadsDump || !isDump(snapshot);
  if (choice?.candidates.some(({ snapshot }) => isUsable(snapshot!))) return choice;
  if (isUsable(chosen)) return chosen;
  throw failedPrecondition(
    `backup ${chosen.id} is a dump, which cannot replace the files of volume ${volume}; ` +
      `give the volume's service the label tswarm.backup.load, or get the dump as a file with "--as ${volume}-dump"`,
  );
}

/** Puts a choice into one line, for a client that cannot ask. */
export function choiceText({ reason, candidates }: BackupChoice): string {
  const texts = candidates.map(
    ({ snapshot, note }) => `${snapshot!.id} of ${timeOf(snapshot!)} (${formatBytes(snapshot!.bytes)}, ${note})`,
  );
  return `${reason}: choose with --backup ID among ${texts.join("; ")}`;
}

export function isDamaged({ id }: Snapshot, record: BackupRecord | undefined): boolean {
  return record?.checks?.damage?.snapshotIds.includes(id) ?? false;
}

/** @param newest the newest backup up to the time that is asked for @returns undefined when nothing speaks against it */
function choiceOf(
  { volume, at }: BackupRequest,
  newest: Snapshot,
  doubts: readonly Doubt[],
  snapshots: readonly Snapshot[],
  record: BackupRecord | undefined,
): BackupChoice | undefined {
  if (doubts.length === 0 && !isDamaged(newest, record)) return undefined;
  const notes = new Map([[newest, at ? "the newest up to that time" : "the newest"]]);
  const offer = (snapshot: Snapshot | undefined, note: string) => {
    if (snapshot && !notes.has(snapshot)) notes.set(snapshot, note);
  };
  for (const { before, note } of doubts.slice(0, MAX_DOUBTS)) offer(before, note);
  // After several losses, the last backup before the latest one may be of an empty volume too.
  const largest = snapshots.reduce((one, other) => (other.bytes >= one.bytes ? other : one));
  if (doubts.length > 0 && [...notes.keys()].every(({ bytes }) => bytes < largest.bytes)) offer(largest, "the largest");
  for (const damaged of [...notes.keys()].filter((one) => isDamaged(one, record))) {
    const earlier = snapshots.slice(0, snapshots.indexOf(damaged));
    offer(
      earlier.findLast((one) => !isDamaged(one, record)),
      `the last undamaged one before ${damaged.id}`,
    );
  }
  const candidates = snapshots.toReversed().flatMap((snapshot) => {
    const note = notes.get(snapshot);
    return note === undefined ? [] : { snapshot, note: isDamaged(snapshot, record) ? `${note}, damaged` : note };
  });
  const reason = `the newest backup of volume ${volume}${at ? " up to that time" : ""} ${doubts[0]?.reason ?? "is damaged"}`;
  return { reason, candidates };
}

interface MakerCandidates {
  readonly volume: string;
  readonly chosen: Snapshot;
  readonly rivals: readonly Snapshot[];
  readonly own: OwnBackups;
}

/** Adds the last backups of other clusters to a choice, and names the makers. */
function withRivals(
  choice: BackupChoice | undefined,
  { volume, chosen, rivals, own }: MakerCandidates,
): BackupChoice | undefined {
  if (!choice && rivals.length === 0) return undefined;
  const notes = new Map(choice?.candidates.map(({ snapshot, note }) => [snapshot!, note]) ?? [[chosen, ""]]);
  for (const rival of rivals) notes.set(rival, notes.get(rival) ?? "");
  const candidates = [...notes].map(([snapshot, note]) => {
    const isNamed = rivals.length > 0 || (snapshot.maker && !own.has(snapshot));
    const maker = `by ${makerText(snapshot)}${own.has(snapshot) ? " (own)" : ""}`;
    return { snapshot, note: [note, isNamed && maker].filter(Boolean).join(", ") };
  });
  candidates.sort((one, other) => compareTimes(other.snapshot.time, one.snapshot.time));
  const ofLines = `several clusters, or copies of one cluster, have backed up volume ${volume}, so the backup must be chosen with --backup`;
  return { reason: rivals.length > 0 ? ofLines : choice!.reason, candidates };
}

/** A reason to doubt that the newest backup is the wanted one. */
interface Doubt {
  /** The backup that may be meant instead. */
  readonly before: Snapshot;
  /** What it means for the newest backup. */
  readonly reason: string;
  readonly note: string;
}

/** Doubts a backup that is dated in the future: it would always be chosen over those that were made since. */
function misdated(snapshots: readonly Snapshot[], nowMs: number): readonly Doubt[] {
  const before = snapshots.findLast(({ time }) => timestampMs(time) <= nowMs + CLOCK_SKEW_MS);
  if (!before || before === snapshots.at(-1)) return [];
  return [
    { before, reason: "is dated in the future, so it may not really be the newest", note: "the last with a past date" },
  ];
}

/** Lists the signs that data was lost before the newest backup: the volume was replaced, or the backups shrank. */
function lossesOf(snapshots: readonly Snapshot[], record: BackupRecord | undefined): readonly Doubt[] {
  const losses: Doubt[] = [];
  const newest = snapshots.at(-1)!;
  const since = record?.lineageSince ?? record?.keepsBefore;
  const replaced = since && snapshots.findLast(({ time }) => compareTimes(time, since) < 0);
  if (replaced && replaced !== newest) {
    const reason = "may be missing earlier data, because it was made after the volume or the cluster was replaced";
    losses.push({ before: replaced, reason, note: "the last before the replacement" });
  }
  // The sizes of a dump and of files cannot be compared, unless one is nothing.
  const alike = snapshots.filter((one) => newest.bytes === 0 || isDump(one) === isDump(newest)).reverse();
  for (const [index, before] of alike.slice(1).entries()) {
    const after = alike[index]!;
    const isLoss = hasShrunk(before, after) || (after.bytes === 0 && before.bytes > 0);
    if (!isLoss || newest.bytes >= before.bytes * RECOVERED_SHARE) continue;
    const reason = `has ${formatBytes(newest.bytes)}, and an earlier one has ${formatBytes(before.bytes)}, so data may be missing`;
    losses.push({ before, reason, note: "the last before the backups shrank" });
  }
  return losses;
}

function timeOf({ time }: Snapshot): string {
  return utcText(timestampMs(time));
}

/** Lists show times to the second, so a backup's own time, as shown, chooses that backup. */
export function isUpTo({ time }: Snapshot, { at }: BackupRequest): boolean {
  return !at || (time?.seconds ?? 0) <= at.seconds;
}

function byTime(request: BackupRequest, snapshots: readonly Snapshot[]): Snapshot {
  const { volume, at } = request;
  const chosen = snapshots.findLast((one) => isUpTo(one, request));
  if (chosen) return chosen;
  const [wanted, oldest] = [at, snapshots[0]!.time].map((time) => utcText(timestampMs(time)));
  throw notFound(
    `volume ${volume} has no backup from ${wanted} or earlier; choose a later time; the oldest backup is from ${oldest}`,
  );
}

function byId({ volume, snapshotId }: BackupRequest, snapshots: readonly Snapshot[]): Snapshot {
  const [chosen, other] = snapshots.filter(({ id }) => id.startsWith(snapshotId) || snapshotId.startsWith(id));
  const advice = `"tsctl backup ls ${volume}" lists them`;
  if (!chosen) throw notFound(`volume ${volume} has no backup ${snapshotId}: ${advice}`);
  if (other) throw invalidArgument(`several backups of volume ${volume} begin with ${snapshotId}: ${advice}`);
  return chosen;
}
