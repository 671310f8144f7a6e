/**
 * Reads and writes below a folder in which an application may swap any entry for a link at any time. Each name is
 * opened by itself, from the descriptor of its folder, and no link is followed.
 */

import * as fs from "node:fs";
import { basename } from "node:path";
import { unlessMissing } from "../../host/missing-file.js";
import { fileDigest, MAX_PROJECT_BYTES, type ProjectFile, parentOf } from "../../model/stacks/project-files-archive.js";
import { bytesOfPath } from "../../model/text/file-names.js";
import type { RootIds } from "../engine/engine-types.js";

/** Opens an entry itself, without the effects that opening a device or a pipe has. */
const O_PATH = 0o10000000;
const TEMPORARY = ".tswarm-new";
/** The digest of what no project has: a device, a huge file, or a path below something that is no folder. */
const FOREIGN = "foreign";

/** @param fdPath a path that leads to the very entry, whatever becomes of its name */
type Use<Result> = (fdPath: string, stats: fs.Stats) => Result;

export class SafeFolder implements Disposable {
  readonly #fd: number;
  readonly #changed = new Set<string>();

  /** @param path absolute, and without links */
  constructor(readonly path: string) {
    this.#fd = descend("/", path);
  }

  [Symbol.dispose](): void {
    fs.closeSync(this.#fd);
  }

  /** @throws ENOENT, or ENOTDIR when the path leads through a link or a file */
  at<Result>(path: string, use: Use<Result>): Result {
    const fd = descend(pathOfFd(this.#fd), path);
    try {
      return use(pathOfFd(fd), fs.fstatSync(fd));
    } finally {
      fs.closeSync(fd);
    }
  }

  stats(path: string): fs.Stats | undefined {
    return unlessMissing(() => this.at(path, (_, stats) => stats), "ENOTDIR");
  }

  /** Returns the content of a regular file that is not huge. */
  read(path: string): Buffer | undefined {
    return unlessMissing(() =>
      this.at(path, (fdPath, stats) => {
        if (!stats.isFile() || stats.size > MAX_PROJECT_BYTES) return undefined;
        const data = Buffer.alloc(stats.size);
        return withOpen(fdPath, "r", (fd) => data.subarray(0, fs.readSync(fd, data)));
      }),
    );
  }

  /** Returns undefined for a path that is free. */
  digest(path: string): string | undefined {
    const stats = this.stats(path);
    if (!stats) return (this.digest(parentOf(path)) ?? "folder") === "folder" ? undefined : FOREIGN;
    if (stats.isDirectory()) return "folder";
    const kind = stats.isSymbolicLink() ? "link" : "file";
    const data = kind === "link" ? this.#named(path, (name) => fs.readlinkSync(name, "buffer")) : this.read(path);
    return data ? fileDigest({ kind, data }) : FOREIGN;
  }

  /** Whether a folder has no entries but those that `isIgnored` accepts. */
  isEmpty(path: string, isIgnored: (name: string) => boolean = () => false): boolean {
    const folder = this.at(path, (fdPath) => fs.opendirSync(fdPath));
    try {
      for (let entry = folder.readSync(); entry; entry = folder.readSync()) if (!isIgnored(entry.name)) return false;
      return true;
    } finally {
      folder.closeSync();
    }
  }

  /**
   * Puts an entry in place in one step, with the owner of what it replaces, or else its own or that of its folder.
   * @param mayReplace is asked at the last moment; without it, the path must be free
   * @returns false when something is in the way
   */
  write({ path, kind, mode, data, owner }: ProjectFile, mayReplace?: () => boolean): boolean {
    if (!this.ensure(parentOf(path), "folder")?.isDirectory()) return false;
    this.#changed.add(parentOf(path));
    return this.at(parentOf(path), (fdPath, folder) => {
      const [temporary, name] = [`${fdPath}/${TEMPORARY}`, bytesOfPath(`${fdPath}/${basename(path)}`)];
      const { uid, gid } = this.stats(path) ?? owner ?? folder;
      const finish = (fd: number): void => {
        if (kind === "file") fs.writeFileSync(fd, data);
        fs.fchownSync(fd, uid, gid);
        fs.fchmodSync(fd, mode);
        fs.fsyncSync(fd);
      };
      removeEntry(temporary);
      try {
        if (kind === "file") withOpen(temporary, "wx", finish);
        else if (kind === "folder") {
          fs.mkdirSync(temporary);
          withOpen(temporary, fs.constants.O_DIRECTORY | fs.constants.O_NOFOLLOW, finish);
        } else {
          fs.symlinkSync(Buffer.from(data), temporary);
          fs.lchownSync(temporary, uid, gid);
        }
        if (mayReplace ? !mayReplace() : this.stats(path)) return false;
        fs.renameSync(temporary, name);
        return true;
      } finally {
        removeEntry(temporary);
      }
    });
  }

  /** Creates an empty entry if the path is free. @returns what is there then */
  ensure(path: string, kind: "file" | "folder"): fs.Stats | undefined {
    const found = this.stats(path);
    if (!found) this.write({ path, kind, mode: 0o755, data: Buffer.alloc(0) });
    return found ?? this.stats(path);
  }

  /** Gives a file or a link a further name. */
  link(path: string, to: string): void {
    this.ensure(parentOf(to), "folder");
    this.#changed.add(parentOf(to));
    this.#named(path, (name) => this.#named(to, (other) => fs.linkSync(name, other)));
  }

  /** A folder that is not empty stays. */
  remove(path: string): void {
    this.#changed.add(parentOf(path));
    this.#named(path, removeEntry);
  }

  chmod(path: string, mode: number): void {
    this.at(path, (fdPath, stats) => stats.isSymbolicLink() || fs.chmodSync(fdPath, mode));
  }

  chown(path: string, { uid, gid }: RootIds): void {
    this.at(path, (fdPath, stats) => stats.isSymbolicLink() || fs.chownSync(fdPath, uid, gid));
  }

  /** Makes the new and the removed names durable. */
  sync(): void {
    for (const path of this.#changed) {
      unlessMissing(
        () => this.at(path, (fdPath) => withOpen(fdPath, fs.constants.O_DIRECTORY, fs.fsyncSync)),
        "ENOTDIR",
      );
    }
    this.#changed.clear();
  }

  #named<Result>(path: string, use: (name: Buffer) => Result): Result {
    return this.at(parentOf(path), (fdPath) => use(bytesOfPath(`${fdPath}/${basename(path)}`)));
  }
}

/** If the descriptor is that of a link, the kernel stops at the link: no name is found below it. */
function pathOfFd(fd: number): string {
  return `/proc/self/fd/${fd}`;
}

function descend(from: string, path: string): number {
  let fd = fs.openSync(from, O_PATH | fs.constants.O_DIRECTORY);
  for (const name of path.split("/").filter(Boolean)) {
    const folder = fd;
    try {
      if (name === "..") throw new RangeError(`${path} leads out of its folder`);
      fd = fs.openSync(bytesOfPath(`${pathOfFd(folder)}/${name}`), O_PATH | fs.constants.O_NOFOLLOW);
    } finally {
      fs.closeSync(folder);
    }
  }
  return fd;
}

function withOpen<Result>(path: string, flags: string | number, use: (fd: number) => Result): Result {
  const fd = fs.openSync(path, flags, 0o600);
  try {
    return use(fd);
  } finally {
    fs.closeSync(fd);
  }
}

function removeEntry(name: string | Buffer): void {
  const found = fs.lstatSync(name, { throwIfNoEntry: false });
  if (found) unlessMissing(() => (found.isDirectory() ? fs.rmdirSync(name) : fs.unlinkSync(name)), "ENOTEMPTY");
}
