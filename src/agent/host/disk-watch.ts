/**
 * Watches the file systems that hold a node's state, images and volumes. They are asked one after another, so that a disk that hangs blocks only one of
 * the agent's threads.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { realpath, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { FileSystem, FolderUsage } from "../../api/generated/tswarm/v1/host_report.js";
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { pause } from "../../async/timeout.js";
import { ignoreMissing, readIfExists } from "../../host/missing-file.js";
import { type MountEntry, mountOf, parseMounts } from "../../host/mount-table.js";
import type { Log } from "../../log/log.js";
import {
  type FaultyDisk,
  faultText,
  faultyDisksAmong,
  isOfInodes,
  MAX_FILE_SYSTEMS,
  spaceFault,
} from "../../model/nodes/disk-faults.js";
import { jsonOf } from "../../model/text/decode.js";
import { volumeKind } from "../../model/volumes/volume-use.js";
import type { EngineInfo } from "../engine/engine-types.js";
import { imageFolder } from "../images/image-disk.js";
import { largestFolders } from "./largest-folders.js";
import { isReadOnly } from "./read-only.js";
import { type EngineFolders, type WatchedFolder, watchedFolders } from "./watched-folders.js";

export interface DiskWatchOptions {
  readonly stateDir: string;
  readonly runDir: string;
  /** Returns the engine's description; undefined while it does not answer. */
  readonly engine: () => EngineInfo | undefined;
  readonly tasks: () => readonly Task[];
  /** Returns the volume names of the pinned directories; undefined on a node without host access. */
  readonly directories: () => readonly string[] | undefined;
  /** Called when {@link DiskWatch.faults} has changed. */
  readonly onChange: () => void;
  readonly log: Log;
}

const INTERVAL_MS = 10_000;
/** A look that takes this long is waiting for a file system. */
const HUNG_MS = 30_000;
/** How often the folders of a file system with a fault are measured. */
const MEASURE_INTERVAL_MS = 10 * 60_000;
/** Keeps the faults through a restart of the agent, which registers before it has looked, and whose engine may not start on a full disk. */
const FAULTS_FILE = "disk-faults.json";

interface Disk {
  readonly mount: MountEntry;
  readonly folders: WatchedFolder[];
}

export class DiskWatch {
  readonly #options: DiskWatchOptions;
  readonly #stop = new AbortController();
  /** The last measurements by mount point. */
  readonly #measured = new Map<string, { fault: string; atMs: number; largest: FolderUsage[] }>();
  #isMeasuring = false;
  #engine: EngineFolders | undefined;
  #faults: readonly FaultyDisk[];
  #fileSystems: readonly FileSystem[] = [];
  #errors: string[] = [];
  #asking: { readonly path: string; readonly sinceMs: number } | undefined;

  constructor(options: DiskWatchOptions) {
    this.#options = options;
    const saved = jsonOf(readIfExists(join(options.runDir, FAULTS_FILE)) ?? "") ?? {};
    const { faults = [], engine } = saved as { faults?: FaultyDisk[]; engine?: EngineFolders };
    this.#faults = faults;
    this.#engine = faults.length > 0 ? engine : undefined;
  }

  /** The file systems at the last look, beginning with that of the state directory. */
  get fileSystems(): FileSystem[] {
    return this.#fileSystems.map((one) => ({ ...one, largest: this.#measured.get(one.path)?.largest ?? [] }));
  }

  get faults(): readonly FaultyDisk[] {
    return this.#faults;
  }

  /** What could not be read. */
  get unchecked(): string[] {
    const { path, sinceMs = Number.POSITIVE_INFINITY } = this.#asking ?? {};
    return performance.now() - sinceMs > HUNG_MS ? [`the file system of ${path} does not answer`] : this.#errors;
  }

  async start(): Promise<void> {
    for (const { signal } = this.#stop; !signal.aborted; await pause(INTERVAL_MS, signal)) {
      await this.look().catch(({ message }: Error) => {
        this.#errors = [`cannot check the disks: ${message}`];
      });
    }
  }

  stop(): void {
    this.#stop.abort();
  }

  async look(): Promise<void> {
    const errors: string[] = [];
    const mounts = parseMounts(readFileSync("/proc/self/mountinfo", "utf8"));
    const disks = new Map<string, Disk>();
    for (const folder of this.#folders()) {
      if (folder.holds === "volume" && isShare(mountOf(folder.path, mounts))) continue;
      const path = await this.#ask(folder.path, (one) => realpath(one), errors);
      const mount = path && mountOf(path, mounts);
      if (mount) getOrAdd(disks, mount.device, () => ({ mount, folders: [] })).folders.push({ ...folder, path });
    }
    const fileSystems: FileSystem[] = [];
    for (const disk of [...disks.values()].slice(0, MAX_FILE_SYSTEMS)) {
      const found = await this.#ask(disk.folders[0]!.path, () => this.#read(disk), errors);
      if (this.#stop.signal.aborted) return;
      if (!found) continue;
      fileSystems.push(found);
      void this.#measure(found, disk, mounts);
    }
    this.#fileSystems = fileSystems;
    this.#errors = errors.slice(0, 1);
    this.#setFaults(faultyDisksAmong(fileSystems));
  }

  #folders(): readonly WatchedFolder[] {
    const { stateDir, engine, tasks, directories } = this.#options;
    const info = engine();
    if (info?.DockerRootDir) this.#engine = { root: info.DockerRootDir, images: imageFolder(info) };
    return watchedFolders(stateDir, this.#engine, tasks(), directories());
  }

  /** @returns undefined when the path is missing or cannot be read */
  async #ask<T>(path: string, question: (path: string) => Promise<T>, errors: string[]): Promise<T | undefined> {
    this.#asking = { path, sinceMs: performance.now() };
    const answer = await question(path)
      .catch(ignoreMissing)
      .catch(({ message }: Error) => void errors.push(`cannot check a disk: ${message}`));
    this.#asking = undefined;
    return answer;
  }

  async #read({ mount, folders }: Disk): Promise<FileSystem> {
    const { bsize, blocks, bfree, bavail, files, ffree } = await statfs(folders[0]!.path);
    // File systems without a limit on inodes report none, or a number near 2^64.
    const [totalInodes, freeInodes] = Number.isSafeInteger(files + ffree) ? [files, ffree] : [0, 0];
    const figures = { usedBytes: (blocks - bfree) * bsize, freeBytes: bavail * bsize, totalInodes, freeInodes };
    const before = this.#faults.find(({ path }) => path === mount.point)?.fault;
    return {
      ...figures,
      path: mount.point,
      totalBytes: blocks * bsize,
      holds: [...new Set(folders.flatMap(({ holds }) => (holds === "volume" ? [] : holds)))],
      volumes: folders.flatMap(({ volume }) => volume ?? []),
      fault: isReadOnly(mount) ? "read-only" : (spaceFault(figures, before) ?? ""),
      largest: [],
    };
  }

  /** Measures the folders of a file system that lacks space or inodes, one file system at a time. */
  async #measure({ path, fault }: FileSystem, { mount, folders }: Disk, mounts: readonly MountEntry[]): Promise<void> {
    if (this.#measured.get(path)?.fault !== fault) this.#measured.delete(path);
    const last = this.#measured.get(path);
    const atMs = performance.now();
    if (fault === "" || fault === "read-only" || this.#isMeasuring) return;
    if (last && atMs - last.atMs < MEASURE_INTERVAL_MS) return;
    this.#isMeasuring = true;
    const isOnDisk = (one: string) => mountOf(one, mounts)?.device === mount.device;
    const largest = await largestFolders(folders, isOnDisk, isOfInodes(fault)).catch(({ message }: Error) => {
      this.#options.log(`cannot measure what fills the disk at ${path}: ${message}`, "warning");
      return [];
    });
    this.#measured.set(path, { fault, atMs, largest });
    this.#isMeasuring = false;
  }

  #setFaults(faults: readonly FaultyDisk[]): void {
    if (JSON.stringify(faults) === JSON.stringify(this.#faults)) return;
    const { runDir, onChange, log } = this.#options;
    this.#faults = faults;
    if (faults.length > 0) log(faults.map(faultText).join("; "), "warning");
    else log("the disks have recovered");
    onChange();
    // Without the file, the next agent only finds the faults a little later.
    attempt(() => {
      mkdirSync(runDir, { recursive: true });
      writeFileSync(join(runDir, FAULTS_FILE), JSON.stringify({ faults, engine: this.#engine }));
    });
  }
}

/** A network file system is not asked, because it would hang for as long as its server is down. */
function isShare(mount: MountEntry | undefined): boolean {
  return volumeKind({ driver: "", options: { type: mount?.type ?? "" }, labels: {} }) === "remote";
}
