/**
 * The content of a record before it is sealed. It is a list of items, each with a kind (1 byte), a length (varint) and its bytes.
 *
 *     entry       raftpb.Entry: replaces the log's entry at its index and truncates what follows
 *     hard state  raftpb.HardState
 *     identity    the bytes that were passed to setIdentity
 *     kept        the snapshot that the log depends on from now on, and the first segment that is still needed
 *     restart     raftpb.SnapshotMetadata: the log is emptied, and continues after this snapshot
 *     continued   no bytes: the segment is complete, and the next one is on the disk
 *     closed      no bytes: the member was shut down cleanly
 *
 * The items of a record take effect together or not at all.
 */
import { type Entry, HardState, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import { ByteReader, entryBytes, readEntry, varintBytes, writeEntry, writeVarint } from "./entry-codec.js";

export interface SnapshotPosition {
  readonly index: number;
  readonly term: number;
}

/** The point up to which the log was compacted. */
export interface CompactionPoint {
  /** The snapshot that the log depends on; its index is 0 when there is none. */
  readonly snapshot: SnapshotPosition;
  /** The first segment that is needed. Those with a lower sequence were removed, or are about to be. */
  readonly firstSequence: number;
}

/** Merges two values in whichever order they were recorded: neither the snapshot nor the first segment ever goes back. */
export function laterCompactionPoint(a: CompactionPoint, b: CompactionPoint): CompactionPoint {
  return {
    snapshot: a.snapshot.index > b.snapshot.index ? a.snapshot : b.snapshot,
    firstSequence: Math.max(a.firstSequence, b.firstSequence),
  };
}

/** The content of a record. All fields but `entries` are optional, and they take effect in this order. */
export interface RecordContent {
  readonly restart?: SnapshotMetadata | undefined;
  readonly entries: readonly Entry[];
  readonly hardState?: HardState | undefined;
  readonly identity?: Uint8Array | undefined;
  readonly kept?: CompactionPoint | undefined;
  readonly mark?: "continued" | "closed" | undefined;
}

const KIND = { entry: 1, hardState: 2, identity: 3, kept: 4, restart: 5, continued: 6, closed: 7 } as const;

/** Encodes the plaintext of a record, ready to be sealed. */
export function encodeContent(content: RecordContent): Buffer {
  const small: [kind: number, bytes: Uint8Array][] = [];
  if (content.hardState) small.push([KIND.hardState, HardState.encode(content.hardState).finish()]);
  if (content.identity) small.push([KIND.identity, content.identity]);
  if (content.kept) small.push([KIND.kept, encodeKept(content.kept)]);
  if (content.mark) small.push([KIND[content.mark], NOTHING]);
  const restart = content.restart && SnapshotMetadata.encode(content.restart).finish();

  let size = restart ? itemBytes(restart.length) : 0;
  const sizes: number[] = new Array(content.entries.length);
  for (const [at, entry] of content.entries.entries()) {
    sizes[at] = entryBytes(entry);
    size += itemBytes(sizes[at]);
  }
  for (const [, bytes] of small) size += itemBytes(bytes.length);

  const target = Buffer.allocUnsafe(size);
  let at = restart ? writeItem(target, 0, KIND.restart, restart) : 0;
  for (const [number, entry] of content.entries.entries()) {
    target[at] = KIND.entry;
    at = writeEntry(target, writeVarint(target, at + 1, sizes[number]!), entry);
  }
  for (const [kind, bytes] of small) at = writeItem(target, at, kind, bytes);
  return target;
}

/** Decodes the plaintext of a record. @throws RangeError when the bytes are not valid content */
export function decodeContent(bytes: Buffer): RecordContent {
  const entries: Entry[] = [];
  const content: { -readonly [Key in keyof RecordContent]: RecordContent[Key] } = { entries };
  for (const reader = new ByteReader(bytes); !reader.isAtEnd;) {
    const kind = reader.byte();
    const length = reader.varint();
    if (kind === KIND.entry) entries.push(readEntry(reader.part(length)));
    else if (kind === KIND.hardState) content.hardState = HardState.decode(reader.bytes(length));
    else if (kind === KIND.identity) content.identity = reader.bytes(length);
    else if (kind === KIND.kept) content.kept = decodeKept(reader.part(length));
    else if (kind === KIND.restart) content.restart = SnapshotMetadata.decode(reader.bytes(length));
    else if (kind === KIND.continued) content.mark = "continued";
    else if (kind === KIND.closed) content.mark = "closed";
    else throw new RangeError(`unknown item kind ${kind}`);
  }
  return content;
}

function itemBytes(length: number): number {
  return 1 + varintBytes(length) + length;
}

function writeItem(target: Buffer, offset: number, kind: number, bytes: Uint8Array): number {
  target[offset] = kind;
  const at = writeVarint(target, offset + 1, bytes.length);
  target.set(bytes, at);
  return at + bytes.length;
}

function encodeKept({ snapshot, firstSequence }: CompactionPoint): Buffer {
  const numbers = [snapshot.index, snapshot.term, firstSequence];
  const bytes = Buffer.allocUnsafe(numbers.reduce((sum, number) => sum + varintBytes(number), 0));
  numbers.reduce((at, number) => writeVarint(bytes, at, number), 0);
  return bytes;
}

function decodeKept(reader: ByteReader): CompactionPoint {
  return { snapshot: { index: reader.varint(), term: reader.varint() }, firstSequence: reader.varint() };
}

const NOTHING = new Uint8Array(0);
