/** The file names of a log. Their numbers are decimal with 16 digits, so that the names sort in sequence. */

/** Numbers in file names are padded to the 16 digits of the largest safe integer, so that the names sort in sequence. */
const NAME_DIGITS = 16;
const SEGMENT_NAME = /^(\d{16})-(\d{16})\.wal$/;
/** The suffix of files that are not complete yet. A crash may leave such a file behind, and it is not needed. */
export const UNFINISHED = ".new";

/**
 * Returns the file name of a segment, which consists of its sequence number, from 1, and the index that the
 * next new entry had when the segment began.
 */
export function segmentName(sequence: number, firstIndex: number): string {
  return `${padded(sequence)}-${padded(firstIndex)}.wal`;
}

export function parseSegmentName(name: string): { readonly sequence: number; readonly firstIndex: number } | undefined {
  const match = SEGMENT_NAME.exec(name);
  return match ? { sequence: Number(match[1]), firstIndex: Number(match[2]) } : undefined;
}

/** Formats a number for the name of a segment or snapshot. */
export function padded(value: number): string {
  return String(value).padStart(NAME_DIGITS, "0");
}
