/**
 * Keeps the commits of SQLite databases that containers mount as single files. SQLite writes their side files into the
 * container, so the node writes these into the database when the container has ended. See docs/design/volumes.md.
 */
import { type BigIntStats, mkdirSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { lstat, realpath } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { readIfExists, unlessMissing } from "../../../host/missing-file.js";
import type { Log } from "../../../log/log.js";
import { mountAt, projectMounts } from "../../../model/stacks/project-files.js";
import { jsonOf } from "../../../model/text/decode.js";
import { isSideFile } from "../../../model/volumes/side-files.js";
import { NO_DATA } from "../../../model/volumes/unpinned-data.js";
import { cleanPath, isWithin } from "../../../model/volumes/volume-directories.js";
import { replaceFileSync } from "../../../security/at-rest/replace-file.js";
import { Semaphore } from "../../concurrency.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { ignoreGone } from "../../engine/engine-error.js";
import type { ContainerDetails, RootIds } from "../../engine/engine-types.js";
import { fileIdentity, type Unapplied } from "../../project-files/database-recovery.js";
import { runJob } from "../../project-files/files-thread.js";
import { isVolume } from "../../volumes/mounted-volume.js";
import type { NodeVolumes } from "../../volumes/node-volumes.js";
import { TaskError } from "../contract.js";
import { emptySideFiles, fetchSideFiles, LOG_SUFFIXES } from "./container-side-files.js";
import type { ContainerTask } from "./container-task.js";
import { isLocked, isOpenInWalMode } from "./database-locks.js";

export interface DatabaseOptions {
  readonly client: EngineClient;
  readonly containers: EngineContainers;
  readonly volumes: NodeVolumes;
  readonly stateDir: string;
  /** Returns the ids on the host of the containers' root. */
  readonly root: () => Promise<RootIds>;
  readonly log: Log;
}

type MountUser = Pick<ContainerTask, "label" | "spec">;

/** A writable single file. It may become a database at any time. */
interface MountedFile {
  readonly target: string;
  /** Its path on the host. */
  readonly path: string;
  readonly identity: string;
  /** The path on the host beside which the side files are, if the folder of the target is in a mount too. */
  readonly beside?: string;
}

/** The node's record of a container's last run. */
interface Run {
  readonly label: string;
  readonly files: readonly MountedFile[];
  /** The container's time of start before this run. As long as it has that one, the run has not begun. */
  readonly earlierStart: string;
  readonly state: "open" | "applying" | "applied";
}

/** The size of every database is a multiple of this, also if it is encrypted and has no header. */
const MIN_PAGE_BYTES = 512n;
const KILL_TIMEOUT_MS = 30_000;
const REASONS: Readonly<Record<Unapplied, string>> = {
  replaced: "another file has taken the database's place",
  overwritten: "another program has written the database",
  "open-elsewhere": "another container has the database open, with a log of its own",
};

export class ContainerDatabases {
  readonly #options: DatabaseOptions;
  /** It is beside the volumes, which stay when the node leaves its cluster. */
  readonly #folder: string;
  readonly #turns = new Semaphore(1);

  constructor(options: DatabaseOptions) {
    this.#options = options;
    this.#folder = join(options.stateDir, "volumes", ".side-files");
  }

  /** Completes the databases that a container may write, and records its single files. @throws TaskError, EngineError */
  async beforeStart(id: string, task: MountUser): Promise<void> {
    const { containers } = this.#options;
    const files = await this.#singleFiles(task);
    if (task.spec.mounts.length > 0 && this.#usersOf("/").length > 0) {
      // A database that the last container had as a single file may now be in a mounted folder.
      const { Mounts: mounts } = await containers.inspect(id);
      for (const { Source, RW } of mounts ?? []) if (RW && Source !== "") await this.complete(Source);
    }
    if (files.length === 0) return;
    await this.#turns.run(async () => {
      for (const other of new Set(files.flatMap(({ path }) => this.#usersOf(path)))) await this.#settle(other);
      const found = await containers.inspect(id);
      if (found.State.Running) return;
      const mounted = await mountedFiles(found, task, files);
      for (const file of mounted) await this.#refuseSecondLog(id, task, file);
      // A container that starts again still has the side files, and its database may be another one by now.
      if (this.#read(id)?.state === "applied") await this.#empty(id, files);
      this.#write(id, { label: task.label, files: mounted, earlierStart: found.State.StartedAt, state: "open" });
    });
  }

  /** Records the files of a running container that was started without a record. @throws EngineError */
  async adopt(id: string, task: MountUser): Promise<void> {
    const files = this.#read(id) ? [] : await this.#singleFiles(task);
    if (files.length === 0) return;
    await this.#turns.run(async () => {
      const found = await this.#options.containers.inspect(id).catch(ignoreGone);
      if (!found?.State.Running || this.#read(id)) return;
      const startedMs = Date.parse(found.State.StartedAt);
      const own = files.filter(({ stats }) => Number(stats.birthtimeMs) <= startedMs);
      this.#write(id, {
        label: task.label,
        files: await mountedFiles(found, task, own),
        earlierStart: "",
        state: "open",
      });
    });
  }

  /** Writes the side files of a container into their databases, if it has ended. @throws TaskError, EngineError */
  async settle(id: string): Promise<void> {
    if ((this.#read(id)?.state ?? "applied") !== "applied") await this.#turns.run(() => this.#settle(id));
  }

  /** Whether the node has begun to write a container's side files into their databases, and has not finished. */
  isUnfinished(id: string): boolean {
    return this.#read(id)?.state === "applying";
  }

  /** Settles the ended containers of the databases at or below a path of the host. @throws TaskError, EngineError */
  async complete(path: string): Promise<void> {
    for (const id of this.#usersOf(await realpath(path).catch(() => path))) await this.settle(id);
  }

  /** Settles a container that is about to be removed, and may still run. @throws TaskError, EngineError */
  async beforeRemoval(id: string): Promise<void> {
    const { containers } = this.#options;
    const run = this.#read(id);
    if (!run) return;
    if (run.state !== "applied") {
      await containers.kill(id, "SIGKILL");
      await containers.until(id, ({ State }) => !State.Running, AbortSignal.timeout(KILL_TIMEOUT_MS)).catch(ignoreGone);
      await this.settle(id);
    }
    rmSync(this.#recordPath(id), { force: true });
  }

  /** Completes the databases of Compose's containers, which a takeover stops. @throws TaskError, EngineError */
  async afterStopping(ids: readonly string[], stop: () => Promise<void>): Promise<void> {
    const users = new Map<string, MountUser>();
    for (const id of ids) {
      const found = await this.#options.containers.inspect(id).catch(ignoreGone);
      const mounts = (found?.Mounts ?? [])
        .filter(({ Type }) => Type === "bind")
        .map(({ Source, Destination, RW }) => ({
          type: MountType.BIND,
          source: Source,
          target: Destination,
          readonly: !RW,
        }));
      users.set(id, { label: `container ${found?.Name.slice(1)}`, spec: ContainerSpec.fromPartial({ mounts }) });
      await this.adopt(id, users.get(id)!);
    }
    await stop();
    for (const [id, user] of users) {
      await this.settle(id);
      // Compose may start the container again, when tasks have long since changed the database.
      if (this.#read(id)?.state === "applied") await this.#empty(id, await this.#singleFiles(user));
      rmSync(this.#recordPath(id), { force: true });
    }
  }

  /** Logs a failure after which the work is tried again. */
  readonly warn = (error: Error): void => this.#options.log(error.message, "warning");

  /** Two logs of one database overwrite each other's commits. */
  async #refuseSecondLog(id: string, task: MountUser, file: MountedFile): Promise<void> {
    const rival = (await this.#otherRuns(id, file.path)).find((other) => !sharesSideFiles(other, file));
    if (!rival || !(await isOpenInWalMode(file.path, await lstat(file.path, { bigint: true })))) return;
    throw new TaskError(
      `${task.label}: ${rival.label} has the SQLite database ${file.target} open, and a second container would lose commits, because the file is mounted without its -wal file; mount the database's folder instead, or use "tsctl exec"`,
      true,
    );
  }

  /** Lists the records of the other running containers that mount a file. */
  async #otherRuns(id: string, path: string): Promise<readonly Run[]> {
    const runs: Run[] = [];
    for (const other of this.#usersOf(path).filter((one) => one !== id)) {
      const found = await this.#options.containers.inspect(other).catch(ignoreGone);
      const run = found?.State.Running && this.#read(other);
      if (run) runs.push(run);
    }
    return runs;
  }

  async #settle(id: string): Promise<void> {
    const run = this.#read(id);
    if (!run || run.state === "applied") return;
    const found = await this.#options.containers.inspect(id).catch(ignoreGone);
    if (!found) {
      if (run.state === "applying") {
        const paths = run.files.map(({ path }) => path).join(", ");
        this.#options.log(
          `${run.label}: its container was removed before SQLite's side files were applied, so commits may be missing in ${paths}`,
          "warning",
        );
      }
      return rmSync(this.#recordPath(id), { force: true });
    }
    if (found.State.Running || found.State.StartedAt === run.earlierStart) return;
    const endedMs = (run.state === "open" && Math.max(0, Date.parse(found.State.FinishedAt))) || undefined;
    for (const file of run.files) await this.#recover(id, run, file, endedMs);
    this.#write(id, { ...run, state: "applied" });
  }

  async #recover(id: string, run: Run, file: MountedFile, endedMs: number | undefined): Promise<void> {
    const { client, log } = this.#options;
    const { target, path, identity, beside } = file;
    const stats = await lstat(path, { bigint: true }).catch(() => undefined);
    const isOwn = stats !== undefined && fileIdentity(stats) === identity;
    if (isOwn && stats.size % MIN_PAGE_BYTES !== 0n) return;
    const others = await this.#otherRuns(id, path);
    // That container goes on with the very same side files.
    if (others.some((other) => sharesSideFiles(other, file))) return;
    const folder = realpathSync(this.#folder);
    const copy = join(folder, "copy");
    const fetched = beside ? undefined : await fetchSideFiles(client, id, target, copy);
    for (const suffix of fetched?.keys() ?? LOG_SUFFIXES) {
      this.#write(id, { ...run, state: "applying" });
      const asidePath = join(folder, `${Date.now()}-${id.slice(0, 12)}${suffix}`);
      const isOpenElsewhere = others.length > 0 && isOwn && (await isLocked(stats));
      const side = { suffix, sideFile: (beside ?? copy) + suffix, writtenMs: fetched?.get(suffix), asidePath };
      const { unapplied, problem } = await runJob("recoverDatabase", { ...file, ...side, endedMs, isOpenElsewhere });
      const what = `${run.label}: SQLite's side file ${target}${suffix} was not applied to ${path}`;
      if (problem !== undefined) throw new TaskError(`${what}: ${problem}`, false);
      if (unapplied) log(`${what}, because ${REASONS[unapplied]}; the side file is kept as ${asidePath}`, "warning");
    }
  }

  async #empty(id: string, files: readonly SingleFile[]): Promise<void> {
    const { uid, gid } = await this.#options.root();
    // Side files in a mount are gone by now, or belong to another container.
    const own = this.#read(id)?.files.filter(({ beside }) => !beside) ?? [];
    for (const { target, stats } of files.filter((file) => own.some((one) => one.target === file.target))) {
      const owner = { uid: Math.max(0, Number(stats.uid) - uid), gid: Math.max(0, Number(stats.gid) - gid) };
      await emptySideFiles(this.#options.client, id, target, { ...owner, mode: Number(stats.mode) });
    }
  }

  /** Leaves out a file whose side files have mounts of their own. */
  async #singleFiles({ spec }: MountUser): Promise<readonly SingleFile[]> {
    const files: SingleFile[] = [];
    for (const mount of spec.mounts.filter(({ readonly }) => !readonly)) {
      const target = cleanPath(mount.target);
      if (spec.mounts.some((one) => isSideFile(cleanPath(one.target), target) && one.target.endsWith("-wal"))) continue;
      const staged = projectMounts(spec).find((one) => cleanPath(one.target) === target)?.subpath ?? "";
      const path = await this.#hostPath(mount, staged);
      // The engine reports a source that it cannot mount.
      const stats = path && (await lstat(path, { bigint: true }).catch(() => undefined));
      if (path && stats && stats.isFile()) files.push({ target, path, stats });
    }
    return files;
  }

  /** No link within a volume is followed, since a task may have made it. */
  async #hostPath(mount: Mount, staged: string): Promise<string | undefined> {
    const isBind = mount.type === MountType.BIND;
    const subpath = isBind ? staged : mount.volumeOptions?.subpath;
    if (isBind ? NO_DATA.test(mount.source) : !isVolume(mount) || !subpath) return undefined;
    const top = isBind ? mount.source : (await this.#options.volumes.list(mount.source)).volumes[0]?.mountpoint;
    const real = top && (await realpath(top).catch(() => undefined));
    return real && join(real, subpath!);
  }

  /** Lists the containers whose side files at or below a path have not been applied. */
  #usersOf(path: string): readonly string[] {
    const ids = (unlessMissing(() => readdirSync(this.#folder)) ?? []).filter((name) => /^[0-9a-f]{64}$/.test(name));
    return ids.filter((id) => {
      const run = this.#read(id);
      return run?.state !== "applied" && run?.files.some((file) => isWithin(file.path, path));
    });
  }

  #read(id: string): Run | undefined {
    return jsonOf(readIfExists(this.#recordPath(id)) ?? "") as Run | undefined;
  }

  #write(id: string, run: Run): void {
    mkdirSync(dirname(this.#folder), { recursive: true, mode: 0o711 });
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    replaceFileSync(this.#recordPath(id), JSON.stringify(run));
  }

  #recordPath(id: string): string {
    return join(this.#folder, id);
  }
}

interface SingleFile extends Pick<MountedFile, "target" | "path"> {
  readonly stats: BigIntStats;
}

async function mountedFiles(
  found: ContainerDetails,
  task: MountUser,
  own: readonly SingleFile[],
): Promise<readonly MountedFile[]> {
  const files: MountedFile[] = [];
  for (const { target, path, stats } of own) {
    const outer = (found.Mounts ?? [])
      .filter(({ Source, Destination }) => Source !== "" && isWithin(dirname(target), Destination))
      .sort((one, other) => other.Destination.length - one.Destination.length)[0];
    const source = outer && (await realpath(outer.Source).catch(() => outer.Source));
    const subpath = (outer && mountAt(task.spec.mounts, outer.Destination)?.volumeOptions?.subpath) ?? "";
    const beside = source && join(source, subpath, relative(outer.Destination, target));
    files.push({ target, path, identity: fileIdentity(stats), ...(beside && { beside }) });
  }
  return files;
}

function sharesSideFiles({ files }: Run, { beside }: MountedFile): boolean {
  return beside !== undefined && files.some((one) => one.beside === beside);
}
