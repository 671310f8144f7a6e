/**
 * Packs files of a project into parts that each fit into a secret. The same files always give the same parts. A hash of
 * its path decides which part has a piece of a file, so an edit leaves the other parts as they are. Nothing is compressed,
 * because a teammate's version of Node.js could produce other bytes, which would replace tasks. The module is pure.
 */
import { createHash } from "node:crypto";
import { isInnerPath } from "./project-files.js";

/** The limits of one archive, and of all archives of a task together. */
export const MAX_PROJECT_BYTES = 32 * 1024 * 1024;
export const MAX_PROJECT_FILES = 10_000;

const PIECE_BYTES = 96 * 1024;
const PART_BYTES = 480 * 1024;
const KINDS = ["file", "folder", "link"] as const;

export interface ProjectFile {
  /** Relative to what is mounted, which itself has the empty path. */
  readonly path: string;
  readonly kind: (typeof KINDS)[number];
  /** The nine bits of permissions. */
  readonly mode: number;
  /** The content of a file, or the target of a link. */
  readonly data: Uint8Array;
  /** The ids on the host. Only files that come from a node have them. */
  readonly owner?: { readonly uid: number; readonly gid: number } | undefined;
}

export interface ArchivePart {
  /** Letters and digits, which say nothing of the content. */
  readonly key: string;
  readonly data: Uint8Array;
}

/** The message completes "the project's files …", and quotes no content. */
export class ArchiveError extends Error {}

/** A line of JSON before each piece. An archive of 0.5.0 has no owners. */
type Header = readonly [
  path: string,
  kind: ProjectFile["kind"],
  mode: number,
  size: number,
  offset: number,
  uid?: number,
  gid?: number,
];

interface Piece {
  readonly hash: Buffer;
  readonly bytes: Buffer;
}

/** Folders that are not listed get the mode 755. @throws ArchiveError */
export function packFiles(files: readonly ProjectFile[]): ArchivePart[] {
  return split(asTree(files).flatMap(piecesOf), "");
}

/** Returns the files, each after its folder. The order of the parts does not matter. @throws ArchiveError */
export function unpackFiles(parts: readonly Uint8Array[]): ProjectFile[] {
  const files = new Map<string, ProjectFile>();
  const missing = new Set<string>();
  let share = 0;
  let bytes = 0;
  try {
    for (const part of parts) {
      const text = Buffer.from(part);
      share += 2 ** -text[0]!;
      for (const [[path, kind, mode, size, offset, uid, gid], piece] of readPieces(text.subarray(1))) {
        if (!files.has(path)) {
          bytes += size;
          checkLimits(files.size + 1, bytes);
          const owner = uid === undefined ? {} : { owner: { uid: checkedId(uid), gid: checkedId(gid) } };
          files.set(path, { path, kind, mode: mode & 0o777, data: Buffer.alloc(size), ...owner });
          for (const one of offsetsIn(size)) missing.add(`${one} ${path}`);
        }
        if (!missing.delete(`${offset} ${path}`)) throw new RangeError("a repeated piece");
        files.get(path)!.data.set(piece, offset);
      }
    }
  } catch (error) {
    throw error instanceof ArchiveError ? error : new ArchiveError("are damaged");
  }
  if (share !== 1 || missing.size > 0) throw new ArchiveError("are incomplete");
  return asTree([...files.values()]);
}

/** Returns a text that is equal for equal content, whatever the owner and mode are. */
export function fileDigest({ kind, data }: Pick<ProjectFile, "kind" | "data">): string {
  return kind === "folder" ? kind : `${kind}:${createHash("sha256").update(data).digest("base64url")}`;
}

/** Returns a text for each file and link. It covers only what git tracks, so that all clones of a commit agree on it. */
export function fileFingerprints(files: readonly ProjectFile[]): string[] {
  return files
    .filter(({ kind }) => kind !== "folder")
    .map((file) => {
      const isProgram = (file.mode & 0o100) !== 0;
      return createHash("sha256")
        .update(JSON.stringify([file.path, fileDigest(file), isProgram]))
        .digest("base64url");
    });
}

/** Returns the folder of a path in an archive. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

/** @throws ArchiveError */
export function checkLimits(count: number, bytes: number): void {
  if (count > MAX_PROJECT_FILES) throw new ArchiveError(`are more than ${MAX_PROJECT_FILES}`);
  if (bytes > MAX_PROJECT_BYTES) throw new ArchiveError(`are larger than ${MAX_PROJECT_BYTES / 2 ** 20} MiB`);
}

/** Adds the missing folders and sorts. Nothing is below a link, so writing the tree follows none. @throws ArchiveError */
export function asTree(files: readonly ProjectFile[]): ProjectFile[] {
  const folder = (path: string): ProjectFile => ({ path, kind: "folder", mode: 0o755, data: Buffer.alloc(0) });
  const tree = new Map([folder(""), ...files].map((file) => [file.path, file]));
  let bytes = 0;
  for (const { path, kind, data } of tree.values()) {
    const parent = tree.get(parentOf(path)) ?? folder(parentOf(path));
    if (!isInnerPath(path) || (path === "" ? kind === "link" : parent.kind !== "folder")) {
      throw new ArchiveError(`cannot have the path ${JSON.stringify(path.slice(0, 200))}`);
    }
    tree.set(parent.path, parent);
    bytes += data.length;
    checkLimits(tree.size, bytes);
  }
  return [...tree.values()].sort((one, other) => (one.path < other.path ? -1 : 1));
}

function checkedId(id: number | undefined): number {
  if (!Number.isInteger(id) || id! < 0 || id! >= 2 ** 32 - 1) throw new RangeError("a bad owner");
  return id!;
}

function offsetsIn(size: number): number[] {
  return Array.from({ length: Math.ceil(size / PIECE_BYTES) || 1 }, (_, at) => at * PIECE_BYTES);
}

function piecesOf({ path, kind, mode, data, owner }: ProjectFile): Piece[] {
  return offsetsIn(data.length).map((offset) => {
    const start = [path, kind, kind === "link" ? 0o777 : mode & 0o777, data.length, offset] as const;
    const header: Header = owner ? [...start, owner.uid, owner.gid] : start;
    return {
      hash: createHash("sha256").update(`${offset} ${path}`).digest(),
      bytes: Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), data.subarray(offset, offset + PIECE_BYTES)]),
    };
  });
}

/** Halves the pieces by the next bit of their hashes until they fit. A part begins with the number of its halvings. */
function split(pieces: readonly Piece[], bits: string): ArchivePart[] {
  const depth = bits.length;
  if (pieces.reduce((sum, { bytes }) => sum + bytes.length, 0) > PART_BYTES) {
    const half = (bit: number): Piece[] =>
      pieces.filter(({ hash }) => ((hash[depth >> 3]! >> (depth & 7)) & 1) === bit);
    return [0, 1].flatMap((bit) => split(half(bit), bits + bit));
  }
  const data = Buffer.concat([Buffer.of(depth), ...pieces.map(({ bytes }) => bytes)]);
  return [{ key: Number.parseInt(`1${bits}`, 2).toString(36), data }];
}

function* readPieces(text: Buffer): Generator<readonly [Header, Buffer]> {
  for (let at = 0; at < text.length;) {
    const start = text.indexOf("\n", at) + 1;
    const header = JSON.parse(text.toString("utf8", at, start)) as Header;
    const [path, kind, , size, offset] = header;
    at = start + Math.min(PIECE_BYTES, size - offset);
    const fits = [size, offset].every(Number.isInteger) && offset >= 0 && at >= start && at <= text.length;
    if (typeof path !== "string" || !KINDS.includes(kind) || !fits) throw new RangeError("a bad header");
    yield [header, text.subarray(start, at)];
  }
}
