/**
 * Packs many texts or code caches into one file, so that a program can use single ones. A line of JSON with their positions comes first, then the
 * parts follow.
 */

/** The offset of each part from the end of that line, and its length. */
type PartIndex = Readonly<Record<string, readonly [start: number, length: number]>>;

const NEWLINE = 10;

export function pack(parts: ReadonlyMap<string, Uint8Array>): Buffer {
  const index: Record<string, PartIndex[string]> = {};
  let start = 0;
  for (const [name, { length }] of parts) {
    index[name] = [start, length];
    start += length;
  }
  return Buffer.concat([Buffer.from(`${JSON.stringify(index)}\n`), ...parts.values()]);
}

/** Opens a packed file. @returns a function that finds a part by its name */
export function unpack(packed: Buffer): (name: string) => Buffer | undefined {
  const end = packed.indexOf(NEWLINE) + 1;
  const index = (end > 0 ? JSON.parse(packed.toString("latin1", 0, end)) : {}) as PartIndex;
  return (name) => {
    const [start, length] = index[name] ?? [];
    return start === undefined ? undefined : packed.subarray(end + start, end + start + length!);
  };
}

/** Returns the names of all parts. */
export function partNames(packed: Buffer): readonly string[] {
  return Object.keys(JSON.parse(packed.toString("latin1", 0, packed.indexOf(NEWLINE))) as PartIndex);
}
