/** Reads the checkout, which is the project's folder on the client's machine, and asks git which files it tracks. */

import { spawnSync } from "node:child_process";
import {
  closeSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  realpathSync,
  statSync,
} from "node:fs";
import { hostname } from "node:os";
import { posix } from "node:path";
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { SKIPPED_NAMES } from "../../model/stacks/project-files.js";
import { type ProjectFile, parentOf } from "../../model/stacks/project-files-archive.js";
import { bytesOfPath, pathFromBytes } from "../../model/text/file-names.js";
import { shortDigest } from "../../rollout/plan/service-values.js";
import type { PathRoots } from "./names.js";

export interface CheckoutEntry {
  /** Absolute. */
  readonly path: string;
  /** Sockets, pipes and devices are "special". */
  readonly kind: ProjectFile["kind"] | "special" | "unreadable";
  readonly mode: number;
  readonly size: number;
  readonly uid: number;
  readonly gid: number;
}

/** A plan asks only for what it needs, since a folder of data can have millions of files. */
export interface Checkout extends PathRoots {
  /** Resolves the links in a path, as far as it exists. */
  real(path: string): string;
  entry(path: string): CheckoutEntry | undefined;
  /** Lists a path and all below it, without following links. @param enters whether to look into a folder */
  walk(path: string, enters: (folder: string) => boolean): Iterable<CheckoutEntry>;
  /** Returns the test whether git tracks a path in a folder, or something below it; undefined without a repository. */
  tracked(folder: string): ((path: string) => boolean) | undefined;
  /** @returns undefined when it cannot be read */
  read(entry: CheckoutEntry): Uint8Array | undefined;
  /** Whether a path is a regular file that begins with this text. */
  beginsWith(path: string, text: string): boolean;
}

type Environment = Readonly<Record<string, string | undefined>>;

const GIT_LIMITS = { timeout: 20_000, maxBuffer: 256 * 1024 * 1024 };

export function openCheckout(directory: string, env: Environment): Checkout {
  // An answer is wrapped, so that the absence of a repository is remembered too.
  const answers = new Map<string, { readonly tracks: ReturnType<Checkout["tracked"]> }>();
  return {
    directory: real(directory),
    home: real(posix.resolve("/", env.HOME ?? "")),
    real,
    beginsWith,
    entry,
    walk,
    tracked: (folder) => getOrAdd(answers, folder, () => ({ tracks: askGit(folder, env) })).tracks,
    read: ({ path, kind }) =>
      attempt(() => (kind === "link" ? readlinkSync(bytesOfPath(path), "buffer") : readFileSync(bytesOfPath(path)))),
  };
}

/** A new clone at the same path is another checkout, and so is that of a machine with the same name. */
export function checkoutId(directory: string): string {
  const path = real(directory);
  return shortDigest(JSON.stringify([hostname(), path, statSync(path, { throwIfNoEntry: false })?.ino]));
}

/** The native call also corrects the case of names on macOS. */
function real(path: string): string {
  return attempt(() => realpathSync.native(path)) ?? posix.join(real(posix.dirname(path)), posix.basename(path));
}

function entry(path: string): CheckoutEntry | undefined {
  try {
    const stats = lstatSync(bytesOfPath(path), { throwIfNoEntry: false });
    if (!stats) return undefined;
    const kind = stats.isFile() ? "file" : stats.isDirectory() ? "folder" : stats.isSymbolicLink() ? "link" : "special";
    const { uid, gid } = stats;
    return { path, kind, mode: stats.mode & 0o777, size: kind === "folder" ? 0 : stats.size, uid, gid };
  } catch {
    return unreadable(path);
  }
}

function beginsWith(path: string, text: string): boolean {
  const fd = entry(path)?.kind === "file" ? attempt(() => openSync(bytesOfPath(path), "r")) : undefined;
  if (fd === undefined) return false;
  const start = Buffer.alloc(Buffer.byteLength(text));
  attempt(() => readSync(fd, start));
  closeSync(fd);
  return start.toString() === text;
}

function unreadable(path: string): CheckoutEntry {
  return { path, kind: "unreadable", mode: 0, size: 0, uid: 0, gid: 0 };
}

function* walk(path: string, enters: (folder: string) => boolean): Generator<CheckoutEntry> {
  const found = entry(path);
  if (!found || found.kind === "special") return;
  const names =
    found.kind === "folder" && enters(path)
      ? attempt(() => readdirSync(bytesOfPath(path), "buffer").map(pathFromBytes))
      : [];
  yield names ? found : unreadable(path);
  for (const name of names?.sort() ?? []) {
    // macOS finds a name in both of its Unicode forms, and git has the composed one.
    const spelling = process.platform === "darwin" ? name.normalize() : name;
    if (!SKIPPED_NAMES.has(name)) yield* walk(posix.join(path, spelling), enters);
  }
}

/** @returns undefined if the command fails, or git is not installed */
export function runGit(folder: string, env: Environment, args: readonly string[], input?: string): Buffer | undefined {
  // In a hook of git, these would make each folder the top of the work tree.
  const { GIT_DIR: _, GIT_INDEX_FILE: __, ...own } = env;
  const words = ["-C", folder, "-c", "core.fsmonitor=false", ...args];
  const { status, stdout } = spawnSync("git", words, { env: own, input, ...GIT_LIMITS });
  return status === 0 ? stdout : undefined;
}

function askGit(folder: string, env: Environment): ReturnType<Checkout["tracked"]> {
  const stdout = runGit(folder, env, ["ls-files", "-z", "--recurse-submodules"]);
  if (stdout === undefined) return undefined;
  const paths = new Set(
    stdout
      .toString("latin1")
      .split("\0")
      .filter(Boolean)
      .map((path) => pathFromBytes(Buffer.from(path, "latin1"))),
  );
  for (const path of paths) paths.add(parentOf(path));
  return (path) => paths.has(posix.relative(folder, path));
}
