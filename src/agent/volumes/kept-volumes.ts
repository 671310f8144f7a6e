/**
 * Keeps the anonymous volumes in which tasks have left files. An ended container holds its volumes
 * and says whose they are, also after a power cut. Before it is removed, a record takes its place.
 */

import { readdirSync, readFileSync } from "node:fs";
import { rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { KeptVolume } from "../../api/generated/tswarm/v1/volumes.js";
import { pause, within } from "../../async/timeout.js";
import { unlessMissing } from "../../host/missing-file.js";
import type { Log } from "../../log/log.js";
import { taskIdOfContainer } from "../../model/labels/container-task.js";
import { NODE_LABEL, TASK_LABEL, TASK_NAME_LABEL } from "../../model/labels/spec-labels.js";
import { isOneOff } from "../../model/labels/task-label.js";
import { isMapping, jsonOf } from "../../model/text/decode.js";
import { isDisposable, largestAndLast } from "../../model/volumes/image-volumes.js";
import { ownVolumesOf } from "../../model/volumes/replica-volumes.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { isPerNode } from "../../model/volumes/volume-scope.js";
import { readWorkload } from "../../model/workload.js";
import { makeFolder, syncFolder } from "../../security/at-rest/durable-folder.js";
import { Semaphore } from "../concurrency.js";
import { anonymousVolumes, type MountedContainer } from "../engine/anonymous-volumes.js";
import type { EngineClient } from "../engine/engine-client.js";
import { ignoreGone, isStatus } from "../engine/engine-error.js";
import { containsFiles } from "./anonymous-data.js";
import type { Volume } from "./contract.js";
import { type KeptRecord, planKept } from "./kept-plan.js";
import { runDu } from "./volume-usage.js";

const SWEEP_INTERVAL_MS = 60 * 60 * 1000;
/** The first sweep comes early, so that a host that is never up for an hour has one too. */
const FIRST_SWEEP_MS = 5 * 60 * 1000;
const MEASURE_LIMIT_MS = 10_000;

export interface KeptVolumesOptions {
  readonly client: EngineClient;
  readonly nodeId: string;
  /** It has a file for each record. */
  readonly folder: string;
  readonly tasks: () => readonly Task[];
}

interface ListedContainer {
  readonly Id: string;
  readonly State: string;
  readonly Mounts?: readonly { readonly Name?: string }[] | null;
}

interface InspectedContainer extends MountedContainer {
  readonly Name: string;
  readonly Created: string;
  readonly State: { readonly FinishedAt?: string };
}

export class KeptVolumes {
  readonly #options: KeptVolumesOptions;
  readonly #turns = new Semaphore(1);
  #loaded: Map<string, KeptRecord> | undefined;
  /** The ids of the ended containers whose volumes have been looked into. */
  #seen = new Set<string>();
  /** The volumes that have passed to a running container, as they do after a backup. */
  #inUse: ReadonlySet<string> = new Set();
  #looking: Promise<void> | undefined;

  constructor(options: KeptVolumesOptions) {
    this.#options = options;
  }

  /**
   * Records the volumes of a container that is about to be removed.
   * @returns the names of those that must stay
   * @throws EngineError
   */
  async keep(containerId: string, task: Task | undefined): Promise<readonly string[]> {
    await this.markTaken();
    return this.#turns.run(() => this.#record(containerId, task));
  }

  /** Records the volumes that have become a replica's own, so that they outlast their containers and the week. */
  markTaken(): Promise<void> {
    return this.#turns.run(async () => {
      for (const task of this.#options.tasks()) {
        for (const [target, name] of Object.entries(ownVolumesOf(task))) {
          if (!ANONYMOUS_NAME.test(name) || this.#records.get(name)?.isTaken) continue;
          const [service, replica] = [task.serviceAnnotations?.name ?? "", String(task.slot)];
          await this.#write({ name, service, replica, taskId: task.id, target, endedMs: 0, isTaken: true });
        }
      }
    });
  }

  /** Says which of the node's volumes are kept. What is not found within the limit is in the next answer. */
  async among(volumes: readonly Volume[], limitMs: number): Promise<ReadonlyMap<string, KeptVolume>> {
    const names = new Set(volumes.map(({ name }) => name).filter((name) => ANONYMOUS_NAME.test(name)));
    if (names.size === 0) return new Map();
    // The list of volumes reports an engine that does not answer.
    this.#looking ??= this.#turns
      .run(() => this.#look())
      .catch(() => {})
      .finally(() => {
        this.#looking = undefined;
      });
    await within(limitMs, this.#looking);
    const open = [...this.#records.values()].filter(
      ({ name, isTaken }) => names.has(name) && !isTaken && !this.#inUse.has(name),
    );
    return new Map(largestAndLast(open).flatMap((group) => group.map((one) => [one.name, one] as const)));
  }

  /** Selects the volumes that no prune may delete, because tasks have written to them. @throws EngineError */
  async written(names: readonly string[]): Promise<readonly string[]> {
    if (!names.some((name) => ANONYMOUS_NAME.test(name))) return [];
    await this.#turns.run(() => this.#look());
    return names.filter((name) => this.#records.has(name));
  }

  /** Deletes the volumes that are too old, and those that are neither the last nor the largest. @throws EngineError */
  async sweep(): Promise<void> {
    const { client, tasks, folder } = this.#options;
    await this.markTaken();
    return this.#turns.run(async () => {
      if (this.#records.size === 0) return;
      await this.#look();
      type Listed = { readonly Volumes: readonly { readonly Name: string }[] | null };
      const { Volumes: volumes } = await client.json<Listed>({ path: "/volumes" });
      const facts = {
        existing: new Set(volumes?.map(({ Name }) => Name)),
        held: new Set((await this.#containers([])).flatMap(anonymousNames)),
        sources: tasks().flatMap(({ spec }) => readWorkload(spec).settings.mounts.map(({ source }) => source)),
        nowMs: Date.now(),
      };
      const records = [...this.#records.values()].filter(({ name }) => !this.#inUse.has(name));
      for (const step of planKept(records, facts)) {
        if (step.action === "write") await this.#write(step.record);
        else if (step.action === "forget" || (await this.#delete(step.name))) {
          this.#records.delete(step.name);
          await rm(join(folder, step.name), { force: true });
        }
      }
    });
  }

  async sweepUntil(signal: AbortSignal, log: Log): Promise<void> {
    for (await pause(FIRST_SWEEP_MS, signal); !signal.aborted; await pause(SWEEP_INTERVAL_MS, signal)) {
      await this.sweep().catch((error: Error) =>
        log(`cannot delete old anonymous volumes: ${error.message}`, "warning"),
      );
    }
  }

  get #records(): Map<string, KeptRecord> {
    const { folder } = this.#options;
    // A volume whose record is damaged is never deleted.
    this.#loaded ??= new Map(
      (unlessMissing(() => readdirSync(folder)) ?? []).flatMap((name) => {
        const record = jsonOf(readFileSync(join(folder, name), "utf8"));
        return isMapping(record) && record.name === name ? [[name, record as unknown as KeptRecord] as const] : [];
      }),
    );
    return this.#loaded;
  }

  /** Records the volumes of the containers that have ended. */
  async #look(): Promise<void> {
    const { nodeId } = this.#options;
    const containers = await this.#containers([`${NODE_LABEL}=${nodeId}`, TASK_LABEL]);
    const ended = containers.filter((one) => ["exited", "dead"].includes(one.State) && anonymousNames(one).length > 0);
    this.#inUse = new Set(containers.filter(({ State }) => State === "running").flatMap(anonymousNames));
    this.#seen = new Set(ended.map(({ Id }) => Id).filter((id) => this.#seen.has(id)));
    // The engine lists the newest first, which is the one that a client waits for.
    for (const { Id: id } of ended.filter(({ Id }) => !this.#seen.has(Id))) {
      await this.#record(id, undefined);
      this.#seen.add(id);
    }
    const sources = this.#options.tasks().flatMap(({ spec }) => readWorkload(spec).settings.mounts);
    for (const record of this.#records.values()) {
      if (!record.isTaken && sources.some(({ source }) => source.includes(record.name)))
        await this.#write({ ...record, isTaken: true });
    }
  }

  /** @returns the names of the container's anonymous volumes that have a record */
  async #record(containerId: string, known: Task | undefined): Promise<readonly string[]> {
    const { client, tasks } = this.#options;
    const request = { path: `/containers/${containerId}/json` };
    const container = await client.json<InspectedContainer>(request).catch(ignoreGone);
    const labels = container?.Config.Labels ?? {};
    // A prune has removed the container, so any of the recorded volumes may be its own.
    if (!container) return [...this.#records.keys()];
    const taskId = taskIdOfContainer(labels, container.Name) ?? "";
    const task = known ?? tasks().find(({ id }) => id === taskId);
    const [service = "", replica = ""] = labels[TASK_NAME_LABEL]?.split(".") ?? [];
    const all = anonymousVolumes(container);
    const keeps = task ? keepsFiles(task) : !["run", "toolbox"].includes(replica);
    const endedMs = Math.max(Date.parse(container.State.FinishedAt ?? "") || 0, Date.parse(container.Created));
    const volumes = all.filter(({ target }) => keeps && !isDisposable(target) && !isCacheAt(task, target));
    for (const { name, path, target } of volumes) {
      const before = this.#records.get(name);
      // A volume that was passed on belongs to the task that has ended last.
      if (before && (before.isTaken || before.endedMs >= endedMs)) continue;
      // A volume that cannot be read may have files.
      if (!(await containsFiles(path).catch(() => true))) continue;
      const record = { name, service, replica, taskId, target, endedMs };
      this.#records.set(name, record);
      const size = Number.parseInt(await runDu([path], MEASURE_LIMIT_MS, ["--bytes"]), 10);
      await this.#write({ ...record, ...(size >= 0 && { sizeBytes: size }) });
    }
    return all.map(({ name }) => name).filter((name) => this.#records.has(name));
  }

  /** A full disk must not keep a container from being removed. Without its record, the volume merely stays. */
  async #write(record: KeptRecord): Promise<void> {
    const { folder } = this.#options;
    this.#records.set(record.name, record);
    try {
      await makeFolder(folder);
      await writeFile(join(folder, "new"), JSON.stringify(record), { mode: 0o600, flush: true });
      await rename(join(folder, "new"), join(folder, record.name));
      await syncFolder(folder);
    } catch {
      // An older record could have a volume deleted that a service has taken since.
      await rm(join(folder, record.name), { force: true }).catch(() => {});
    }
  }

  /** @returns false if a container has mounted the volume meanwhile */
  async #delete(name: string): Promise<boolean> {
    try {
      await this.#options.client.json({ method: "DELETE", path: `/volumes/${name}` }).catch(ignoreGone);
      return true;
    } catch (error) {
      if (isStatus(error, 409)) return false;
      throw error;
    }
  }

  #containers(label: readonly string[]): Promise<readonly ListedContainer[]> {
    const filters = JSON.stringify(label.length > 0 ? { label } : {});
    return this.#options.client.json({ path: "/containers/json", query: { all: "1", filters } });
  }
}

/** The files of a job and of a one-off task are meant to end with it, and so are those of a cache. */
function keepsFiles(task: Task): boolean {
  return !isPerNode(task.serviceAnnotations?.labels) && !isOneOff(task) && task.jobIteration === undefined;
}

function isCacheAt(task: Task | undefined, path: string): boolean {
  const { mounts } = readWorkload(task?.spec).settings;
  return mounts.some(({ target, volumeOptions }) => cleanPath(target) === path && isPerNode(volumeOptions?.labels));
}

function anonymousNames({ Mounts: mounts }: ListedContainer): readonly string[] {
  return (mounts ?? []).flatMap(({ Name: name = "" }) => (ANONYMOUS_NAME.test(name) ? name : []));
}
