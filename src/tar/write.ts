/**
 * Writes the parts of an archive in GNU tar's format, which dpkg and Docker read too. Each entry is its header, its
 * content and the padding of that. The same entries give the same bytes. This module is pure.
 */
import { BLOCK_BYTES, checksumOf, FIELD, type Field, padding, TAR_TYPE, type TarHeader } from "./format.js";

const NAME_BYTES = 100;
/** The largest number that a field of 11 octal digits holds. */
const MAX_OCTAL = 8 ** 11 - 1;
const MAX_OCTAL_ID = 8 ** 7 - 1;

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

const ROOT: Owner = { uid: 0, gid: 0 };

/** Returns the header of an entry, which by default belongs to root, and has no setuid, setgid or sticky bit. */
export function tarHeader(header: TarHeader, owner: Owner = ROOT): Buffer {
  const long = (type: string, text: string): readonly Buffer[] => {
    if (text.length <= NAME_BYTES) return [];
    const size = text.length + 1;
    const block = headerBlock({ ...header, path: "././@LongLink", type, mode: 0o644, size, linkTarget: "" });
    return [block, Buffer.from(`${text}\0`, "latin1"), padding(size)];
  };
  return Buffer.concat([
    ...long(TAR_TYPE.longTarget, header.linkTarget),
    ...long(TAR_TYPE.longName, header.path),
    headerBlock(header, owner),
  ]);
}

/** Returns what follows the last entry. Alone, it is an empty archive. */
export function tarEnd(): Buffer {
  return Buffer.alloc(2 * BLOCK_BYTES);
}

function headerBlock(
  { path, type, mode, size, modifiedSeconds, linkTarget }: TarHeader,
  { uid, gid }: Owner = ROOT,
): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES);
  const field = (name: Field): Buffer => block.subarray(...FIELD[name]);
  const text = (name: Field, value: string): number => field(name).write(value, "latin1");
  const octal = (name: Field, value: number, digits: number = field(name).length - 1): number =>
    text(name, value.toString(8).padStart(digits, "0"));
  text("name", path);
  octal("mode", mode & 0o777);
  for (const [name, id] of [
    ["uid", uid],
    ["gid", gid],
  ] as const) {
    if (id > MAX_OCTAL_ID) field(name).fill(0x80, 0, 1).writeUInt32BE(id, 4);
    else octal(name, id);
  }
  // From 8 GiB on, the highest bit marks a binary number.
  if (size > MAX_OCTAL) field("size").fill(0x80, 0, 1).writeBigUInt64BE(BigInt(size), 4);
  else octal("size", size);
  octal("mtime", Math.max(0, Math.min(Math.floor(modifiedSeconds), MAX_OCTAL)));
  text("type", type);
  text("target", linkTarget);
  text("magic", "ustar  ");
  if (uid === 0) text("user", "root");
  if (gid === 0) text("group", "root");
  text("checksum", `${checksumOf(block).toString(8).padStart(6, "0")}\0 `);
  return block;
}
