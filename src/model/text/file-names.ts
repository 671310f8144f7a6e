/**
 * Carries file names that are not UTF-8, such as those in Latin-1, in strings. Each byte of such a name beyond ASCII
 * becomes a character for private use, which JSON and protobuf keep as it is. The module is pure.
 */
import { isUtf8 } from "node:buffer";

const FIRST_ESCAPE = 0x10fe00;
const ESCAPE = /([\u{10fe80}-\u{10feff}])/u;

export function hasRawBytes(path: string): boolean {
  return ESCAPE.test(path);
}

/** Reads a name or a path of the file system. Each name in a path is read by itself. */
export function pathFromBytes(bytes: Buffer): string {
  if (isUtf8(bytes) && !hasRawBytes(bytes.toString())) return bytes.toString();
  const names = bytes.toString("latin1").split("/");
  if (names.length > 1) return names.map((name) => pathFromBytes(Buffer.from(name, "latin1"))).join("/");
  return Array.from(bytes, (byte) => String.fromCodePoint(byte < 0x80 ? byte : FIRST_ESCAPE + byte)).join("");
}

/** Returns what the file system has for a path. */
export function bytesOfPath(path: string): Buffer {
  return Buffer.concat(path.split(ESCAPE).map((part, at) => (at % 2 ? Buffer.of(byteOf(part)) : Buffer.from(part))));
}

/** Writes a path for people: `caf\xe9.txt`. */
export function shownPath(path: string): string {
  return path.replace(new RegExp(ESCAPE, "gu"), (one) => `\\x${byteOf(one).toString(16)}`);
}

function byteOf(character: string): number {
  return character.codePointAt(0)! - FIRST_ESCAPE;
}
