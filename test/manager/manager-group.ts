/** Several managers in this process, over loopback, each with a disk in memory that outlives it. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, type Metadata, status } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { Semaphore } from "../../src/agent/concurrency.js";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import type { Cluster, Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { NodeSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { LocalManagerService } from "../../src/api/generated/tswarm/v1/manager.js";
import { getOrAdd } from "../../src/async/get-or-add.js";
import { Manager } from "../../src/manager/manager.js";
import type { ManagerOptions } from "../../src/manager/manager-options.js";
import { callUnary, openChannel, type UnaryMethod } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { ownLoopbackAddress } from "../loopback-address.js";
import { MemoryDisk } from "../raft/disk/memory-disk.js";
import { unstalledClock } from "../unstalled-clock.js";
import { admit, agentIdentity, LONG_LIVED, sign } from "./admitted-nodes.js";
import { FakeAgent } from "./fake-agent.js";
import { nodeId } from "./test-cluster.js";

/** This limit only catches calls that hang: several groups may share one thread on a busy machine. */
const CALL_TIMEOUT_MS = 240_000;
const RAFT = { tickMs: 100, electionTicks: 10, heartbeatTicks: 1 };

/** The settings for a test whose agents send no heartbeats, so that they are not declared down however long it takes. */
export const WITHOUT_HEARTBEATS = { heartbeatPeriodMs: 3_600_000 };

/** The tests of a file share one thread. With a dozen groups in it, calls between managers would run out of time, so only a few tests run at once. */
const turns = new Semaphore(3);
const testsInTurn = new WeakMap<ExecutionContext, Promise<void>>();

/** Waits for the test's turn, which lasts until its teardown. */
function takeTurn(t: ExecutionContext): Promise<void> {
  const begin = (begun: () => void) =>
    void turns.run(
      () =>
        new Promise<void>((over) => {
          t.teardown(over);
          begun();
        }),
    );
  return getOrAdd(testsInTurn, t, () => new Promise<void>(begin));
}

/** The host of one manager. It holds the state that survives the manager's restarts. */
export class ManagerHost {
  readonly number: number;
  readonly disk = new MemoryDisk();
  readonly dir: string;
  readonly logged: string[] = [];
  readonly #clients: Client[] = [];
  #manager: Manager | undefined;
  readonly #ip = ownLoopbackAddress();
  #port = 0;
  #isBegun = false;
  removed = false;
  failed: Error | undefined;

  readonly #settings: Partial<ManagerOptions>;

  constructor(number: number, dir: string, settings: Partial<ManagerOptions>) {
    this.#settings = settings;
    this.number = number;
    this.dir = join(dir, `host${number}`);
  }

  get nodeId(): string {
    return nodeId(this.number);
  }

  get socket(): string {
    return join(this.dir, "control.sock");
  }

  get manager(): Manager {
    if (!this.#manager) throw new Error(`manager ${this.number} does not run`);
    return this.#manager;
  }

  get isRunning(): boolean {
    return this.#manager !== undefined;
  }

  get address(): string {
    return `${this.#ip}:${this.#port}`;
  }

  async start(options: Partial<ManagerOptions> = {}): Promise<void> {
    this.removed = false;
    const manager = new Manager({
      stateDir: join(this.dir, "state"),
      controlSocket: this.socket,
      remoteAddress: this.address,
      nodeId: this.nodeId,
      ...(options.issue || this.#isBegun ? {} : { bootstrap: LONG_LIVED }),
      disk: this.disk,
      raft: RAFT,
      ...this.#settings,
      onRemoved: () => {
        this.removed = true;
      },
      onFailure: (error) => {
        this.failed = error;
      },
      log: (line) => this.logged.push(line),
      ...options,
    });
    this.#manager = manager;
    try {
      await manager.start();
    } catch (error) {
      this.#manager = undefined;
      throw error;
    }
    this.#port = manager.remotePort ?? this.#port;
    this.#isBegun = true;
  }

  async stop(): Promise<void> {
    for (const client of this.#clients.splice(0)) client.close();
    const manager = this.#manager;
    this.#manager = undefined;
    await manager?.stop();
  }

  /** Makes a unary call over the control socket. */
  call<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: Request,
    metadata?: Metadata,
  ): Promise<Response> {
    const settings = { timeoutMs: CALL_TIMEOUT_MS, ...(metadata ? { metadata } : {}) };
    return callUnary(this.#client(), method, request, settings);
  }

  #client(): Client {
    this.#clients[0] ??= openChannel(grpcTarget(this.socket), skipVerifyCredentials(), true);
    return this.#clients[0];
  }

  node(id: string): Node | undefined {
    return this.manager.store.view((read) => read.get("node", id));
  }

  get cluster(): Cluster | undefined {
    return this.manager.store.view((read) => read.all("cluster"))[0];
  }
}

export class ManagerGroup {
  readonly hosts: ManagerHost[] = [];
  readonly agents: FakeAgent[] = [];
  readonly #dir = mkdtempSync(join(tmpdir(), "tsw-managers-"));

  readonly #settings: Partial<ManagerOptions>;

  private constructor(settings: Partial<ManagerOptions>) {
    this.#settings = settings;
  }

  /**
   * @param count the number of managers; the first bootstraps the cluster and the others join it
   * @param settings options for every manager
   */
  static async start(
    t: ExecutionContext,
    count: number,
    settings: Partial<ManagerOptions> = {},
  ): Promise<ManagerGroup> {
    await takeTurn(t);
    // By this clock, a busy machine causes no election and breaks no connection between managers.
    const group = new ManagerGroup({ raftClock: unstalledClock(t), ...settings });
    t.teardown(() => group.#end());
    await group.add().start();
    for (let i = 1; i < count; i++) await group.join();
    await group.leader();
    return group;
  }

  add(): ManagerHost {
    const host = new ManagerHost(this.hosts.length + 1, this.#dir, this.#settings);
    this.hosts.push(host);
    return host;
  }

  /** Adds a manager and waits until it is a voter. */
  async join(): Promise<ManagerHost> {
    const host = this.add();
    await host.start(await this.joining(host));
    await this.until(`manager ${host.number} votes`, () =>
      this.running.every(({ manager }) =>
        manager.raft!.members().some((member) => member.nodeId === host.nodeId && member.isVoter),
      ),
    );
    return host;
  }

  /** Admits the host's node and returns the options with which it joins. The leader signs its certificate. */
  async joining(host: ManagerHost): Promise<Partial<ManagerOptions>> {
    const { manager, address } = await this.leader();
    await admit(manager.store, host.nodeId, NodeRole.MANAGER);
    return {
      join: [address],
      issue: async (csrPem) => sign(manager.store, host.nodeId, NodeRole.MANAGER, csrPem),
    };
  }

  get running(): readonly ManagerHost[] {
    return this.hosts.filter(({ isRunning }) => isRunning);
  }

  /** Waits for a leader that has started its loops, and until every member that runs knows it and serves agents. */
  async leader(): Promise<ManagerHost> {
    const find = () => this.running.find(({ manager }) => manager.isLeading);
    await this.until("all know who leads", () => {
      const id = find()?.manager.raft?.id;
      const follows = ({ phase, raft, member }: Manager) =>
        phase !== "running" || (raft?.leadership.leader === id && member?.dispatcher.isServing);
      return id !== undefined && this.running.every(({ manager }) => follows(manager));
    });
    return find()!;
  }

  async followers(): Promise<readonly ManagerHost[]> {
    const leader = await this.leader();
    return this.running.filter((host) => host !== leader);
  }

  /** Makes a manager the leader. A transfer has one election timeout, which a busy machine can miss; there may then be another leader, or none. */
  async transferLeadership(to: ManagerHost): Promise<void> {
    const passing = [status.DEADLINE_EXCEEDED, status.UNAVAILABLE, status.FAILED_PRECONDITION];
    await until(`manager ${to.number} leads`, async () => {
      const from = await this.leader();
      if (from === to) return true;
      await from
        .call(LocalManagerService.transferLeadership, { nodeId: to.nodeId })
        .catch((error: { code: status }) => {
          if (!passing.includes(error.code)) throw error;
        });
      return false;
    });
  }

  async agent(number: number, host: ManagerHost): Promise<FakeAgent> {
    const id = nodeId(number);
    const { store } = (await this.leader()).manager;
    await admit(store, id, NodeRole.WORKER);
    const agent = new FakeAgent(host.address, id, `host${number}`, agentIdentity(store, id).channelCredentials());
    this.agents.push(agent);
    await agent.start();
    return agent;
  }

  /** Updates a node through the given manager, retrying on version conflicts. */
  async updateNode(by: ManagerHost, id: string, change: (spec: NodeSpec) => NodeSpec): Promise<void> {
    for (;;) {
      const { node } = await by.call(ControlService.getNode, { nodeId: id });
      const request = { nodeId: id, nodeVersion: node?.meta?.version, spec: change(node!.spec!) };
      try {
        await by.call(ControlService.updateNode, request);
        return;
      } catch (error) {
        if ((error as { code: status }).code !== status.UNKNOWN) throw error;
      }
    }
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    const logs = () => this.hosts.flatMap(({ number, logged }) => logged.map((line) => `${number}: ${line}`));
    await until(what, holds, { explain: () => logs().join("\n") });
  }

  async #end(): Promise<void> {
    for (const agent of this.agents) agent.stop();
    await Promise.all(this.hosts.map((host) => host.stop()));
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
