/** Reads and checks the content of a log folder, without changing anything. */
import type { SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import type { Disk } from "../disk/disk.js";
import type { StoredSnapshot } from "../snapshot/snapshot-folder.js";
import { parseSnapshotName, type SnapshotId, snapshotName } from "../snapshot/snapshot-format.js";
import { SnapshotReader } from "../snapshot/snapshot-reader.js";
import { type RecoveredLog, recoverLog } from "../wal/recovery.js";
import type { Replay } from "../wal/replay.js";
import { UNFINISHED } from "../wal/segment-header.js";
import { LogDamagedError, type StoredState } from "./log-storage.js";

export interface Recovered {
  readonly log: RecoveredLog;
  readonly snapshots: readonly StoredSnapshot[];
  readonly state: StoredState;
  /** The files that are to be removed. */
  readonly leftovers: readonly string[];
}

const NO_SNAPSHOT: SnapshotMetadata = { confState: undefined, index: 0, term: 0 };

/** Recovers the state from the snapshots and the log in a folder. @throws LogDamagedError, LogLockedError, DiskError */
export async function recover(disk: Disk, keyRing: Pick<KeyRing, "get">): Promise<Recovered> {
  const names = await disk.list();
  const log = await recoverLog(disk, names, keyRing);
  const { replay } = log;
  const found = names.flatMap((name) => {
    const id = parseSnapshotName(name);
    return id ? [{ name, ...id }] : [];
  });
  if (found[0] && log.segments.length === 0) {
    throw new LogDamagedError(
      found[0].name,
      0,
      "this Raft snapshot exists, but all segment files of the Raft log are missing",
    );
  }
  // A snapshot is valid when the log refers to it, or contains its last entry. Any other one came from a leader and was not installed.
  const valid = found
    .filter((id) => id.index <= replay.kept.snapshot.index || replay.termAt(id.index) === id.term)
    .sort((a, b) => a.index - b.index);
  const orphaned = found.filter((id) => !valid.includes(id)).map(({ name }) => name);
  const newest = valid.at(-1);
  checkNewest(newest, replay.kept.snapshot);
  const notes: string[] = [];
  const snapshots: StoredSnapshot[] = [];
  let snapshot = NO_SNAPSHOT;
  for (const id of valid) {
    const read = await readSnapshot(disk, id, keyRing, id === newest, notes);
    snapshots.push(read.stored);
    if (read.metadata) snapshot = read.metadata;
  }
  checkConnected(log, snapshot);
  if (log.tornBytes > 0) {
    const { name, position } = log.last!;
    notes.push(`dropped a torn write of ${log.tornBytes} bytes: ${name} at ${position.endOffset}`);
  }
  for (const name of orphaned)
    notes.push(`removed an unused snapshot, which the leader had sent but this manager had never loaded: ${name}`);
  for (const name of log.leftovers) notes.push(`removed a compacted segment: ${name}`);
  const { identity, hardState, entries } = replay;
  return {
    log,
    snapshots,
    leftovers: [...names.filter((name) => name.endsWith(UNFINISHED)), ...orphaned, ...log.leftovers],
    state: {
      identity,
      hardState: { ...hardState, commit: Math.max(hardState.commit, snapshot.index) },
      snapshot,
      entries,
      notes,
    },
  };
}

function checkNewest(newest: SnapshotId | undefined, needed: SnapshotId): void {
  if (needed.index === 0 || (newest && newest.index > needed.index)) return;
  if (newest?.index === needed.index && newest.term === needed.term) return;
  throw new LogDamagedError(snapshotName(needed), 0, "the snapshot that the log depends on is missing");
}

/** Reads a stored snapshot. The newest one is read to its end. Older ones are not needed, so damage to them is only noted. */
async function readSnapshot(
  disk: Disk,
  { name, index, term }: SnapshotId & { readonly name: string },
  keyRing: Pick<KeyRing, "get">,
  isNewest: boolean,
  notes: string[],
): Promise<{ readonly stored: StoredSnapshot; readonly metadata?: SnapshotMetadata }> {
  try {
    const reader = await SnapshotReader.open(disk, name, keyRing);
    try {
      if (isNewest) await reader.verify();
      const { sizeBytes, keyId, metadata } = reader;
      return { stored: { name, index, term, sizeBytes, keyId }, metadata };
    } finally {
      await reader.close();
    }
  } catch (error) {
    if (isNewest || !(error instanceof LogDamagedError)) throw error;
    notes.push(`${error.message}; using a newer snapshot instead`);
    return { stored: { name, index, term, sizeBytes: 0, keyId: undefined } };
  }
}

/** Checks that the snapshot and the entries form one history without gaps. */
function checkConnected({ replay, segments }: RecoveredLog, snapshot: SnapshotId): void {
  const [first] = replay.entries;
  const damaged = (reason: string) => new LogDamagedError(segments[0]!.name, 0, reason);
  if (first && first.Index > snapshot.index + 1) {
    throw damaged(`the log begins at index ${first.Index}, but the newest snapshot ends at ${snapshot.index}`);
  }
  const { lastIndex, hardState } = replay;
  if (!first && lastIndex > snapshot.index) throw damaged(`entries up to index ${lastIndex} are missing`);
  if (lastIndex < snapshot.index) {
    throw damaged(`the log ends at index ${lastIndex}, but the snapshot that it depends on ends at ${snapshot.index}`);
  }
  if (hardState.commit > lastIndex) {
    throw damaged(`index ${hardState.commit} is committed, but the log ends at ${lastIndex}`);
  }
  checkSnapshotTerm(replay, snapshot, damaged);
}

function checkSnapshotTerm(replay: Replay, { index, term }: SnapshotId, damaged: (reason: string) => Error): void {
  const entryTerm = replay.termAt(index);
  if (entryTerm !== undefined && entryTerm !== term) {
    throw damaged(`entry ${index} has term ${entryTerm}, but the snapshot at that index has term ${term}`);
  }
}
