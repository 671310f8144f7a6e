/** A log of several files. */
import { mkdirSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { LOG_FOLDER, readLog } from "../../../src/migrate/docker-state/raft-files.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { entry, mark, owner, segmentOf } from "./segment-writer.js";

const first = segmentOf([owner(), mark(0, 0), entry(1), entry(2)]);
const second = segmentOf([owner(), entry(3), entry(4), mark(3, 1)], first.crc);
const third = segmentOf([owner(), entry(5)], second.crc);
const shortened = segmentOf([owner(), mark(0, 0), entry(1)]);

type Segments = readonly (readonly [sequence: number, index: number, bytes: Buffer])[];

/** Writes segments as dockerd leaves those that it has repaired: short, and with the original beside them. */
function folderWith(t: ExecutionContext, segments: Segments): { folder: string; paths: readonly string[] } {
  const folder = temporaryDirectory(t);
  mkdirSync(join(folder, LOG_FOLDER), { recursive: true });
  const hex = (number: number) => number.toString(16).padStart(16, "0");
  const paths = segments.map(([sequence, index, bytes]) => {
    const path = join(folder, LOG_FOLDER, `${hex(sequence)}-${hex(index)}.wal`);
    writeFileSync(path, bytes);
    writeFileSync(`${path}.broken`, "");
    return path;
  });
  return { folder, paths };
}

const CASES: readonly (readonly [string, Segments, snapshotIndex: number, readonly number[] | RegExp])[] = [
  [
    "segments are read in their order",
    [
      [0, 0, first.bytes],
      [1, 3, second.bytes],
      [2, 5, third.bytes],
    ],
    0,
    [1, 2, 3, 4, 5],
  ],
  [
    "those before the snapshot are not read",
    [
      [0, 0, Buffer.from("?")],
      [1, 3, second.bytes],
      [2, 5, third.bytes],
    ],
    3,
    [4, 5],
  ],
  [
    "a missing first one is named",
    [[1, 3, second.bytes]],
    0,
    /the Raft log file before 0+1-0+3.wal, or the newest snapshot, is missing/,
  ],
  [
    "a missing middle one is named",
    [
      [0, 0, first.bytes],
      [2, 5, third.bytes],
    ],
    0,
    /the segment before 0+2-0+5.wal is missing/,
  ],
  [
    "one that has lost whole records is noticed",
    [
      [0, 0, shortened.bytes],
      [1, 3, second.bytes],
    ],
    0,
    /previous file of the Raft log is cut short/,
  ],
];

for (const [title, segments, index, expected] of CASES) {
  test(title, (t) => {
    const { folder } = folderWith(t, segments);
    const read = () => readLog(folder, { index, term: Math.min(index, 1) }).entries.map(({ Index }) => Index);
    if (expected instanceof RegExp) t.throws(read, { message: expected });
    else t.deepEqual(read(), [...expected]);
  });
}

test("a segment that is too large for memory is not read", (t) => {
  const { folder, paths } = folderWith(t, [[0, 0, first.bytes]]);
  truncateSync(paths[0]!, 1024 ** 3);
  t.throws(() => readLog(folder, { index: 0, term: 0 }), {
    message: /is too large: the limit for this file is 512 MiB/,
  });
});
