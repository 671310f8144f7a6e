/**
 * Files with V8's code cache of a program. V8 itself checks only its own version, its flags and the length of the source, and trusts the rest. So the
 * first line names what the cache was made for and by, with checksums of the source and of the cache.
 */
import { readFileSync } from "node:fs";
import { crc32 } from "node:zlib";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";

const NEWLINE = 10;

function firstLine(source: Uint8Array, code: Uint8Array): string {
  return `Node.js ${process.version} ${process.arch}, source ${crc32(source)}, code ${crc32(code)}`;
}

/** Returns undefined when there is no file, or one for another source, Node.js or processor, or a damaged one. */
export function readCodeCache(path: string, source: Uint8Array): Buffer | undefined {
  let file: Buffer;
  try {
    file = readFileSync(path);
  } catch {
    return undefined;
  }
  const end = file.indexOf(NEWLINE);
  const code = file.subarray(end + 1);
  return file.toString("latin1", 0, Math.max(end, 0)) === firstLine(source, code) ? code : undefined;
}

/** Replaces the file in one step, because programs may start meanwhile. */
export function writeCodeCache(path: string, source: Uint8Array, code: Uint8Array): void {
  replaceFileSync(path, Buffer.concat([Buffer.from(`${firstLine(source, code)}\n`), code]), {
    mode: 0o644,
    durable: false,
  });
}
