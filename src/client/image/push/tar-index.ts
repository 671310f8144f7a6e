/** Finds the files in a tar archive without reading their content (POSIX.1-2001, "pax Interchange Format"). */
import type { FileHandle } from "node:fs/promises";
import { posix } from "node:path";

/** Where the content of a file is in the archive. */
export interface Extent {
  readonly start: number;
  readonly size: number;
}

const BLOCK = 512;
const MAX_ENTRIES = 10_000;
const MAX_PAX_BYTES = 65_536;

/** Lists files and links to files by their paths. @throws Error when the archive is damaged */
export async function indexTar(file: FileHandle): Promise<ReadonlyMap<string, Extent>> {
  const files = new Map<string, Extent>();
  const links = new Map<string, string>();
  let pax = "";
  for (let at = 0, count = 0; count < MAX_ENTRIES; count++) {
    const header = await readExtent(file, { start: at, size: BLOCK });
    if (header[0] === 0) {
      for (const [path, target] of links) if (files.has(target)) files.set(path, files.get(target)!);
      return files;
    }
    const text = (start: number, size: number) => header.toString("utf8", start, start + size).split("\0")[0]!;
    const extended = (key: string) => new RegExp(`^\\d+ ${key}=(.*)$`, "m").exec(pax)?.[1];
    // GNU's format has a binary number for 8 GiB and more.
    const ownSize = header[124]! & 0x80 ? header.readUIntBE(130, 6) : Number.parseInt(text(124, 12), 8);
    const extent = { start: at + BLOCK, size: Number(extended("size") ?? ownSize) };
    if (!text(257, 6).startsWith("ustar") || !(extent.size >= 0)) throw new Error("it is not a tar archive");
    const path = posix.normalize(extended("path") ?? posix.join(text(345, 155), text(0, 100)));
    const type = text(156, 1);
    const target = extended("linkpath") ?? text(157, 100);
    if (type === "0" || type === "") files.set(path, extent);
    if (type === "1" || type === "2") links.set(path, posix.join(type === "2" ? posix.dirname(path) : "", target));
    pax = type === "x" && extent.size <= MAX_PAX_BYTES ? String(await readExtent(file, extent)) : "";
    at = extent.start + Math.ceil(extent.size / BLOCK) * BLOCK;
  }
  throw new Error(`it has more than ${MAX_ENTRIES} files`);
}

/** @throws Error when the file ends earlier */
export async function readExtent(file: FileHandle, { start, size }: Extent): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(size), 0, size, start);
  if (bytesRead < size) throw new Error("it is cut short");
  return buffer;
}
