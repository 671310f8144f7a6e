/** A host with the agent's real worker, rows and volumes. Only its containers are simulated. It outlives managers. */

import { join } from "node:path";
import { type CallHandler, unaryHandler } from "../../../src/agent/calls/call-handler.js";
import { RelayDirectory } from "../../../src/agent/link/relay-directory.js";
import { PLAIN_RUNTIME, type TaskController, TaskError, type TaskExit } from "../../../src/agent/runtime/contract.js";
import { forTask, type Volume } from "../../../src/agent/volumes/contract.js";
import {
  existingVolumes,
  isVolume,
  pinnedDirectories,
  volumeDraft,
} from "../../../src/agent/volumes/mounted-volume.js";
import { Worker } from "../../../src/agent/worker/worker.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeDescription, type TaskStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { AddressCheckService } from "../../../src/api/generated/tswarm/v1/address_check.js";
import { ComposeProjectsService, FindProjectResponse } from "../../../src/api/generated/tswarm/v1/compose_projects.js";
import { ProxyReport } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { ObserveResult, TrafficReport } from "../../../src/api/generated/tswarm/v1/link.js";
import {
  Consistency,
  ResticService,
  type ResticStepRequest,
  ResticStepResponse,
} from "../../../src/api/generated/tswarm/v1/restic.js";
import { timestampOf } from "../../../src/api/time.js";
import { systemClock as clock } from "../../../src/async/clock.js";
import type { PartContext } from "../../../src/daemon/agent/part.js";
import { recovery } from "../../../src/daemon/agent/parts/recovery.js";
import type { CheckLinks } from "../../../src/manager/link/link-service.js";
import { taskTarget } from "../../../src/model/ingress/http-targets.js";
import * as Labels from "../../../src/model/labels/node-labels.js";
import { volumeUses } from "../../../src/model/volumes/volume-use.js";
import { containerOf } from "../../../src/model/workload.js";
import { unimplemented } from "../../../src/rpc/status-error.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import type { SeededRandom } from "../../simulation/random.js";
import { variableOf } from "../application.js";
import { TaskChecks } from "../task-checks.js";
import { Disk } from "./disk.js";
import { SimulatedProxy } from "./proxy.js";
import { BROKEN } from "./story.js";

export interface Container {
  readonly host: string;
  readonly task: Task;
  readonly volume: Volume | undefined;
}

/** Is told what really happens on the hosts. */
export interface Witness {
  started(container: Container): void;
  ended(container: Container): void;
  backedUp(host: string, volume: Volume): void;
  /** The rows, the routes or the tasks of a host have changed. */
  accessChanged(): void;
}

export interface NodeOptions {
  readonly name: string;
  readonly directory: string;
  readonly random: SeededRandom;
  readonly witness: Witness;
  diskOf(nodeId: string): Disk;
}

interface Run extends Container {
  readonly checks: TaskChecks | undefined;
}

const SANDBOX = { namespacePath: "/run/netns/task", hostname: "task", resolvConf: "", hosts: "" };
const DESCRIPTION = {
  platform: { architecture: "x86_64", os: "linux" },
  engine: {
    labels: {
      ...AGENT_LABELS,
      [Labels.LOAD_BALANCER_LABEL]: "ipvs",
      [Labels.ENGINE_LABEL]: "docker 28.5.2",
      [Labels.ENCRYPTION_LABEL]: "ipsec,wireguard",
    },
    plugins: [{ type: "Network", name: "overlay" }],
  },
};

export class SimulatedNode {
  readonly name: string;
  readonly id: string;
  readonly description: NodeDescription;
  readonly disk: Disk;
  readonly worker: Worker;
  readonly rows: RelayDirectory;
  readonly proxy: SimulatedProxy;
  /** Set while the node has a session. */
  report: ((taskId: string, status: TaskStatus) => void) | undefined;
  readonly #options: NodeOptions;
  readonly #runs = new Map<string, Run>();
  readonly #handlers: readonly CallHandler[];
  #checkLinks: CheckLinks | undefined;

  constructor(options: NodeOptions) {
    const { name, directory, random, witness, diskOf } = options;
    this.#options = options;
    this.name = name;
    this.id = name.padEnd(25, "0");
    this.description = NodeDescription.fromPartial({ ...DESCRIPTION, hostname: name });
    const tasks = (): readonly Task[] => this.worker.tasks();
    this.disk = new Disk(join(directory, name), this.id, tasks, diskOf);
    const nothing = async (): Promise<void> => {};
    const controller = (task: Task): TaskController => this.#controller(task);
    this.worker = new Worker({
      stateDir: "",
      records: { load: async () => [], save: () => {}, delete: () => {}, flush: nothing },
      executors: [{ ...PLAIN_RUNTIME, runtime: "container", controller, list: async () => [], purge: nothing }],
      network: { connect: async () => SANDBOX, activate: nothing, drain: nothing, withdraw() {}, release: nothing },
      report: (id, status) => this.report?.(id, status),
      random: random.next,
      log: () => {},
    });
    const identity = { nodeId: this.id, hostname: name, tunnelAddress: `192.0.2.${name.at(-1)}` };
    const rows = new RelayDirectory(identity, async () => ObserveResult.fromPartial({}));
    this.rows = rows;
    rows.followTraffic(({ requestId }) => TrafficReport.fromPartial({ requestId }));
    rows.onChange(({ revision }) => {
      witness.accessChanged();
      rows.applied(revision);
    });
    this.proxy = new SimulatedProxy((revision) => {
      witness.accessChanged();
      rows.reportProxy(ProxyReport.fromPartial({ revision }));
    });
    rows.followProxy(this.proxy);
    const parts = { worker: this.worker, relay: rows, proxy: this.proxy, volumes: this.disk.volumes };
    // The agent never restarts, so it needs no state folder.
    const survivor = recovery({ options: { settings: {} }, parts } as never as PartContext);
    this.#handlers = [
      ...this.disk.handlers,
      ...survivor.handlers!,
      unaryHandler(ComposeProjectsService.find, async () => FindProjectResponse.fromPartial({})),
      unaryHandler(ResticService.step, (request) => this.#resticStep(request)),
      unaryHandler(AddressCheckService.checkTask, async ({ taskId }) => ({
        isListening: this.#runs.has(taskId),
        results: (await this.#runs.get(taskId)?.checks?.checkNow()) ?? [],
      })),
    ];
  }

  get containers(): readonly Container[] {
    return [...this.#runs.values()];
  }

  /** Is called for each new leader, and whenever its requests have changed. */
  followChecks(leader: CheckLinks): void {
    this.#checkLinks = leader;
    for (const { checks } of this.#runs.values()) checks?.follow(leader);
  }

  /** Ends the agent and the containers of a host that is lost. */
  async destroy(): Promise<void> {
    await this.worker.stop();
    for (const { checks } of this.#runs.values()) checks?.stop();
    this.#runs.clear();
  }

  /** @throws StatusError */
  async answer(path: string, request: Buffer): Promise<Buffer> {
    const handler = this.#handlers.find((one) => one.path === path);
    if (!handler) throw unimplemented(`unknown method ${path}`);
    const responses: Buffer[] = [];
    await handler.serve({
      requests: (async function* () {
        yield request;
      })(),
      send: async (bytes) => void responses.push(bytes),
      over: new AbortController().signal,
    });
    return responses[0]!;
  }

  async #resticStep({ runId: id, volume: name, step }: ResticStepRequest): Promise<ResticStepResponse> {
    const volume = step?.$case === "copy" ? await this.disk.find(name) : undefined;
    if (volume) this.#options.witness.backedUp(this.name, volume);
    const snapshot = { id, time: timestampOf(Date.now()), bytes: 1000, consistency: Consistency.CONSISTENCY_STOPPED };
    return ResticStepResponse.fromPartial({ isDone: true, snapshots: volume ? [snapshot] : [] });
  }

  #controller(task: Task): TaskController {
    const { random, witness } = this.#options;
    const { volumes } = this.disk;
    const { id } = task;
    const takes = (mostMs: number): Promise<void> => clock.pause(random.int(mostMs));
    let run: Run | undefined;
    let exited: (exit: TaskExit) => void;
    const exit = new Promise<TaskExit>((resolve) => {
      exited = resolve;
    });
    const end = (): void => {
      if (!run || !this.#runs.delete(id)) return;
      run.checks?.stop();
      witness.ended(run);
      exited({ code: 143 });
    };
    const mount = async (): Promise<void> => {
      await volumes.checkExisting(existingVolumes(task));
      await volumes.useDirectories(pinnedDirectories(task));
      const drafts = containerOf(task.spec)!.mounts.filter(isVolume).map(volumeDraft);
      if (drafts.length > 0) await volumes.hold({ taskId: id, name: id }, drafts);
    };
    return {
      prepare: () => takes(500).then(() => forTask(id, mount())),
      start: async () => {
        await takes(500);
        if (variableOf(task.spec, "VERSION") === `v${BROKEN}`) throw new TaskError("it does not start", true);
        const [use] = volumeUses(task);
        const volume = use && (await this.disk.find(use.name));
        if (use && !volume) throw new TaskError(`volume ${use.name} has disappeared`, true);
        const checks = taskTarget(task) && new TaskChecks(task, () => 200);
        run = { host: this.name, task, volume, checks };
        this.#runs.set(id, run);
        checks?.follow(this.#checkLinks!);
        witness.started(run);
        return { pid: 42 };
      },
      isRunning: async () => this.#runs.has(id),
      wait: () => (run ? exit : Promise.reject(new TaskError("nothing is left of it", true))),
      shutdown: () => takes(1000).then(end),
      terminate: async () => end(),
      remove: async () => {
        end();
        await volumes.release(id);
      },
      detach: () => {},
    };
  }
}
