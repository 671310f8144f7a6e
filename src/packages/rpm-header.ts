/** Writes and reads the headers of an RPM file (format 4): an index of numbered tags, followed by their values. Pure. */
import { padding } from "../tar/format.js";

/** The types of values. A "text" is a string that could have translations. */
const TYPES = { int16: 3, int32: 4, string: 6, bytes: 7, strings: 8, text: 9 } as const;
const MAGIC = 0x8eade801;
/** The size of the part before the index, and of each of its rows. */
const ROW_BYTES = 16;

export type Tag =
  | readonly [tag: number, type: "int16" | "int32", values: readonly number[]]
  | readonly [tag: number, type: "string" | "strings" | "text", values: readonly string[]];

/** @param region the tag that marks all others as unchangeable */
export function writeHeader(region: number, tags: readonly Tag[]): Buffer {
  const rows: Buffer[] = [];
  const store: Buffer[] = [];
  let size = 0;
  for (const tag of [...tags].sort((a, b) => a[0] - b[0])) {
    const [number, type, values] = tag;
    const width = type === "int32" ? 4 : type === "int16" ? 2 : 1;
    const gap = padding(size, width);
    const value = width === 1 ? Buffer.from(`${values.join("\0")}\0`) : integers(values as number[], width);
    rows.push(integers([number, TYPES[type], size + gap.length, values.length]));
    store.push(gap, value);
    size += gap.length + value.length;
  }
  const count = rows.length + 1;
  return Buffer.concat([
    integers([MAGIC, 0, count, size + ROW_BYTES]),
    integers([region, TYPES.bytes, size, ROW_BYTES]),
    ...rows,
    ...store,
    integers([region, TYPES.bytes, -count * ROW_BYTES, ROW_BYTES]),
  ]);
}

/** @returns the first string of each tag that has strings, and where the header ends @throws RangeError when the file is too short */
export function readHeader(file: Buffer, start: number): { strings: Map<number, string>; end: number } {
  const store = start + ROW_BYTES * (1 + file.readUInt32BE(start + 8));
  const strings = new Map<number, string>();
  for (let row = start + ROW_BYTES; row < store; row += ROW_BYTES) {
    const type = file.readUInt32BE(row + 4);
    const at = store + file.readUInt32BE(row + 8);
    if (type !== TYPES.string && type !== TYPES.strings) continue;
    strings.set(file.readUInt32BE(row), file.toString("utf8", at, file.indexOf(0, at)));
  }
  return { strings, end: store + file.readUInt32BE(start + 12) };
}

function integers(values: readonly number[], width = 4): Buffer {
  const bytes = Buffer.alloc(values.length * width);
  for (const [at, value] of values.entries()) bytes.writeUIntBE(value >>> 0, at * width, width);
  return bytes;
}
