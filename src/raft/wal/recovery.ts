/** Recovers the log from the segments on a disk. It only reads. */
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import type { Disk } from "../disk/disk.js";
import { LogDamagedError } from "../storage/log-storage.js";
import { isContinuation, type RecordHeader } from "./record.js";
import { INITIAL_HARD_STATE, Replay } from "./replay.js";
import { type PreviousSegment, parseSegmentName, type SegmentState } from "./segment-header.js";
import { type OpenedSegment, openSegment } from "./segment-reader.js";

/** The properties of a segment without its records. */
export interface SegmentSummary {
  readonly name: string;
  readonly sequence: number;
  readonly sizeBytes: number;
  readonly keyId: string;
  /** The highest index of its entries; 0 when it has none. */
  readonly maxIndex: number;
  /** Whether the log was restarted in this segment, so that the segments before it are not needed. */
  readonly hasRestart: boolean;
}

export interface RecoveredLog {
  readonly replay: Replay;
  /** The segments from the oldest to the newest. */
  readonly segments: readonly SegmentSummary[];
  /** The end of the newest segment; undefined when there are no segments. */
  readonly last: SegmentEnd | undefined;
  /** The number of bytes that an interrupted write has left after the end of the last segment. */
  readonly tornBytes: number;
  /** Segments that are not needed any more, but were not removed because of a crash. */
  readonly leftovers: readonly string[];
}

/** The end of the newest segment, after which the next one continues. */
export interface SegmentEnd {
  readonly name: string;
  readonly key: Uint8Array;
  readonly position: PreviousSegment;
}

interface SegmentFile {
  readonly name: string;
  readonly sequence: number;
}

/** Reads the segments among the files and replays their records. @throws LogDamagedError, LogLockedError, DiskError */
export async function recoverLog(
  disk: Disk,
  names: readonly string[],
  keyRing: Pick<KeyRing, "get">,
): Promise<RecoveredLog> {
  const all = segmentsAmong(names);
  // Individual removed segments may reappear after a crash, so only the newest sequence without a gap is used.
  let start = Math.max(0, all.length - 1);
  while (start > 0 && all[start - 1]!.sequence === all[start]!.sequence - 1) start--;
  const consecutive = all.slice(start);
  const segments: SegmentSummary[] = [];
  let replay: Replay | undefined;
  let last: OpenedSegment | undefined;
  let tornBytes = 0;
  let next = consecutive[0] && (await openSegment(disk, consecutive[0].name, keyRing));
  while (next) {
    const segment: OpenedSegment = next;
    const successor = consecutive[segments.length + 1];
    next = successor && (await openSegment(disk, successor.name, keyRing));
    replay ??= new Replay(segment.state);
    const reading = { segment, replay, maxIndex: 0, hasRestart: false };
    if (next) readComplete(reading, next);
    else tornBytes = readLast(reading);
    const { maxIndex, hasRestart } = reading;
    segments.push({
      name: segment.name,
      sequence: segment.sequence,
      sizeBytes: next ? segment.bytes.length : segment.offset,
      keyId: segment.header.keyId,
      maxIndex,
      hasRestart,
    });
    last = segment;
  }
  replay ??= new Replay(EMPTY);
  if (consecutive[0] && replay.kept.firstSequence < consecutive[0].sequence) {
    throw new LogDamagedError(consecutive[0].name, 0, `segment ${consecutive[0].sequence - 1} before it is missing`);
  }
  return {
    replay,
    segments,
    last: last && {
      name: last.name,
      key: last.key,
      position: { sequence: last.sequence, records: last.number, endOffset: last.offset, digest: last.digest() },
    },
    tornBytes,
    leftovers: all.slice(0, start).map(({ name }) => name),
  };
}

/** Returns the segments among the files, in sequence. @throws LogDamagedError when two have the same sequence number */
function segmentsAmong(names: readonly string[]): SegmentFile[] {
  const all = names
    .flatMap((name) => {
      const parsed = parseSegmentName(name);
      return parsed ? [{ name, sequence: parsed.sequence }] : [];
    })
    .sort((a, b) => a.sequence - b.sequence);
  for (const [at, { name, sequence }] of all.entries()) {
    if (sequence === all[at - 1]?.sequence) throw new LogDamagedError(name, 0, `duplicate segment ${sequence}`);
  }
  return all;
}

interface SegmentReplay {
  readonly segment: OpenedSegment;
  readonly replay: Replay;
  maxIndex: number;
  hasRestart: boolean;
}

/**
 * Reads a complete segment. The next segment's header says how many records it has; after them there
 * is a mark, zeros or an interrupted write.
 * @throws LogDamagedError
 */
function readComplete(reading: SegmentReplay, next: OpenedSegment): void {
  const { segment } = reading;
  const { previous } = next.state;
  while (segment.number < previous.records) {
    const found = segment.scan();
    if (found.kind === "damage") throw segment.damaged(found.reason);
    if (found.kind !== "record" || isContinuation(found.header)) {
      throw segment.damaged(`the segment ends after ${segment.number} of ${previous.records} records`);
    }
    takeRecord(reading, found.header);
  }
  if (
    previous.sequence !== segment.sequence ||
    previous.endOffset !== segment.offset ||
    !segment.digest().equals(previous.digest)
  ) {
    throw new LogDamagedError(
      next.name,
      0,
      `this file does not follow on from the previous log file, ${segment.name}, so one of the two files was replaced`,
    );
  }
}

/** Reads the last segment. @returns the size of a torn write at its end @throws LogDamagedError */
function readLast(reading: SegmentReplay): number {
  const { segment } = reading;
  for (;;) {
    const found = segment.scan();
    if (found.kind === "damage") throw segment.damaged(found.reason);
    if (found.kind === "end") return 0;
    if (found.kind === "torn") return found.bytes;
    if (isContinuation(found.header))
      throw segment.damaged(`segment ${segment.sequence + 1}, which follows, is missing`);
    takeRecord(reading, found.header);
  }
}

function takeRecord(reading: SegmentReplay, header: RecordHeader): void {
  const { segment, replay } = reading;
  const { offset } = segment;
  const content = segment.take(header);
  const reason = replay.add(content);
  if (reason) throw new LogDamagedError(segment.name, offset, reason);
  for (const { Index } of content.entries) reading.maxIndex = Math.max(reading.maxIndex, Index);
  reading.hasRestart ||= content.restart !== undefined;
}

const EMPTY: Omit<SegmentState, "previous"> = {
  hardState: INITIAL_HARD_STATE,
  identity: undefined,
  lastIndex: 0,
  kept: { snapshot: { index: 0, term: 0 }, firstSequence: 1 },
};
