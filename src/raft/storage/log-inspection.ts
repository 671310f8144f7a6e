/** Describes a log that is not in use, item by item. It continues after damage and does not change anything. */
import type { SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import type { Disk } from "../disk/disk.js";
import { parseSnapshotName } from "../snapshot/snapshot-format.js";
import { SnapshotReader } from "../snapshot/snapshot-reader.js";
import { parseSegmentName } from "../wal/segment-header.js";
import { inspectSegment, type SegmentBounds, type SegmentItem } from "../wal/segment-inspection.js";
import { readWhole } from "../wal/segment-reader.js";
import { LogDamagedError, LogLockedError } from "./log-storage.js";

export type LogItem =
  | SegmentItem
  | {
      readonly kind: "snapshot";
      readonly file: string;
      readonly sizeBytes: number;
      readonly keyId: string;
      readonly metadata: SnapshotMetadata;
      /** The number of chunks that were read before the end of the snapshot, or before damage. */
      readonly chunks: number;
      readonly contentBytes: number;
    }
  /** A file that is neither a segment nor a snapshot: an unfinished one, or one of another program. */
  | { readonly kind: "other"; readonly file: string };

/** The log to inspect. With a key ring without keys, only what is not encrypted is shown. */
export interface LogFolder {
  /** The disk, which is only read. */
  readonly disk: Disk;
  readonly keyRing: Pick<KeyRing, "get">;
}

/** Describes the snapshots from the oldest to the newest, then the segments in sequence. @throws DiskError */
export async function* readLogFolder({ disk, keyRing }: LogFolder): AsyncGenerator<LogItem, void, undefined> {
  const names = await disk.list();
  for (const file of names) if (parseSnapshotName(file)) yield* inspectSnapshot(disk, file, keyRing);
  let before: SegmentBounds | undefined;
  for (const file of names) {
    const named = parseSegmentName(file);
    if (!named) continue;
    const bounds: SegmentBounds | undefined = yield* inspectSegment(file, await readWhole(disk, file), keyRing);
    if (before && bounds) yield* checkOrder(file, before, bounds);
    before = bounds ?? { sequence: named.sequence, previous: undefined, end: undefined };
  }
  for (const file of names) if (!parseSnapshotName(file) && !parseSegmentName(file)) yield { kind: "other", file };
}

function* checkOrder(file: string, before: SegmentBounds, { sequence, previous }: SegmentBounds): Generator<LogItem> {
  const damage = (reason: string) => ({ kind: "damage", file, offset: 0, reason }) as const;
  if (sequence !== before.sequence + 1) {
    const first = before.sequence + 1;
    const last = sequence - 1;
    yield damage(first === last ? `segment ${first} before it is missing` : `segments ${first} to ${last} are missing`);
    return;
  }
  const { end } = before;
  if (!previous || !end) return;
  if (previous.records !== end.records || !Buffer.from(previous.digest).equals(end.digest)) {
    yield damage(
      `this log segment does not follow on from the previous segment ${before.sequence}, which should have ${previous.records} records`,
    );
  }
}

async function* inspectSnapshot(disk: Disk, file: string, keyRing: LogFolder["keyRing"]): AsyncGenerator<LogItem> {
  let reader: SnapshotReader | undefined;
  let chunks = 0;
  let contentBytes = 0;
  let problem: LogItem | undefined;
  try {
    reader = await SnapshotReader.open(disk, file, keyRing);
    for await (const chunk of reader.chunks()) {
      chunks++;
      contentBytes += chunk.length;
    }
  } catch (error) {
    problem = itemOf(error, file);
  } finally {
    await reader?.close();
  }
  if (reader) {
    const { sizeBytes, keyId, metadata } = reader;
    yield { kind: "snapshot", file, sizeBytes, keyId, metadata, chunks, contentBytes };
  }
  if (problem) yield problem;
}

function itemOf(error: unknown, file: string): LogItem {
  if (error instanceof LogDamagedError) return { kind: "damage", file, offset: error.offset, reason: error.reason };
  if (error instanceof LogLockedError) return { kind: "locked", file, keyId: error.keyId ?? "" };
  throw error;
}
