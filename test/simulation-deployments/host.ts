/** A fake host. Its tasks follow the real agent's state machine, and behave as their versions say. */

import { isDeepStrictEqual } from "node:util";
import { nextAction } from "../../src/agent/worker/task-step.js";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeDescription, TaskState, TaskStatus } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import type { CheckTaskResponse } from "../../src/api/generated/tswarm/v1/address_check.js";
import { timestampOf } from "../../src/api/time.js";
import { systemClock as clock } from "../../src/async/clock.js";
import type { LeaderLink } from "../../src/manager/dispatcher/leader-link.js";
import type { CheckLinks } from "../../src/manager/link/link-service.js";
import { taskTarget } from "../../src/model/ingress/http-targets.js";
import * as Labels from "../../src/model/labels/node-labels.js";
import { EXISTING_VOLUMES_LABEL } from "../../src/model/labels/task-label.js";
import { publishedTcpPorts } from "../../src/model/ports/awaited-ports.js";
import { ownerTaskId } from "../../src/model/sidecars.js";
import { portNoteOf } from "../../src/model/status/task-facts.js";
import type { PortNote } from "../../src/model/status/task-report.js";
import { plainStep, writeReport } from "../../src/model/status/task-report.js";
import { containerOf } from "../../src/model/workload.js";
import { notFound } from "../../src/rpc/status-error.js";
import type { StoreReader } from "../../src/store/tables.js";
import { AGENT_LABELS } from "../agent-labels.js";
import type { SeededRandom } from "../simulation/random.js";
import { variableOf } from "./application.js";
import type { Programs } from "./programs.js";
import type { Observer, Process } from "./site.js";
import { TaskChecks } from "./task-checks.js";

interface Run {
  task: Task;
  status: TaskStatus;
  process?: Process | undefined;
  /** A routed task has them while it takes requests. */
  endPortWatch?: () => void;
  checks?: TaskChecks | undefined;
  /** The call to the runtime that is in progress. */
  call?: { readonly name: string; readonly cancel: () => void } | undefined;
}

/** A routed task that runs, and has not been told to stop. */
export interface Server {
  readonly task: Task;
  readonly process: Process;
  readonly checks: TaskChecks;
}

/** The part of an agent that gives tasks their mounts. Its work takes no virtual time. */
export interface Storage {
  prepare(task: Task): Promise<void>;
  start(task: Task): Promise<void>;
  end(task: Task): void;
  /** @returns undefined for a method of another part */
  answer(path: string, requests: readonly Buffer[]): Promise<Buffer> | undefined;
}

const LISTEN_POLL_MS = 500;

export class Host {
  readonly id: string;
  /** Whether each volume has data. */
  readonly volumes = new Map<string, boolean>();
  /** Without it, volumes have no files. */
  storage: Storage | undefined;
  readonly #runs = new Map<string, Run>();
  #link: LeaderLink | undefined;
  #checkLinks: CheckLinks | undefined;

  constructor(
    readonly name: string,
    private readonly read: StoreReader,
    private readonly random: SeededRandom,
    private readonly observer: Pick<Observer, "started" | "ended">,
    public programs: Programs,
  ) {
    this.id = name.padEnd(25, "0");
  }

  /** The tasks whose processes live, whatever the store says. */
  get running(): readonly Task[] {
    return [...this.#runs.values()].filter(({ process }) => process).map(({ task }) => task);
  }

  get servers(): readonly Server[] {
    return [...this.#runs.values()].flatMap(({ task, process, checks }) =>
      checks ? { task, process: process!, checks } : [],
    );
  }

  get tasks(): readonly Task[] {
    return [...this.#runs.values()].map(({ task, status }) => ({ ...task, status }));
  }

  isMounted(volume: string): boolean {
    return [...this.#runs.values()].some(
      ({ task, status }) =>
        status.state <= TaskState.RUNNING && containerOf(task.spec)!.mounts.some(({ source }) => source === volume),
    );
  }

  async connect(link: LeaderLink): Promise<void> {
    const labels = {
      ...AGENT_LABELS,
      [Labels.LOAD_BALANCER_LABEL]: "ipvs",
      [Labels.ENGINE_LABEL]: "docker 28.5.2",
      [Labels.ENCRYPTION_LABEL]: "ipsec,wireguard",
    };
    const platform = { architecture: "x86_64", os: "linux" };
    const description = NodeDescription.fromPartial({
      hostname: this.name,
      platform,
      engine: { labels, plugins: [{ type: "Network", name: "overlay" }] },
    });
    await link.arrive({ nodeId: this.id, description, instance: this.name, address: `192.0.2.${this.name.at(-1)}` });
    this.#link = link;
    for (const run of this.#runs.values()) this.#report(run);
  }

  /** Is called for each new leader, and whenever its requests have changed. */
  followChecks(leader: CheckLinks): void {
    this.#checkLinks = leader;
    for (const { checks } of this.servers) checks.follow(leader);
  }

  async checkTask(taskId: string): Promise<CheckTaskResponse> {
    const run = this.#runs.get(taskId);
    if (!run?.process) throw notFound(`the node has no network of task ${taskId}`);
    const { process, checks } = run;
    this.#watchPorts(run, process);
    const ports = this.#portsOf(run, process);
    return { isListening: this.programs.listens(process), ports, results: (await checks?.checkNow()) ?? [] };
  }

  assign(task: Task): void {
    const run = this.#runs.get(task.id) ?? { task, status: task.status! };
    this.#runs.set(task.id, run);
    run.task = task;
    this.#advance(run);
  }

  #advance(run: Run): void {
    const owner = ownerTaskId(run.task);
    const ownerState = owner === undefined ? TaskState.RUNNING : (this.#runs.get(owner)?.status.state ?? TaskState.NEW);
    const action = nextAction(
      ownerState > TaskState.RUNNING ? TaskState.SHUTDOWN : run.task.desiredState,
      run.status.state,
    );
    if (action.kind === "advance") this.#enter(run, action.state);
    if (action.kind === "advance" || action.kind === "rest" || action.call === run.call?.name) return;
    if (action.call === "start" && ownerState < TaskState.RUNNING) return;
    run.call?.cancel();
    const soon = (mostMs: number, state: TaskState, err?: string, exactMs?: number): void => {
      const cancel = clock.after(exactMs ?? this.random.between(20, mostMs), () => this.#enter(run, state, err));
      run.call = { name: action.call, cancel };
    };
    const fail = (afterMs?: number): void => soon(800, TaskState.FAILED, "task: non-zero exit (1)", afterMs);
    const version = this.programs.versionOf(run.task);
    const after = (work: Promise<void>, next: () => void): void => {
      run.call = { name: action.call, cancel: () => {} };
      work.then(next, (error: Error) => soon(100, TaskState.REJECTED, error.message));
    };
    const start = (): void => {
      run.process = this.#start(run.task);
      this.observer.started(run.process);
      if (!isMigration(run.task) && version.endsWith("broken")) fail();
      else soon(1000, TaskState.RUNNING);
    };
    switch (action.call) {
      case "prepare":
        if (this.storage) after(this.storage.prepare(run.task), () => soon(800, TaskState.READY));
        else if (this.#prepare(run.task)) soon(800, TaskState.READY);
        else soon(100, TaskState.REJECTED, `volume ${volumeOf(run.task)} is missing on this node`);
        break;
      case "start":
        if (this.storage) after(this.storage.start(run.task), start);
        else start();
        break;
      case "wait": {
        const exit = this.programs.exitOf(run.process!);
        if (exit?.isFailure) fail(exit.afterMs);
        else if (exit) soon(4000, TaskState.COMPLETE, "", exit.afterMs);
        break;
      }
      case "shutdown":
        this.#withdraw(run);
        soon(run.process ? 2000 : 50, TaskState.SHUTDOWN);
    }
  }

  #prepare(task: Task): boolean {
    const name = volumeOf(task);
    if (name === undefined || this.volumes.has(name)) return true;
    if (task.annotations?.labels[EXISTING_VOLUMES_LABEL]?.split(",").includes(name)) return false;
    this.volumes.set(name, false);
    return true;
  }

  #start(task: Task): Process {
    const name = volumeOf(task);
    const version = this.programs.versionOf(task);
    const volume = name === undefined ? undefined : { name, isEmpty: !this.volumes.get(name) };
    if (name !== undefined) this.volumes.set(name, true);
    return {
      host: this.name,
      service: variableOf(task.spec, "SERVICE"),
      role: isMigration(task) ? "migration" : (variableOf(task.spec, "ROLE") as Process["role"]),
      version,
      config: this.read.get("config", containerOf(task.spec)!.configs[0]?.configId ?? "")?.spec?.data.toString(),
      volume,
      isTunnelled: ownerTaskId(task) !== undefined,
    };
  }

  #enter(run: Run, state: TaskState, err = ""): void {
    const { process, task } = run;
    const message = TaskState[state]!.toLowerCase();
    run.call = undefined;
    run.status = TaskStatus.fromPartial({ state, err, message, timestamp: timestampOf(clock.now()) });
    if (process && state > TaskState.RUNNING) {
      this.#withdraw(run);
      run.process = undefined;
      this.storage?.end(task);
      this.observer.ended(process, state === TaskState.SHUTDOWN);
    }
    if (process && state === TaskState.RUNNING && taskTarget(task)) {
      run.checks = new TaskChecks(task, (request) => this.programs.answer(process, request));
      run.checks.follow(this.#checkLinks!);
    }
    if (process && state === TaskState.RUNNING) this.#watchPorts(run, process);
    this.#advance(run);
    if (run.status.state === state) this.#report(run);
    for (const other of this.#runs.values()) if (ownerTaskId(other.task) === task.id) this.#advance(other);
  }

  #portsOf({ task }: Run, process: Process): PortNote {
    const wanted = [taskTarget(task)?.port ?? [], publishedTcpPorts(task).map(({ targetPort }) => targetPort)].flat();
    const only = this.programs.portOf?.(process);
    const open = this.programs.listens(process) ? (only === undefined ? wanted : [only]) : [];
    const namesOf = (ports: readonly number[]): string[] => [...new Set(ports)].map((port) => `${port}/tcp`);
    return { silent: namesOf(wanted.filter((port) => !open.includes(port))), listening: namesOf(open), loopback: [] };
  }

  /** Says in the task's status on which of its ports nothing listens, for as long as that is so. */
  #watchPorts(run: Run, process: Process): void {
    run.endPortWatch?.();
    if (run.status.state !== TaskState.RUNNING) return;
    const found = this.#portsOf(run, process);
    const ports = found.silent.length > 0 ? found : undefined;
    if (ports) run.endPortWatch = clock.after(LISTEN_POLL_MS, () => this.#watchPorts(run, process));
    if (isDeepStrictEqual(ports, portNoteOf(run))) return;
    const report = writeReport({ step: plainStep("running"), ...(ports && { ports }) });
    run.status = { ...run.status, ...report, timestamp: timestampOf(clock.now()) };
    this.#report(run);
  }

  #withdraw(run: Run): void {
    run.endPortWatch?.();
    run.checks?.stop();
    run.checks = undefined;
  }

  #report({ task, status }: Run): void {
    // A report that is lost with its leader is repeated to the next one.
    this.#link?.report(this.id, [{ taskId: task.id, status }]).catch(() => {});
  }
}

function volumeOf({ spec }: Task): string | undefined {
  return containerOf(spec)!.mounts[0]?.source;
}

function isMigration({ spec }: Task): boolean {
  return containerOf(spec)!.args.includes("migrate");
}
