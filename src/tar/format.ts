/**
 * What the reader and the writer of tar archives share. An entry is a header of one block, and its content in whole
 * blocks. Names are bytes in Latin-1 strings, since they need not be UTF-8.
 */
export const BLOCK_BYTES = 512;

/** The type flags that have a meaning here. The last four mark headers that extend other entries. */
export const TAR_TYPE = {
  file: "0",
  hardLink: "1",
  symbolicLink: "2",
  folder: "5",
  longName: "L",
  longTarget: "K",
  pax: "x",
  globalPax: "g",
} as const;

/** The start and end of each field in a header (POSIX.1-2001, "ustar Interchange Format"). */
export const FIELD = {
  name: [0, 100],
  mode: [100, 108],
  uid: [108, 116],
  gid: [116, 124],
  size: [124, 136],
  mtime: [136, 148],
  checksum: [148, 156],
  type: [156, 157],
  target: [157, 257],
  magic: [257, 265],
  user: [265, 297],
  group: [297, 329],
  prefix: [345, 500],
} as const;

export type Field = keyof typeof FIELD;

export interface TarHeader {
  /** That of a folder usually ends with a slash. */
  readonly path: string;
  /** One of {@link TAR_TYPE}, or the flag of a device or FIFO. */
  readonly type: string;
  readonly mode: number;
  readonly size: number;
  readonly modifiedSeconds: number;
  readonly linkTarget: string;
}

/** The checksum counts its own field as blanks. */
export function checksumOf(block: Buffer): number {
  const [start, end] = FIELD.checksum;
  return block.reduce((sum, byte, at) => sum + (at >= start && at < end ? 0x20 : byte), 0);
}

/** Returns the zeros that fill a length up to a multiple of `unit`. */
export function padding(length: number, unit: number = BLOCK_BYTES): Buffer {
  return Buffer.alloc((unit - (length % unit)) % unit);
}
