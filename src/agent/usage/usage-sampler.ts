/** Samples what the host and its tasks use, for the node's report and for tswarm.v1.UsageHistory. */
import { readFileSync } from "node:fs";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { HealthReport } from "../../api/generated/tswarm/v1/node_reports.js";
import type { TaskResources } from "../../api/generated/tswarm/v1/resource_report.js";
import {
  type DiskSpace,
  type UsageHistoryRequest,
  type UsageHistoryResponse,
  UsageHistoryService,
} from "../../api/generated/tswarm/v1/usage.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { everyTick } from "../../async/shared-tick.js";
import { readIfExists } from "../../host/missing-file.js";
import {
  fullestPercent,
  HISTORY_SAMPLES,
  NOTABLE_THROTTLED_PERCENT,
  SAMPLE_INTERVAL_MS,
} from "../../model/nodes/usage-history.js";
import { resourceLimits } from "../../model/task-limits.js";
import { stateOf } from "../../model/task-states.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { ScriptRunner, type ScriptRunnerOptions } from "../volumes/transfer/script-runner.js";
import { cgroupFolders } from "./cgroup-folders.js";
import { forgetEnded, History, Series } from "./history.js";
import { HostMeter, readHost } from "./host-meter.js";
import { measureSharedMemory, type SharedMemoryGauge } from "./shared-memory.js";
import { TaskCgroups } from "./task-counters.js";
import { TaskMeter } from "./task-meter.js";

export interface SamplerOptions {
  readonly tasks: () => readonly Task[];
  /** Returns what was last read of the watched file systems. */
  readonly disks: () => readonly { readonly path: string; readonly usedBytes: number; readonly freeBytes: number }[];
  /** Where privileged scripts run. An agent that is a systemd unit must give this. */
  readonly scripts?: ScriptRunnerOptions;
}

interface SampledTask {
  readonly serviceId: string;
  readonly meter: TaskMeter;
  cgroups?: TaskCgroups | undefined;
  hasFailed?: boolean;
}

/** The limit on the tasks that are sampled, which bounds the time of a sample and the size of an answer. */
const MAX_TASKS = 1000;
/** Rates over a shorter time than this say little. */
const MIN_INTERVAL_MS = 200;

export class UsageSampler {
  readonly handler: CallHandler = unaryHandler(UsageHistoryService.get, async (request) => this.history(request));
  readonly #options: SamplerOptions;
  readonly #host = new HostMeter();
  readonly #hostHistory = new History();
  readonly #diskHistory = new Series();
  readonly #serviceHistories = new Map<string, History>();
  readonly #taskHistories = new Map<string, History>();
  #tasks = new Map<string, SampledTask>();
  #sampledMs: number | undefined;
  /** The mount table, which is long on a host with containers. It is read at most once for a sample. */
  #mountinfo: string | undefined;
  #unchecked: readonly string[] = [];
  #stop: (() => void) | undefined;
  readonly #stopped = new AbortController();
  readonly #scripts: ScriptRunner;
  /** The one measurement of a /dev/shm that is under way. */
  #measuring: Promise<void> | undefined;

  constructor(options: SamplerOptions) {
    this.#options = options;
    this.#scripts = new ScriptRunner({ name: "", unitFolder: undefined, ...options.scripts, purpose: "usage" });
  }

  start(): void {
    this.sample();
    this.#stop = everyTick(SAMPLE_INTERVAL_MS, () => this.sample());
  }

  stop(): void {
    this.#stop?.();
    this.#stopped.abort();
  }

  /** Resolves when the measurement that a sample has begun has ended. */
  async settled(): Promise<void> {
    await this.#measuring;
  }

  sample(nowMs: number = performance.now()): void {
    if (nowMs - (this.#sampledMs ?? -Infinity) < MIN_INTERVAL_MS) return;
    this.#unchecked = [];
    try {
      this.#host.sample(readHost(), nowMs);
      this.#sampleTasks(nowMs);
      this.#record(nowMs);
    } catch (error) {
      this.#unchecked = [`cannot measure CPU and memory: ${(error as Error).message}`];
    }
    this.#sampledMs = nowMs;
    this.#mountinfo = undefined;
  }

  report(nowMs: number = performance.now()): Pick<HealthReport, "resources" | "unchecked"> {
    const host = this.#host.resources(nowMs);
    const isHostShort = host?.cpuSaturated ?? host?.memoryExhausted ?? host?.memoryLow ?? host?.killing;
    const isAtLimit = ({ oomKills, refusedForks, throttled, throttledPercent, shmFull, unreaped }: TaskResources) =>
      oomKills + refusedForks > 0 || throttled || shmFull || unreaped || throttledPercent >= NOTABLE_THROTTLED_PERCENT;
    const tasks = this.#running(nowMs).filter((task) => isHostShort || isAtLimit(task));
    return { resources: { host, tasks }, unchecked: this.#unchecked };
  }

  /** @throws StatusError */
  history({ onlyId, hostSteps, serviceSteps, taskSteps }: UsageHistoryRequest): UsageHistoryResponse {
    if (Math.max(hostSteps, serviceSteps, taskSteps) > HISTORY_SAMPLES)
      throw invalidArgument(`a graph has at most ${HISTORY_SAMPLES} steps`);
    const nowMs = performance.now();
    const host = this.#hostHistory;
    const isWanted = (id: string) => onlyId === id || onlyId === "" || onlyId === this.#tasks.get(id)?.serviceId;
    const graphs = (histories: Map<string, History>, steps: number, isShown: (id: string) => boolean) =>
      Object.fromEntries(
        [...histories].flatMap(([id, one]) => (steps > 0 && isShown(id) ? [[id, one.graph(steps, host)]] : [])),
      );
    return {
      host: this.#host.resources(nowMs),
      disks: this.#disks(),
      tasks: this.#running(nowMs).filter(({ taskId }) => isWanted(taskId)),
      hostGraph: {
        ...host.graph(hostSteps, host),
        diskPercent: this.#diskHistory.averages(hostSteps, this.#diskHistory),
      },
      serviceGraphs: graphs(this.#serviceHistories, serviceSteps, isWanted),
      taskGraphs: graphs(
        this.#taskHistories,
        taskSteps,
        (id) => id === onlyId || (this.#tasks.has(id) && isWanted(id)),
      ),
      unchecked: this.#unchecked,
    };
  }

  /** As in df(1), the blocks that are reserved for root do not count. */
  #disks(): readonly DiskSpace[] {
    return this.#options
      .disks()
      .map(({ path, usedBytes, freeBytes }) => ({ path, usedBytes, totalBytes: usedBytes + freeBytes }));
  }

  #running(nowMs: number): readonly TaskResources[] {
    return [...this.#tasks].flatMap(([id, { meter }]) => meter.resources(id, nowMs) ?? []);
  }

  #sampleTasks(nowMs: number): void {
    const started = this.#options
      .tasks()
      .filter((task) => task.serviceId !== "" && [TaskState.STARTING, TaskState.RUNNING].includes(stateOf(task)));
    if (started.length > MAX_TASKS) this.#unchecked = [`only ${MAX_TASKS} tasks are measured`];
    const earlier = this.#tasks;
    this.#tasks = new Map();
    let isKilling = false;
    for (const task of started.slice(0, MAX_TASKS)) {
      const sampled: SampledTask = earlier.get(task.id) ?? {
        serviceId: task.serviceId,
        meter: new TaskMeter(this.#sampledMs, task.spec),
      };
      this.#tasks.set(task.id, sampled);
      try {
        sampled.cgroups ??= this.#findCgroups(task);
        if (sampled.cgroups) sampled.meter.sample(sampled.cgroups, this.#host.isSaturated, nowMs);
        isKilling ||= sampled.meter.isKilledByHost;
        const { shm } = sampled.meter;
        if (shm.isDue(nowMs)) this.#measuring ??= this.#measureShm(task, shm, nowMs);
        if (shm.error) this.#unchecked = [`task ${task.id}: ${shm.error}`];
      } catch (error) {
        // A process that is ending has already left its cgroups, so one failure means nothing.
        if (sampled.hasFailed) this.#unchecked = [`cannot measure task ${task.id}: ${(error as Error).message}`];
        sampled.hasFailed = true;
      }
    }
    this.#host.killing.add(isKilling, nowMs);
  }

  async #measureShm({ status }: Task, gauge: SharedMemoryGauge, nowMs: number): Promise<void> {
    const measured = measureSharedMemory(this.#scripts, status?.runtimeStatus?.value.pid ?? 0, this.#stopped.signal);
    gauge.record(await measured.catch((error: Error) => error), nowMs);
    this.#measuring = undefined;
  }

  /** @returns undefined while the task has no process */
  #findCgroups({ id, spec, status }: Task): TaskCgroups | undefined {
    const { pid = 0, containerId } = status?.runtimeStatus?.value ?? {};
    const cgroups = readIfExists(`/proc/${pid}/cgroup`, "ESRCH");
    if (cgroups === undefined) return undefined;
    this.#mountinfo ??= readFileSync("/proc/self/mountinfo", "utf8");
    const folders = cgroupFolders(this.#mountinfo, cgroups, containerId || id);
    if (folders.length === 0) throw new Error("tswarmd cannot find the task's cgroup");
    return new TaskCgroups(folders, resourceLimits(spec), pid);
  }

  #record(nowMs: number): void {
    const tick = Math.round(nowMs / SAMPLE_INTERVAL_MS);
    const host = this.#host.resources(nowMs);
    if (!host || tick === this.#hostHistory.cpu.lastTick) return;
    this.#hostHistory.add(tick, host);
    this.#diskHistory.add(tick, fullestPercent(this.#disks()) ?? Number.NaN);
    for (const task of this.#running(nowMs)) {
      getOrAdd(this.#taskHistories, task.taskId, () => new History()).add(tick, task);
      getOrAdd(this.#serviceHistories, this.#tasks.get(task.taskId)!.serviceId, () => new History()).add(tick, task);
    }
    forgetEnded(this.#taskHistories, tick);
    forgetEnded(this.#serviceHistories, tick);
  }
}
