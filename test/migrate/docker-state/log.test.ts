import test from "ava";
import * as fc from "fast-check";
import { crc32c } from "../../../src/migrate/docker-state/crc32c.js";
import { LogReplay, type Position } from "../../../src/migrate/docker-state/log-replay.js";
import { readSegment, SegmentError } from "../../../src/migrate/docker-state/log-segment.js";
import { forAll } from "../../for-all.js";
import { commit, entry, mark, owner, segmentOf, type Written } from "./segment-writer.js";

const START: Position = { index: 0, term: 0 };
const SECTOR_BYTES = 512;

const withZeros = (bytes: Buffer) => Buffer.concat([bytes, Buffer.alloc(4 * SECTOR_BYTES)]);

/** Returns the entries as "INDEX/TERM", and "torn" after them for an incomplete record. */
function read(bytes: Buffer, snapshot = START): string {
  const { records, isTorn } = readSegment(bytes);
  const replay = new LogReplay(snapshot);
  for (const record of records) replay.add(record);
  const entries = replay.finish().entries.map(({ Index, Term }) => `${Index}/${Term}`);
  return [...entries, ...(isTorn ? ["torn"] : [])].join(" ");
}

const logOf = (records: readonly Written[]) => segmentOf([owner(), mark(0, 0), ...records]).bytes;

test("the checksum is CRC-32C, and can be continued", (t) => {
  t.is(crc32c(Buffer.from("123456789")), 0xe3069283);
  t.is(crc32c(Buffer.from("6789"), crc32c(Buffer.from("12345"))), 0xe3069283);
});

const CASES: readonly (readonly [string, readonly Written[], Position, string | RegExp])[] = [
  ["entries beyond the commit index count", [entry(1), commit(1), entry(2)], START, "1/1 2/1"],
  ["a repeated index replaces all from there", [entry(1), entry(2), entry(3), entry(2, 2)], START, "1/1 2/2"],
  ["entries up to the snapshot are left out", [entry(1), entry(2), mark(1, 1)], { index: 1, term: 1 }, "2/1"],
  [
    "an entry before the snapshot replaces those after it",
    [entry(1), entry(2), entry(3), entry(2, 2), mark(2, 2)],
    { index: 2, term: 2 },
    "",
  ],
  [
    "a leader's snapshot replaces a follower's entries of an earlier term",
    [entry(1), entry(2), entry(3), mark(2, 2)],
    { index: 2, term: 2 },
    "",
  ],
  ["a snapshot is not needed while the log has its entries", [entry(1), entry(2), mark(2, 1)], START, "1/1 2/1"],
  [
    "a leader's snapshot is needed",
    [entry(1), mark(9, 1)],
    START,
    /snapshot file that the Raft log needs is missing \(Raft index 9\)/,
  ],
  [
    "a snapshot of another history is needed",
    [entry(1), mark(1, 2)],
    START,
    /snapshot file .* is missing \(Raft index 1\)/,
  ],
  ["a gap is damage", [entry(1), entry(4)], START, /entries 2 to 3, or the snapshot with them, are missing/],
  [
    "a lost committed entry is damage",
    [entry(1), commit(2)],
    START,
    /entry 2 is committed, but the log ends at entry 1/,
  ],
  [
    "a log that is older than the snapshot is damage",
    [entry(1)],
    { index: 5, term: 1 },
    /ends too early, before entry 5/,
  ],
  ["segments of two managers are damage", [entry(1), owner("other")], START, /two different managers/],
];

for (const [title, records, snapshot, expected] of CASES) {
  test(title, (t) => {
    const bytes = withZeros(logOf(records));
    if (typeof expected === "string") t.is(read(bytes, snapshot), expected);
    else t.throws(() => read(bytes, snapshot), { instanceOf: SegmentError, message: expected });
  });
}

/** Sealed data have no runs of zeros. */
const entries = fc
  .array(fc.integer({ min: 1, max: 1500 }), { minLength: 1, maxLength: 6 })
  .map((sizes) => sizes.map((size, at) => entry(at + 1, 1, Buffer.alloc(size, 0xa5))));

test("no flipped bit changes what is read without an error", (t) => {
  const bytes = withZeros(logOf([entry(1), commit(1), entry(2)]));
  const { endOffset } = readSegment(bytes);
  const outcomes = new Set<string>();
  for (let bit = 0; bit < (endOffset + 16) * 8; bit++) {
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    try {
      // A bit in the zeros can look like the beginning of a write, which loses nothing.
      outcomes.add(read(bytes).replace(" torn", ""));
    } catch (error) {
      outcomes.add((error as Error).name);
    }
    bytes[bit >> 3]! ^= 1 << (bit & 7);
  }
  t.deepEqual([...outcomes].sort(), ["1/1 2/1", "SegmentError"]);
});

test("a write that ended at a sector leaves the complete records, and is reported", async (t) => {
  await forAll(t, [entries, fc.nat()], (records, choice) => {
    const bytes = logOf(records);
    const end = (1 + (choice % Math.ceil(bytes.length / SECTOR_BYTES))) * SECTOR_BYTES;
    const kept = records.filter((_, at) => logOf(records.slice(0, at + 1)).length <= end);
    const isTorn = kept.length < records.length && logOf(kept).length < end;
    const expected = [...kept.map((_, at) => `${at + 1}/1`), ...(isTorn ? ["torn"] : [])];
    t.is(read(withZeros(bytes).fill(0, end)), expected.join(" "));
  });
});

test("zeros before later records are damage", async (t) => {
  await forAll(t, [entries, fc.nat(), fc.integer({ min: 16, max: 2000 })], (records, choice, length) => {
    const end = logOf(records).length;
    const start = choice % (end - 16);
    const bytes = withZeros(logOf([...records, commit(1)])).fill(0, start, Math.min(end, start + length));
    t.throws(() => read(bytes), { instanceOf: SegmentError });
  });
});

test("a file that ends within a record is damage", (t) => {
  const bytes = logOf([entry(1)]);
  for (let end = logOf([]).length + 1; end < bytes.length; end++) {
    t.throws(() => read(bytes.subarray(0, end)), { message: /^it ends within the record at offset \d+$/ });
  }
});
