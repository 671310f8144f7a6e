/** Reads the newest snapshot and the log of a Docker manager, both still sealed. It takes only what dockerd itself can leave behind. */
import { join } from "node:path";
import { Snapshot } from "../../api/generated/raftpb/raft.js";
import { ClientError } from "../../operations/failure.js";
import { crc32c } from "./crc32c.js";
import { readFields } from "./fields.js";
import { damaged, namesIn, readBytes } from "./files.js";
import { LogReplay, type Position, type ReplayedLog } from "./log-replay.js";
import { RecordType, readSegment, type Segment, SegmentError } from "./log-segment.js";

export const LOG_FOLDER = "raft/wal-v3-encrypted";
const SNAPSHOT_FOLDER = "raft/snap-v3-encrypted";
/** TERM-INDEX.snap and SEQUENCE-INDEX.wal, in hexadecimal. Other files are spare segments, or what dockerd has set aside. */
const SNAPSHOT_NAME = /^[0-9a-f]{16}-[0-9a-f]{16}\.snap$/;
const SEGMENT_NAME = /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/;

/** A segment has this size from the start. The write that fills it is its last one, and may make it longer. */
export const SEGMENT_BYTES = 64_000_000;
/** A snapshot is in memory four times while it is opened. */
const MAX_FILE_BYTES = 512 << 20;
/** The limit on the log after the snapshot. Docker takes one after 10,000 entries, most of which have a few kilobytes. */
const MAX_SEGMENTS = 32;

export interface SealedSnapshot extends Position {
  readonly path: string;
  readonly data: Buffer;
}

export interface SealedLog extends ReplayedLog {
  readonly path: string;
  /** Whether an incomplete last record was left out. */
  readonly isTorn: boolean;
}

/**
 * Reads the newest snapshot; undefined when there is none. An older one never stands in for it.
 * @throws ClientError
 */
export function readNewestSnapshot(swarmFolder: string): SealedSnapshot | undefined {
  const folder = join(swarmFolder, SNAPSHOT_FOLDER);
  const name = namesIn(folder).findLast((one) => SNAPSHOT_NAME.test(one));
  if (name === undefined) return undefined;
  const path = join(folder, name);
  const fields = readFields(readListed(path));
  const content = fields?.bytes.get(2);
  if (!content) throw damaged(path, "it is truncated, or is not a snapshot");
  if (fields?.numbers.get(1) !== crc32c(content)) throw damaged(path, "it fails its checksum");
  const { data, metadata } = Snapshot.decode(content);
  return { path, data, index: metadata?.index ?? 0, term: metadata?.term ?? 0 };
}

/** Reads the entries that follow a snapshot. @throws ClientError */
export function readLog(swarmFolder: string, snapshot: Position): SealedLog {
  const folder = join(swarmFolder, LOG_FOLDER);
  const names = namesIn(folder);
  const needed = neededSegments(folder, names, snapshot.index);
  const replay = new LogReplay(snapshot);
  let path = folder;
  let previous: Pick<Segment, "crc" | "isTorn"> | undefined;
  try {
    for (const name of needed) {
      path = join(folder, name);
      const bytes = readListed(path);
      // After a torn write dockerd cuts the segment off, and keeps the original beside it.
      if (bytes.length < SEGMENT_BYTES && !names.includes(`${name}.broken`)) {
        throw new SegmentError(`it is truncated, at ${bytes.length} of ${SEGMENT_BYTES} bytes`);
      }
      const { seed, records, crc, isTorn } = readSegment(bytes);
      if (previous && (previous.isTorn || previous.crc !== seed)) {
        throw new SegmentError(
          "records are missing before this file, because the previous file of the Raft log is cut short",
        );
      }
      for (const record of records) replay.add(record);
      if (name === needed.at(-1) && isFull(records)) throw new SegmentError("the segment after it is missing");
      previous = { crc, isTorn };
    }
    path = folder;
    return { ...replay.finish(), path, isTorn: previous?.isTorn ?? false };
  } catch (error) {
    throw error instanceof SegmentError ? damaged(path, error.message) : error;
  }
}

/** Returns the segment in which the snapshot's entry is, and all later ones. */
function neededSegments(folder: string, names: readonly string[], snapshotIndex: number): readonly string[] {
  const segments = names.filter((name) => SEGMENT_NAME.test(name));
  const numbersOf = (name: string) => name.split("-").map((digits) => Number.parseInt(digits, 16)) as [number, number];
  if (segments.length === 0) throw damaged(folder, "it has no .wal file");
  const first = segments.findLastIndex((name) => numbersOf(name)[1] <= snapshotIndex);
  if (first < 0) throw damaged(folder, `the Raft log file before ${segments[0]}, or the newest snapshot, is missing`);
  const needed = segments.slice(first);
  const late = needed.find((name, at) => numbersOf(name)[0] !== numbersOf(needed[0]!)[0] + at);
  if (late !== undefined) throw damaged(folder, `the segment before ${late} is missing`);
  if (needed.length > MAX_SEGMENTS) {
    throw new ClientError(
      `${folder} has more than ${MAX_SEGMENTS} log segments after its last snapshot; to let Docker take a new snapshot, run "docker swarm update --snapshot-interval 1000"`,
    );
  }
  return needed;
}

/** Whether dockerd has begun the next segment, which it does after each write of entries that ends beyond the size. */
function isFull(records: Segment["records"]): boolean {
  const last = records.findLast(({ type }) => type !== RecordType.SnapshotMark);
  return last !== undefined && last.offset + last.data.length >= SEGMENT_BYTES;
}

function readListed(path: string): Buffer {
  const bytes = readBytes(path, MAX_FILE_BYTES);
  if (!bytes)
    throw new ClientError(`${path} disappeared while it was read; stop dockerd, or use a copy of its swarm folder`);
  return bytes;
}
