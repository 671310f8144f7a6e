/** Runs real managers, one process each, and light agents in one more process. */
import { type ChildProcess, execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, setPriority } from "node:os";
import { join, resolve } from "node:path";
import { joinTokens } from "../../scripts/fabric/control-client.js";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Any } from "../../src/api/generated/google/protobuf/any.js";
import { ProcessSpec } from "../../src/api/generated/tswarm/v1/process.js";
import { MANAGER_PRIORITY } from "../../src/daemon/manager/manager-process.js";
import { callUnary, openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { Managers } from "../raft/managers.js";
import type { AgentsOrder, AgentsReply } from "./agents.js";
import type { LoopDelays } from "./loop-probe.js";
import { loopDelays, withProbes } from "./probes.js";

const AGENTS = resolve(import.meta.dirname, "agents.js");
const CALL_TIMEOUT_MS = 120_000;
/** The unit of CPU times in /proc (USER_HZ). */
const TICK_MS = 10;

type Member = Managers["all"][number];

export class EndToEnd {
  readonly #managers: Managers;
  readonly #agents: ChildProcess;
  readonly #probes: string;

  private constructor(managers: Managers, probes: string) {
    this.#managers = managers;
    this.#probes = probes;
    this.#agents = fork(AGENTS, [], { stdio: ["ignore", "inherit", "inherit", "ipc"] });
  }

  /** @param folder a folder on the disk to measure */
  static async start(folder: string, managers: number): Promise<EndToEnd> {
    const probes = join(folder, `probes-${process.hrtime.bigint()}`);
    mkdirSync(probes, { recursive: true });
    return new EndToEnd(await withProbes(probes, () => Managers.start(folder, managers)), probes);
  }

  async stop(): Promise<void> {
    const ended = once(this.#agents, "exit");
    this.#agents.disconnect();
    await ended;
    await this.#managers.stop();
    rmSync(this.#probes, { recursive: true, force: true });
  }

  leader(): Promise<Member> {
    return this.#managers.leader();
  }

  /** Joins `count` nodes and opens their sessions, spread over all managers. @returns the seconds that opening the sessions took */
  async addAgents(count: number): Promise<number> {
    const leader = await this.leader();
    const tokens = await joinTokens(leader.socket);
    if (!tokens) throw new Error("the cluster has no join tokens");
    await this.ask({ kind: "join", address: leader.address, token: tokens.worker, count });
    const begunMs = Date.now();
    const { atMs } = await this.ask({ kind: "connect", addresses: this.#managers.all.map(({ address }) => address) });
    return (atMs - begunMs) / 1000;
  }

  /** Creates a service. @returns the seconds until the managers have stored all its tasks as running */
  async create(name: string, tasks: number): Promise<number> {
    const begunMs = Date.now();
    await this.#call(ControlService.createService, { spec: specOf(name, tasks) });
    return ((await this.ask({ kind: "running", count: tasks })).atMs - begunMs) / 1000;
  }

  /** @returns seconds until no task is left anywhere */
  async remove(name: string): Promise<number> {
    const { services } = await this.#call(ControlService.listServices, {
      filters: { names: [name], idPrefixes: [], labels: {}, namePrefixes: [], runtimes: [] },
      statusOptions: undefined,
    } as never);
    const begunMs = Date.now();
    await this.#call(ControlService.removeService, { serviceId: services[0]!.id });
    await this.ask({ kind: "running", count: 0 });
    while ((await this.#call(ControlService.listTasks, { filters: undefined })).tasks.length > 0) {
      await new Promise((wake) => setTimeout(wake, 20));
    }
    return (Date.now() - begunMs) / 1000;
  }

  async ask(order: AgentsOrder): Promise<AgentsReply> {
    this.#agents.send(order);
    const [reply] = (await once(this.#agents, "message")) as [AgentsReply];
    if (reply.error) throw new Error(`${order.kind}: ${reply.error}`);
    return reply;
  }

  /** CPU time of each manager so far, ms. The leader comes first. */
  async cpuMs(): Promise<readonly number[]> {
    return (await this.#leaderFirst()).map(({ process: { pid } }) => {
      const [, , ...fields] = readFileSync(`/proc/${pid}/stat`, "utf8").split(/\) |\s/);
      // utime and stime are fields 14 and 15; `fields` starts after the command name, at field 3.
      return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
    });
  }

  /** Returns the resident memory of each manager, the leader first. */
  async rssMb(): Promise<readonly number[]> {
    return (await this.#leaderFirst()).map((member) => this.#managers.rssMb(member));
  }

  /**
   * Gives the leader the priority that its unit gives it on a host of its own, where no other manager competes for the cores.
   * The kernel keeps a priority for each thread.
   */
  async favorLeader(): Promise<void> {
    const { pid } = (await this.leader()).process;
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), MANAGER_PRIORITY);
  }

  /** Keeps one core free of all others, so that the leader always has one, as on a host of its own. */
  async isolateLeader(): Promise<void> {
    const [, ...others] = (await this.#leaderFirst()).map((member) => member.process.pid!);
    for (const pid of [...others, this.#agents.pid!]) pin(pid, `1-${availableParallelism() - 1}`);
  }

  /** Returns the leader's event loop delays since the previous call. */
  async leaderDelays(): Promise<LoopDelays> {
    return loopDelays((await this.leader()).process.pid!, this.#probes);
  }

  async #leaderFirst(): Promise<readonly Member[]> {
    const leader = await this.leader();
    return [leader, ...this.#managers.all.filter((member) => member !== leader)];
  }

  async #call<Request, Response>(
    method: Parameters<typeof callUnary<Request, Response>>[1],
    request: Request,
  ): Promise<Response> {
    const client = openChannel(grpcTarget((await this.leader()).socket), skipVerifyCredentials(), true);
    try {
      return await callUnary(client, method, request, { timeoutMs: CALL_TIMEOUT_MS });
    } finally {
      client.close();
    }
  }
}

function pin(pid: number, cores: string): void {
  execFileSync("taskset", ["--all-tasks", "--cpu-list", "--pid", cores, String(pid)], { stdio: "ignore" });
}

function specOf(name: string, replicas: number): ServiceSpec {
  const value = Buffer.from(ProcessSpec.encode(ProcessSpec.fromPartial({ command: ["/bin/true"] })).finish());
  const payload = Any.fromPartial({ typeUrl: "type.googleapis.com/tswarm.v1.ProcessSpec", value });
  return ServiceSpec.fromPartial({
    annotations: { name },
    task: { runtime: { $case: "generic", value: { kind: "process", payload } } },
    mode: { $case: "replicated", value: { replicas } },
  });
}
