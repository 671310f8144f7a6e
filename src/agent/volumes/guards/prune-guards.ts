/**
 * Keeps volumes in use for the engine while a backup, a move or a restore has stopped their tasks, so that no prune at
 * the engine's own socket deletes them. A file lists the guards, which therefore outlast the agent and the leader.
 */

import { mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { pause } from "../../../async/timeout.js";
import { unlessMissing } from "../../../host/missing-file.js";
import type { Log } from "../../../log/log.js";
import { taskIdOfContainer } from "../../../model/labels/container-task.js";
import { NODE_LABEL } from "../../../model/labels/spec-labels.js";
import { ownerTaskId } from "../../../model/sidecars.js";
import { hasEnded, isWanted } from "../../../model/task-states.js";
import { jsonOf } from "../../../model/text/decode.js";
import { directoryOf } from "../../../model/volumes/volume-directories.js";
import { usesVolume, volumeUses } from "../../../model/volumes/volume-use.js";
import { replaceFileSync } from "../../../security/at-rest/replace-file.js";
import { Semaphore } from "../../concurrency.js";
import { anonymousVolumesOf, type EngineAnonymousVolume } from "../../engine/anonymous-volumes.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { Volume } from "../contract.js";
import type { ContainerUse } from "../standalone-containers.js";
import { heldTaskId } from "../volume-holder.js";
import { removeGuard, startGuard } from "./guard-container.js";
import { type GuardRecord, mayRelease, stillGuarded } from "./guard-plan.js";

const SWEEP_INTERVAL_MS = 15_000;

export interface PruneGuardsOptions {
  readonly client: EngineClient;
  readonly nodeId: string;
  readonly file: string;
  readonly tasks: () => readonly Task[];
  readonly hasEngine: () => boolean;
  readonly log: Log;
}

/** An operation goes on without a guard that cannot be started: a backup is worth more than the guard. */
export class PruneGuards {
  readonly #options: PruneGuardsOptions;
  readonly #turns = new Semaphore(1);
  #loaded: readonly GuardRecord[] | undefined;
  /** Whether a sweep waits for its turn, so that no other is needed. */
  #isSweepQueued = false;

  constructor(options: PruneGuardsOptions) {
    this.#options = options;
  }

  /** Guards all volumes of the tasks that use one, and of their sidecars and owners. @returns warnings */
  guardUsers(key: string, volume: string): Promise<readonly string[]> {
    return this.#trying(volume, async () => {
      const { client, tasks } = this.#options;
      const live = tasks().filter((task) => !hasEnded(task));
      const sandboxOf = (task: Task): string => ownerTaskId(task) ?? task.id;
      const sandboxes = new Set(live.filter((task) => usesVolume(task, volume)).map(sandboxOf));
      const users = live.filter((task) => sandboxes.has(sandboxOf(task)));
      if (users.length === 0) return;
      const containers = (await this.#containers()).filter((one) => users.some(({ id }) => id === taskIdOf(one)));
      const anonymous: Record<string, readonly EngineAnonymousVolume[]> = {};
      for (const { Id: id, Labels: labels, Names: names } of containers) {
        const taskId = taskIdOfContainer(labels, names?.[0]);
        if (taskId) anonymous[taskId] = await anonymousVolumesOf(client, id);
      }
      const unnamed = Object.values(anonymous).flatMap((volumes) => volumes.map(({ name }) => name));
      await this.#add(key, [...users.flatMap(namesOf), ...unnamed], anonymous);
    });
  }

  /** Guards a volume that was just created in the engine, and creates it again if a prune was faster. */
  async guardNew(key: string, volume: string, labels: Volume["labels"]): Promise<void> {
    await this.#trying(volume, () => this.#add(key, [volume], {}, labels));
  }

  /** Guards a volume that is about to get the data of another, if that one is guarded. */
  async extend(from: string, to: string, labels: Volume["labels"]): Promise<void> {
    for (const { key } of this.#recordsOf(from)) await this.guardNew(key, to, labels);
  }

  has(volume: string): boolean {
    return this.#recordsOf(volume).length > 0;
  }

  /** Removes the guard of a volume that is removed on purpose. @throws EngineError */
  async drop(volume: string): Promise<void> {
    if (this.has(volume)) await this.#turns.run(() => this.#keepOnly((_, name) => name !== volume));
  }

  /** Notes the end of an operation. Its guards stay until the tasks run again. */
  async end(key: string): Promise<void> {
    if (!this.#records.some((one) => one.key === key && !one.hasEnded)) return;
    const ended = (one: GuardRecord): GuardRecord => ({ ...one, hasEnded: true, sinceMs: Date.now() });
    await this.#turns.run(async () => this.#save(this.#records.map((one) => (one.key === key ? ended(one) : one))));
    await this.sweep();
  }

  /** Removes the guards of an operation for which no task returns to this node. @throws EngineError */
  async release(key: string): Promise<void> {
    if (!this.#records.some((one) => one.key === key)) return;
    await this.#turns.run(() => this.#keepOnly((record) => record.key !== key));
  }

  anonymousVolumesOf(taskId: string): readonly EngineAnonymousVolume[] {
    return this.#records.findLast(({ anonymous }) => anonymous[taskId])?.anonymous[taskId] ?? [];
  }

  /** Removes the guards that are needed no longer. What fails, as without the engine, is left to the next sweep. */
  async sweep(): Promise<void> {
    if (this.#isSweepQueued || !this.#records.some((one) => mayRelease(one, Date.now()))) return;
    this.#isSweepQueued = true;
    await this.#turns
      .run(() => {
        this.#isSweepQueued = false;
        return this.#sweep();
      })
      .catch((error: Error) => this.#options.log(`cannot remove the guards of volumes: ${error.message}`, "warning"));
  }

  async sweepUntil(signal: AbortSignal): Promise<void> {
    for (await pause(SWEEP_INTERVAL_MS, signal); !signal.aborted; await pause(SWEEP_INTERVAL_MS, signal)) {
      await this.sweep();
    }
  }

  /** Removes all guards, because the node leaves its cluster. @throws EngineError */
  clear(): Promise<void> {
    return this.#turns.run(() => this.#keepOnly(() => false));
  }

  async #sweep(): Promise<void> {
    const wanted = this.#options.tasks().filter((task) => isWanted(task) && !hasEnded(task));
    const runs = ({ status }: Task): boolean => status?.state === TaskState.RUNNING;
    const running = new Set(wanted.filter(runs).map(({ id }) => id));
    const containers = (await this.#containers()).filter((one) => running.has(taskIdOf(one)));
    const facts = {
      mounted: new Set(containers.flatMap(({ Mounts }) => Mounts?.flatMap(({ Name }) => Name ?? []) ?? [])),
      awaited: new Set(wanted.filter((task) => !runs(task)).flatMap(namesOf)),
      nowMs: Date.now(),
    };
    await this.#keepOnly((record, name) => stillGuarded(record, facts).includes(name));
  }

  async #trying(volume: string, work: () => Promise<void>): Promise<readonly string[]> {
    try {
      if (this.#options.hasEngine()) await this.#turns.run(work);
      return [];
    } catch (error) {
      const warning = `volume ${volume} cannot be protected from "docker volume prune": ${(error as Error).message}; do not prune volumes on this node while the volume's tasks are stopped`;
      this.#options.log(warning, "warning");
      return [warning];
    }
  }

  /** The record comes first, so that no crash leaves a guard that nothing removes. */
  async #add(
    key: string,
    names: readonly string[],
    anonymous: GuardRecord["anonymous"] = {},
    newLabels?: Volume["labels"],
  ): Promise<void> {
    const { client, nodeId } = this.#options;
    const added = [...new Set(names)].filter((name) => directoryOf(name) === undefined);
    if (added.length === 0) return;
    const before = this.#records.find((one) => one.key === key);
    const volumes = [...new Set([...(before?.volumes ?? []), ...added])];
    const record = {
      key,
      volumes,
      anonymous: { ...before?.anonymous, ...anonymous },
      sinceMs: Date.now(),
      hasEnded: false,
    };
    this.#save([...this.#records.filter((one) => one !== before), record]);
    for (const name of added) await startGuard(client, nodeId, name, newLabels);
  }

  /** Operations may share a volume, whose guard then stays for the last of them. */
  async #keepOnly(isKept: (record: GuardRecord, volume: string) => boolean): Promise<void> {
    const { client, nodeId } = this.#options;
    const before = this.#records.flatMap(({ volumes }) => volumes);
    const records = this.#records
      .map((record) => ({ ...record, volumes: record.volumes.filter((name) => isKept(record, name)) }))
      .filter(({ volumes }) => volumes.length > 0);
    const kept = records.flatMap(({ volumes }) => volumes);
    if (kept.length === before.length) return;
    for (const name of new Set(before)) if (!kept.includes(name)) await removeGuard(client, nodeId, name);
    this.#save(records);
  }

  /** Lists the node's running containers. */
  #containers(): Promise<readonly ContainerUse[]> {
    const filters = JSON.stringify({ label: [`${NODE_LABEL}=${this.#options.nodeId}`] });
    return this.#options.client.json({ path: "/containers/json", query: { filters } });
  }

  #recordsOf(volume: string): readonly GuardRecord[] {
    return this.#records.filter(({ volumes }) => volumes.includes(volume));
  }

  get #records(): readonly GuardRecord[] {
    if (!this.#loaded) {
      const stored = jsonOf(unlessMissing(() => readFileSync(this.#options.file, "utf8")) ?? "");
      this.#loaded = Array.isArray(stored) ? stored : [];
    }
    return this.#loaded;
  }

  /** A full disk must not keep a volume from being guarded, or removed. */
  #save(records: readonly GuardRecord[]): void {
    const { file, log } = this.#options;
    this.#loaded = records;
    try {
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
      replaceFileSync(file, JSON.stringify(records));
    } catch (error) {
      log(`cannot record the guards of volumes: ${(error as Error).message}`, "warning");
    }
  }
}

function namesOf(task: Task): readonly string[] {
  return volumeUses(task).map(({ name }) => name);
}

function taskIdOf({ Labels: labels, Names: names }: ContainerUse): string {
  return taskIdOfContainer(labels, names?.[0]) ?? heldTaskId(labels ?? {}) ?? "";
}
