/** Describes one segment item by item. It continues after damage, and shows what can be seen without the segment's key. */
import { createHash } from "node:crypto";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import { isContinuation, openRecord, parseRecordHeader, type RecordHeader, tagOf } from "./record.js";
import { decodeContent, type RecordContent } from "./record-content.js";
import {
  openHeader,
  type PreviousSegment,
  parseHeader,
  parseSegmentName,
  type SegmentState,
  segmentKey,
  segmentName,
} from "./segment-header.js";
import { nextRecord, scanAt } from "./segment-scan.js";

export type SegmentItem =
  | {
      readonly kind: "segment";
      readonly file: string;
      readonly sizeBytes: number;
      readonly sequence: number;
      readonly keyId: string;
      /** The state of the log when the segment began; undefined when the key is not known. */
      readonly state: SegmentState | undefined;
    }
  | {
      readonly kind: "record";
      readonly file: string;
      readonly offset: number;
      readonly bytes: number;
      /** The number of the record in its segment, from 0; undefined for the mark that the next segment was started. */
      readonly number: number | undefined;
      /** The content of the record; undefined when the key is not known. */
      readonly content: RecordContent | undefined;
    }
  /** The end of the segment: there are only zeros from here on. */
  | { readonly kind: "end"; readonly file: string; readonly offset: number }
  /** The remains of an interrupted write, which recovery removes. */
  | { readonly kind: "torn"; readonly file: string; readonly offset: number; readonly bytes: number }
  | { readonly kind: "damage"; readonly file: string; readonly offset: number; readonly reason: string }
  /** The segment is sealed with a key that the key file does not contain. */
  | { readonly kind: "locked"; readonly file: string; readonly keyId: string };

/** The position of an inspected segment in the sequence of segments. */
export interface SegmentBounds {
  readonly sequence: number;
  /** The previous segment according to this one's header; undefined when that cannot be read. */
  readonly previous: PreviousSegment | undefined;
  /** The end of this segment, which its successor's header should state; undefined when damage was found. */
  readonly end: PreviousSegment | undefined;
}

export function* inspectSegment(
  file: string,
  bytes: Buffer,
  keyRing: Pick<KeyRing, "get">,
): Generator<SegmentItem, SegmentBounds | undefined, undefined> {
  const damage = (offset: number, reason: string) => ({ kind: "damage", file, offset, reason }) as const;
  const header = parseHeader(bytes);
  if (typeof header === "string") {
    yield damage(0, header);
    return undefined;
  }
  const { sequence, keyId } = header;
  const dataKey = keyRing.get(keyId);
  const key = dataKey && segmentKey(dataKey, header.salt, sequence);
  const state = key && openHeader(header, key);
  yield { kind: "segment", file, sizeBytes: bytes.length, sequence, keyId, state };
  if (!key) yield { kind: "locked", file, keyId };
  else if (!state) yield damage(0, `the header cannot be decrypted with key ${keyId}`);
  const named = parseSegmentName(file);
  if (named?.sequence !== sequence || (state && file !== segmentName(sequence, state.lastIndex + 1))) {
    yield damage(
      0,
      `the file's name does not match its content (log segment ${sequence}), so the file was renamed or swapped`,
    );
  }

  const hash = createHash("sha256").update(header.covered);
  let offset = header.recordsOffset;
  let number = 0;
  let isWhole = true;
  let end: PreviousSegment | undefined;
  for (;;) {
    const found = scanAt(bytes, offset, number);
    if (found.kind === "record") {
      const opened = key && contentOf(bytes, offset, found.header, key);
      if (typeof opened === "string") {
        isWhole = false;
        yield damage(offset, opened);
      } else {
        yield describe(file, offset, found.header, opened);
      }
      if (isContinuation(found.header)) {
        end ??= { sequence, records: number, endOffset: offset, digest: hash.copy().digest() };
      } else {
        hash.update(tagOf(bytes, offset, found.header));
        number++;
      }
      offset += found.header.bytes;
      continue;
    }
    if (found.kind === "end") yield { kind: "end", file, offset };
    if (found.kind === "torn") yield { kind: "torn", file, offset, bytes: found.bytes };
    if (found.kind === "damage") {
      isWhole = false;
      yield damage(offset, found.reason);
      const next = nextRecord(bytes, offset + 1);
      if (next !== undefined) {
        offset = next;
        const { number: found } = parseRecordHeader(bytes, next)!;
        number = isContinuation({ number: found }) ? number : found;
        continue;
      }
    }
    end ??= { sequence, records: number, endOffset: offset, digest: hash.digest() };
    return { sequence, previous: state?.previous, end: isWhole ? end : undefined };
  }
}

function describe(file: string, offset: number, header: RecordHeader, content: RecordContent | undefined): SegmentItem {
  const number = isContinuation(header) ? undefined : header.number;
  return { kind: "record", file, offset, bytes: header.bytes, number, content };
}

/** Decodes the content of a record. @returns the content, or a reason when it cannot be read */
function contentOf(bytes: Buffer, offset: number, header: RecordHeader, key: Uint8Array): RecordContent | string {
  const plain = openRecord(bytes, offset, header, key);
  if (!plain) return "a record cannot be decrypted with its key";
  try {
    return decodeContent(plain);
  } catch (error) {
    return `invalid record content: ${(error as Error).message}`;
  }
}
