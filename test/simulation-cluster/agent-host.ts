/** A node of the simulated cluster: the real agent session and the real worker, with a fake executor. */

import type { LinkClient } from "../../src/agent/link/link-client.js";
import { RelayDirectory } from "../../src/agent/link/relay-directory.js";
import { DispatcherSession } from "../../src/agent/session/dispatcher-session.js";
import { type DispatcherTransport, grpcDispatcher } from "../../src/agent/session/dispatcher-transport.js";
import { ManagerList, ManagerPicker } from "../../src/agent/session/manager-picker.js";
import { streamTransport } from "../../src/agent/session/stream-transport.js";
import { Worker } from "../../src/agent/worker/worker.js";
import {
  type AssignmentsMessage,
  type DispatcherClient,
  DispatcherService,
} from "../../src/api/generated/docker/swarmkit/v1/dispatcher.js";
import { NodeDescription } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ObserveResult } from "../../src/api/generated/tswarm/v1/link.js";
import type { SimulatedProcess } from "../simulation/process-host.js";
import { SeededRandom } from "../simulation/random.js";
import type { NodeNetwork } from "./addresses/node-network.js";
import type { ClusterWorld } from "./cluster-world.js";
import { FakeHost } from "./fake-host.js";
import { SimulatedClient } from "./simulated-grpc.js";
import { TurnHost } from "./virtual-timers.js";
import type { SimulatedDisk } from "./volumes/disk.js";
import { nodeLink } from "./volumes/node-link.js";
import { SimulatedNodeVolumes } from "./volumes/node-volumes.js";
import { SimulatedProbes } from "./volumes/probes.js";

/** The protocol that an agent uses with managers. */
export type AgentKind =
  /** The session stream of tswarm. */
  | "tswarm"
  /** SwarmKit's dispatcher RPCs. */
  | "swarmkit";

export class AgentHost {
  readonly machine: TurnHost;
  readonly host: FakeHost;
  /** Whether the node is shut down permanently. */
  isGone = false;
  hasPower = false;
  worker: Worker | undefined;
  session: DispatcherSession | undefined;
  /** How many more assignment messages are dropped before the connection breaks. */
  losing = 0;
  readonly #world: ClusterWorld;
  readonly #random: SeededRandom;
  readonly #disk: SimulatedDisk | undefined;
  readonly #network: NodeNetwork | undefined;
  #managers: readonly string[];

  /**
   * @param name the host's address in the simulated network
   * @param managers the addresses of the managers that the agent knows at first
   */
  constructor(
    world: ClusterWorld,
    readonly name: string,
    readonly nodeId: string,
    readonly kind: AgentKind,
    readonly description: NodeDescription,
    managers: readonly string[],
  ) {
    this.#world = world;
    this.#managers = managers;
    world.kernels.set(nodeId, this);
    this.#random = new SeededRandom(world.seed, `agent ${name}`);
    this.machine = new TurnHost(name, world.turns, undefined, (process) => world.lines.died(process));
    this.#disk = world.volumes?.addDisk(nodeId);
    this.#network = world.addresses?.addNetwork(nodeId);
    this.host = new FakeHost(nodeId, world.time, this.#random, world.nodeRules, world.flaws, this.#disk);
  }

  get isUp(): boolean {
    return this.machine.process !== undefined;
  }

  get isRegistered(): boolean {
    return this.session?.registered ?? false;
  }

  start(): void {
    if (this.isUp || this.isGone) return;
    this.hasPower = true;
    const process = this.machine.start();
    this.machine.perform(() => this.#run(process));
  }

  startLater(afterMs: number): void {
    this.#world.time.after(afterMs, () => this.start());
  }

  /** Kills the agent. @param power whether the host loses power, which kills its tasks too */
  crash(power: boolean): void {
    if (!this.isUp) return;
    this.#world.trace.note(this.name, power ? "node: power fails" : "node: the agent is killed");
    this.machine.kill();
    this.worker = undefined;
    this.session = undefined;
    this.hasPower = !power;
    if (power) this.host.losePower();
  }

  /** Shuts the node down permanently. */
  end(): void {
    this.crash(true);
    this.isGone = true;
    this.hasPower = false;
    this.host.losePower();
  }

  #run(process: SimulatedProcess): void {
    const { trace } = this.#world;
    const random = this.#random.next;
    const clock = process;
    const log = (line: string) => {
      if (process.isAlive) trace.note(this.name, line);
    };
    const identity = { nodeId: this.nodeId, hostname: this.name, tunnelAddress: "192.0.2.1" };
    const directory = new RelayDirectory(identity, async () => ObserveResult.fromPartial({}));
    const steps = this.host.networkFor(process);
    const worker = new Worker({
      stateDir: "",
      records: this.host.recordsFor(process),
      executors: [this.host.executorFor(process)],
      network: this.#network?.adopt(process, directory, steps) ?? steps,
      report: (id, status) => session.report(id, status),
      clock,
      random,
      log: () => undefined,
    });
    const list = new ManagerList(this.#managers);
    const choice = new ManagerPicker(list, random);
    const link = (this.#disk ?? this.#network) && this.#link(directory, process, list, log);
    const session = new DispatcherSession({
      connect: () => this.#connect(process, choice),
      describe: () => this.description,
      assignments: {
        streamOpened: () => worker.streamOpened(),
        apply: (message) => this.#assigned(worker, message, process),
        statuses: () => worker.statuses(),
      },
      onNode: () => undefined,
      onRegistered: (isRegistered) => isRegistered && link?.start(),
      onManagers: (managers) => {
        this.#managers = managers.flatMap(({ peer }) => peer?.addr ?? []);
        list.setKnown(this.#managers);
      },
      log,
      random,
      clock,
    });
    this.worker = worker;
    this.session = session;
    void worker.start().then(() => {
      if (process.isAlive) session.start();
    });
  }

  #assigned(worker: Worker, message: AssignmentsMessage, process: SimulatedProcess): "applied" | "resync" {
    if (!process.isAlive) return "applied";
    if (this.losing > 0) {
      // The connection breaks after a delay, so later messages may still arrive after the gap.
      if (--this.losing === 0)
        this.#world.time.after(this.#random.between(1, 2000), () => this.#world.lines.sever(process));
      this.#world.trace.note(this.name, "node: assignments are lost");
      return "applied";
    }
    const { assignments = (sound) => sound } = this.#world.flaws;
    const result = worker.apply(assignments(message));
    if (result === "applied") this.#world.nodeRules.assigned(this.nodeId, worker.assignments);
    return result;
  }

  #link(
    directory: RelayDirectory,
    process: SimulatedProcess,
    list: ManagerList,
    log: (line: string) => void,
  ): LinkClient {
    const { time, network, exchange } = this.#world;
    return nodeLink({
      directory,
      handlers: this.#disk ? new SimulatedNodeVolumes(this.#world, this.#disk, process, this.#random).handlers : [],
      probes: new SimulatedProbes(this.#world, this.name, process),
      managers: new ManagerPicker(list, this.#random.next),
      clientOf: (address) => this.#client(process, address),
      reaches: (address) => exchange.at(address) !== undefined && network.passes(this.name, address),
      now: () => time.now,
      random: this.#random.next,
      log,
    });
  }

  #client(process: SimulatedProcess, address: string): SimulatedClient {
    const { exchange, clusterId } = this.#world;
    const place = { process, name: this.name };
    const subject = () => ({
      nodeId: this.nodeId,
      organizationalUnit: "swarm-worker",
      organization: clusterId,
    });
    return new SimulatedClient(exchange, place, address, subject);
  }

  #connect(process: SimulatedProcess, choice: ManagerPicker): DispatcherTransport {
    const address = choice.pick(this.#world.time.now);
    const client = this.#client(process, address);
    const calls = grpcDispatcher(dispatcherCalls(client), (failure) => {
      if (failure) choice.failed(address, failure.silent ? "silent" : "refused", this.#world.time.now);
    });
    if (this.kind === "swarmkit") return calls;
    return streamTransport(client.client, calls, () => undefined);
  }
}

function dispatcherCalls(client: SimulatedClient): DispatcherClient {
  const { session, assignments, heartbeat, updateTaskStatus } = DispatcherService;
  type Any = Parameters<SimulatedClient["makeServerStreamRequest"]>;
  const stream = (method: object) => (request: unknown, metadata: unknown) => {
    const { path, requestSerialize, responseDeserialize } = method as { path: Any[0] } & Record<string, never>;
    return client.makeServerStreamRequest(
      path,
      requestSerialize as never,
      responseDeserialize as never,
      request,
      metadata,
    );
  };
  const unary = (method: object) => (request: unknown, metadata: unknown, options: never, answer: never) => {
    const { path, requestSerialize, responseDeserialize } = method as { path: Any[0] } & Record<string, never>;
    return client.makeUnaryRequest(
      path,
      requestSerialize as never,
      responseDeserialize as never,
      request,
      metadata,
      options,
      answer,
    );
  };
  const calls = {
    session: stream(session),
    assignments: stream(assignments),
    heartbeat: unary(heartbeat),
    updateTaskStatus: unary(updateTaskStatus),
  };
  return calls as unknown as DispatcherClient;
}

/** Builds a node description. @param random chooses the node's resources */
export function describeNode(
  name: string,
  random: SeededRandom,
  labels: Readonly<Record<string, string>> = {},
): NodeDescription {
  const gpus = random.chance(0.5) ? ["GPU-1", "GPU-2"] : [];
  const named = gpus.map((value) => ({
    resource: { $case: "namedResourceSpec" as const, value: { kind: "gpu", value } },
  }));
  const discrete = { resource: { $case: "discreteResourceSpec" as const, value: { kind: "slot", value: 3 } } };
  return NodeDescription.fromPartial({
    hostname: name,
    platform: { architecture: "x86_64", os: "linux" },
    resources: { nanoCpus: 4e9, memoryBytes: 8 * 2 ** 30, generic: [...named, discrete] },
    engine: {
      labels: { rack: `r${random.int(3)}`, ...labels },
      plugins: [
        { type: "Network", name: "overlay" },
        { type: "Volume", name: "local" },
      ],
    },
  });
}
