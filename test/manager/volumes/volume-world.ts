/** A leader's loops over a store in memory, with nodes that have volumes and do at once what they are told. A volume's data is a list of rows. */

import { status } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { Node, Service, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  ServiceSpec,
} from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount,
  Mount_Type as MountType,
  NodeStatus_State as NodeState,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeStatusReport } from "../../../src/api/generated/tswarm/v1/node_report.js";
import type { VolumePin } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import {
  type TransferStepRequest,
  TransferStepResponse,
  VolumeTransferService,
} from "../../../src/api/generated/tswarm/v1/volume_transfer.js";
import {
  type FindDirectoriesRequest,
  type FindDirectoriesResponse,
  NodeVolume,
  VolumeAccessService,
  type VolumeListRequest,
} from "../../../src/api/generated/tswarm/v1/volumes.js";
import type { NodeCaller } from "../../../src/manager/access/own-call.js";
import { Allocator } from "../../../src/manager/allocator/allocator.js";
import { writeService } from "../../../src/manager/control/admission.js";
import { adoptCluster } from "../../../src/manager/features/storage/volumes/adopt-running-tasks.js";
import { VOLUMES } from "../../../src/manager/features/storage/volumes/feature.js";
import { LeaderVolumes } from "../../../src/manager/features/storage/volumes/leader-volumes.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { checkService } from "../../../src/manager/features/storage/volumes/service-checks.js";
import { SidecarReconciler } from "../../../src/manager/features/tasks/sidecars/sidecar-reconciler.js";
import { FEATURES } from "../../../src/manager/features.js";
import { ControlLoop } from "../../../src/manager/loop/control-loop.js";
import { nextJobStatus } from "../../../src/manager/orchestrator/new-task.js";
import { ServiceOrchestrator } from "../../../src/manager/orchestrator/service-orchestrator.js";
import { ConstraintEnforcer } from "../../../src/manager/scheduler/constraint-enforcer.js";
import { Rebalancer } from "../../../src/manager/scheduler/rebalancer.js";
import { Scheduler } from "../../../src/manager/scheduler/scheduler.js";
import { hasEnded, isWanted, stateOf, statusAt } from "../../../src/manager/task-rules/task-life.js";
import { EXISTING_VOLUMES_LABEL } from "../../../src/model/labels/task-label.js";
import { NETWORK_OF_LABEL, ownerTaskId } from "../../../src/model/sidecars.js";
import { directoryVolumeName } from "../../../src/model/volumes/volume-directories.js";
import { volumeUses } from "../../../src/model/volumes/volume-use.js";
import { StatusError } from "../../../src/rpc/status-error.js";
import type { CallerIdentity } from "../../../src/security/identity.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { ManualClock, seededBytes } from "../manual-clock.js";
import { writeContext } from "../service-write.js";

type SpecFields = NonNullable<Parameters<typeof ServiceSpec.fromPartial>[0]>;
type MountFields = NonNullable<Parameters<typeof Mount.fromPartial>[0]>;

export interface SpecDraft extends Omit<SpecFields, "annotations" | "task"> {
  readonly replicas?: number;
  readonly image?: string;
  /** The service whose sidecar this is. */
  readonly owner?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** The volumes, by their names or as whole mounts. The default is "data". */
  readonly volumes?: readonly (string | MountFields)[];
  readonly task?: SpecFields["task"];
}

export function specOf(name: string, draft: SpecDraft = {}): ServiceSpec {
  const { replicas = 1, image = "one", labels = {}, volumes = ["data"], task, owner, ...more } = draft;
  const ofContainer = owner === undefined ? {} : { [NETWORK_OF_LABEL]: owner };
  const mounts = volumes.map((one, at) =>
    Mount.fromPartial({
      type: MountType.VOLUME,
      target: `/${at}`,
      ...(typeof one === "string" ? { source: one } : one),
    }),
  );
  return ServiceSpec.fromPartial({
    annotations: { name, labels },
    task: { ...task, runtime: { $case: "container", value: { image, mounts, labels: ofContainer } } },
    mode: { $case: "replicated", value: { replicas } },
    ...more,
  });
}

export const on = (node: string): SpecDraft["task"] => ({ placement: { constraints: [`node.hostname==${node}`] } });

export interface Copy
  extends Partial<Pick<NodeVolume, "driver" | "options" | "labels" | "copyId" | "users" | "isFile">> {
  /** The ids of the tasks that have run on the copy. */
  rows: string[];
}

/** How far the clock advances between two looks of the loops. */
const TICK_MS = 250;

export class VolumeWorld {
  readonly clock = new ManualClock();
  readonly store = new Store(new MemoryProposer(), this.clock);
  readonly disks = new Map<string, Map<string, Copy>>();
  /** The nodes whose agents do nothing and answer nothing. */
  readonly silent = new Set<string>();
  /** The tasks that take their time to stop. */
  readonly slow = new Set<string>();
  /** Whether a task's node does nothing about it for now. */
  stalls: (task: Task) => boolean = () => false;
  /** Called before each step of a move. It may throw, or return false to leave the step unfinished. */
  onStep: (request: TransferStepRequest) => boolean | undefined = () => true;
  readonly logged: string[] = [];
  /** How often nodes have looked into directories. */
  looks = 0;
  volumes!: LeaderVolumes;
  rebalancer!: Rebalancer;
  #loops: readonly ControlLoop[] = [];
  #terms = 0;
  #services = 0;
  #calls = 0;

  private constructor(t: ExecutionContext) {
    t.teardown(async () => {
      await this.endTerm();
      if (!t.passed) t.log(this.logged.join("\n"));
    });
  }

  /** @param isLed whether a leader begins at once; otherwise the test prepares the store first */
  static async of(t: ExecutionContext, nodes: readonly string[] = ["a", "b", "c"], isLed = true): Promise<VolumeWorld> {
    const world = new VolumeWorld(t);
    for (const id of nodes) await world.addNode(id);
    if (isLed) await world.beginTerm();
    return world;
  }

  async addNode(id: string): Promise<void> {
    const description = {
      hostname: id,
      resources: { nanoCpus: 4e9, memoryBytes: 2 ** 30 },
      engine: { labels: AGENT_LABELS },
    };
    this.disks.set(id, new Map());
    const node = Node.fromPartial({ id, description, spec: {}, status: { state: NodeState.READY } });
    await this.store.update((tx) => tx.create("node", node));
  }

  /** Lets a new leader take over. */
  async beginTerm(): Promise<void> {
    await this.endTerm();
    const { store, clock } = this;
    const random = seededBytes(++this.#terms);
    const log = (line: string) => void this.logged.push(line);
    await adoptCluster(store);
    const caller = { ask: (method, request) => this.#answer(method.path, request) } as NodeCaller;
    this.volumes = new LeaderVolumes({
      store,
      random,
      identity: {} as CallerIdentity,
      nodeId: "a",
      caller,
      control: writeContext(store, "a"),
      log,
    });
    const scheduler = new Scheduler(store, clock, { features: FEATURES, awaitsSurveys: true });
    this.rebalancer = new Rebalancer({ features: FEATURES, store, clock, random, scheduler });
    const reconcilers = [
      new SidecarReconciler({ features: FEATURES, store, random }),
      new ConstraintEnforcer(store),
      new ServiceOrchestrator({ features: FEATURES, store, clock, random }),
      new Allocator({ store, clock, subnetSources: [], log }),
      scheduler,
      this.rebalancer,
    ];
    this.#loops = [
      new ControlLoop(store, clock, reconcilers, log),
      this.volumes.loop,
      this.volumes.ties,
      this.volumes.identities,
    ];
    for (const loop of this.#loops) loop.start();
    this.volumes.mover.start();
    await this.settle();
  }

  async endTerm(): Promise<void> {
    if (this.#loops.length > 0)
      await Promise.all([...this.#loops.map((loop) => loop.stop()), this.volumes.mover.stop()]);
    this.#loops = [];
  }

  /** Returns the warnings about a specification. @throws StatusError for one that would be refused */
  async check(serviceId: string, spec: ServiceSpec): Promise<readonly string[]> {
    const answer = await checkService(writeContext(this.store, "a"), { serviceId, spec }, this.volumes.surveyor);
    return [...answer.warnings, ...(answer.guesses?.all ?? [])];
  }

  /** Creates or updates a service. */
  async deploy(name: string, draft: SpecDraft = {}): Promise<void> {
    const spec = specOf(name, draft);
    const id = `${name}-${++this.#services}`;
    await this.store.update((tx) => {
      const [before] = tx.find("service", "name", name);
      const jobStatus = nextJobStatus({ spec }, before, this.clock.now());
      const specVersion = { index: this.#services };
      if (before) tx.update("service", { ...before, spec, specVersion, jobStatus, updateStatus: undefined });
      else tx.create("service", { ...Service.fromPartial({ id, specVersion }), spec, jobStatus });
    });
    await this.settle();
  }

  /** As {@link deploy}, but through the admission of volumes. @throws StatusError */
  async write(name: string, draft: SpecDraft = {}): Promise<void> {
    const stored = this.store.view((read) => read.get("service", this.idOf(name)));
    const serviceId = stored?.id ?? `${name}-${++this.#services}`;
    const features = { ...FEATURES, all: [VOLUMES] };
    const context = { ...writeContext(this.store, "a"), features, leaderPart: () => this.volumes };
    const write = { context, serviceId, stored, serviceVersion: stored?.meta?.version, spec: specOf(name, draft) };
    await writeService({ ...write, path: stored ? "update" : "create" }, ({ spec, stored: before }) => ({
      ...(before ?? Service.fromPartial({ id: serviceId })),
      spec,
      specVersion: { index: ++this.#services },
      updateStatus: undefined,
    }));
    await this.settle();
  }

  async remove(name: string): Promise<void> {
    await this.store.update((tx) => tx.remove("service", this.idOf(name)));
    await this.settle();
  }

  idOf(name: string): string {
    return this.store.view((read) => read.find("service", "name", name))[0]?.id ?? "";
  }

  async setNode(id: string, how: "up" | "down" | "drained" | "paused" | "outdated"): Promise<void> {
    if (how === "down") this.silent.add(id);
    else this.silent.delete(id);
    const availability =
      { drained: Availability.DRAIN, paused: Availability.PAUSE }[how as string] ?? Availability.ACTIVE;
    await this.changeNode(id, (node) => ({
      ...node,
      spec: { ...node.spec!, availability },
      status: {
        ...node.status!,
        state: how === "down" ? NodeState.DOWN : NodeState.READY,
        ...(how === "outdated" && { report: NodeStatusReport.fromPartial({ isOutdated: true }) }),
      },
    }));
  }

  async changeNode(id: string, change: (node: Node) => Node): Promise<void> {
    await this.store.update((tx) => tx.update("node", change(tx.get("node", id)!)));
    await this.settle();
  }

  /** Removes a node as the Control API does. */
  async removeNode(id: string): Promise<void> {
    await this.store.update((tx) => tx.remove("node", id));
    for (const task of this.#tasks())
      if (task.nodeId === id && !hasEnded(task)) await this.report(task, TaskState.ORPHANED);
    await this.settle();
  }

  async report({ id }: Task, state: TaskState, err = "", message = ""): Promise<void> {
    await this.store.update((tx) => {
      const task = tx.get("task", id)!;
      const next = statusAt(task.status, { state, message, err }, this.clock.now());
      tx.update("task", { ...task, status: { ...next, appliedAt: next.timestamp } });
    });
  }

  /** Runs the leader and the nodes until both are idle, without advancing the clock. */
  async settle(): Promise<void> {
    for (let seen = ""; seen !== `${this.store.version} ${this.#calls}`;) {
      seen = `${this.store.version} ${this.#calls}`;
      for (const loop of this.#loops) await loop.idle();
      for (let turn = 0; turn < 4; turn++) await this.store.turns.next();
      for (const task of this.#tasks()) await this.#act(task);
    }
  }

  /** Lets time pass: the first minute in small steps, the rest at once. */
  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms;) {
      const step = passed < 60_000 ? TICK_MS : ms - passed;
      passed += step;
      this.clock.advance(step);
      await this.settle();
    }
  }

  /** Lists the tasks of a service that run, oldest first, whether they are wanted or not. */
  running(name: string): readonly Task[] {
    return this.#tasks(name).filter((task) => stateOf(task) === TaskState.RUNNING);
  }

  /** Lists the nodes of those tasks, by slot. */
  nodesOf(name: string): readonly string[] {
    return [...this.running(name)].sort((a, b) => a.slot - b.slot).map(({ nodeId }) => nodeId);
  }

  /** Returns what the status of a service's waiting task says. */
  reason(name: string): string | undefined {
    const task = this.#tasks(name).findLast((one) => isWanted(one) && stateOf(one) < TaskState.RUNNING);
    return task && (task.status!.err || task.status!.message);
  }

  errors(name: string): readonly string[] {
    return this.#tasks(name).flatMap((task) => (hasEnded(task) && task.status!.err) || []);
  }

  pin(name = "data"): VolumePin | undefined {
    return this.store.view((read) => PINS.get(read, name));
  }

  /** Lists the nodes that have a volume. */
  copies(name = "data"): readonly string[] {
    return [...this.disks].filter(([, disk]) => disk.has(name)).map(([id]) => id);
  }

  put(node: string, name = "data", copy: Copy = { rows: ["old"] }): void {
    this.disks.get(node)!.set(name, copy);
  }

  #tasks(name?: string): readonly Task[] {
    const all = this.store.view((read) => read.all("task"));
    return name === undefined ? all : all.filter(({ serviceAnnotations }) => serviceAnnotations?.name === name);
  }

  async #act({ id }: Task): Promise<void> {
    const task = this.store.view((read) => read.get("task", id));
    if (!task || stateOf(task) < TaskState.ASSIGNED || hasEnded(task) || this.silent.has(task.nodeId)) return;
    if (this.stalls(task)) return;
    const disk = this.disks.get(task.nodeId)!;
    const owner = this.store.view((read) => read.get("task", ownerTaskId(task) ?? ""));
    if (!isWanted(task) || (owner && !isWanted(owner))) {
      if (!this.slow.has(id)) await this.report(task, TaskState.SHUTDOWN);
    } else if (stateOf(task) < TaskState.READY) {
      const missing = task.annotations?.labels[EXISTING_VOLUMES_LABEL]?.split(",").find((name) => !disk.has(name));
      await this.report(task, missing ? TaskState.REJECTED : TaskState.READY, missing && `${missing} is missing`);
    } else if (task.desiredState > TaskState.READY && stateOf(task) < TaskState.RUNNING) {
      if (owner && stateOf(owner) !== TaskState.RUNNING) return;
      for (const { name, driver, options, labels } of volumeUses(task)) {
        const copy = disk.get(name) ?? { driver, options, labels, rows: [] };
        disk.set(name, { ...copy, rows: [...copy.rows, id] });
      }
      await this.report(task, TaskState.RUNNING);
    }
  }

  async #answer(path: string, request: { readonly nodeId: string }): Promise<unknown> {
    this.#calls++;
    const { nodeId } = request;
    if (this.silent.has(nodeId)) throw new StatusError(status.UNAVAILABLE, `node ${nodeId} does not answer`);
    if (path === VolumeTransferService.step.path) return this.#step(request as TransferStepRequest);
    if (path === VolumeAccessService.findDirectories.path) return this.#files(request as FindDirectoriesRequest);
    const { name: wanted, withUsage, withFiles, directories } = request as VolumeListRequest;
    const disk = this.disks.get(nodeId)!;
    if (path === VolumeAccessService.remove.path) return disk.delete(wanted);
    const volumes = [...disk].flatMap(([name, { rows, ...copy }]) => {
      const usage = withUsage ? { sizeBytes: rows.length * 1024, changedAt: { seconds: rows.length } } : undefined;
      const hasFiles = withFiles && rows.length > 0;
      return wanted === "" || name === wanted ? [NodeVolume.fromPartial({ ...copy, name, usage, hasFiles })] : [];
    });
    return { volumes, problem: "", directories: directories && { vacant: [], refusals: {} } };
  }

  /** A directory is the copy with its volume's name. A row "written" stands for a file that is newer than the service. */
  #files({ nodeId, paths }: FindDirectoriesRequest): FindDirectoriesResponse {
    this.looks++;
    const rows = (path: string) => this.disks.get(nodeId)!.get(directoryVolumeName(path))?.rows ?? [];
    const files = {
      onDisk: paths,
      empty: paths.filter((path) => rows(path).length === 0),
      filled: paths.filter((path) => rows(path).length > 0),
      written: paths.filter((path) => rows(path).includes("written")),
      shared: paths.filter((path) => path.startsWith("/mnt/nas/")),
    };
    return { local: [], missing: [], files };
  }

  async #step(request: TransferStepRequest): Promise<TransferStepResponse> {
    if (this.onStep(request) === false) {
      throw new StatusError(status.UNAVAILABLE, "the step goes on");
    }
    const { nodeId, moveId, volume, step } = request;
    const disk = this.disks.get(nodeId)!;
    const staged = `${volume}.${moveId}`;
    const rename = (from: string, to: string) => disk.has(from) && disk.set(to, disk.get(from)!).delete(from);
    if (step?.$case === "copy") this.put(step.value.toNodeId, staged, { rows: [...disk.get(volume)!.rows] });
    else if (step?.$case === "commit") rename(staged, volume);
    else if (step?.$case === "retire") rename(volume, step.value.oldCopyName);
    else if (step?.$case === "discard" || step?.$case === "finish") disk.delete(staged);
    return TransferStepResponse.fromPartial({ isDone: true });
  }
}
