/** Hosts with data planes but without a cluster: the test provides the rows that each of them has. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { sandboxNamespace } from "../../../overlay/names.js";
import { type FabricHost, HostFabric, inNamespaceCommand } from "../../../scripts/fabric/host-fabric.js";
import type {
  CountedTraffic,
  DataPlaneChange,
  DataPlaneFacts,
  DataPlaneOptions,
  DataPlaneProblem,
  PacketFilterSetting,
  RecentRefusal,
} from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import type { ObserveResult } from "../../../src/api/generated/tswarm/v1/link.js";
import { probe } from "../../kernel/probes.js";

const CHILD = join(import.meta.dirname, "data-plane-host-child.js");

/** The interval of each host's drift check. In User-Mode Linux a check takes seconds, so a short interval would keep one running constantly. */
const LOOK_INTERVAL_MS = probe("native-speed") === undefined ? 3000 : 600_000;

/** A host's packet filter, or any options of its data plane. With a resolv.conf, the host also has a resolver. */
type HostSetting = PacketFilterSetting | (Partial<DataPlaneOptions> & { readonly resolvConfPath?: string });

export class MeshHost {
  readonly nodeId: string;
  readonly #arguments: readonly string[];
  #process!: ChildProcess;
  #answers!: AsyncIterator<string>;
  facts!: DataPlaneFacts;

  constructor(
    readonly host: FabricHost,
    nodeId: string,
    stateDir: string,
    setting: HostSetting,
  ) {
    const own = typeof setting === "string" ? { packetFilter: setting } : setting;
    this.nodeId = nodeId;
    this.#arguments = [
      nodeId,
      stateDir,
      JSON.stringify({ packetFilter: "auto", tunnelAddress: host.address, lookIntervalMs: LOOK_INTERVAL_MS, ...own }),
    ];
    this.#start(CHILD);
  }

  /** Replaces the data plane by one that knows nothing yet, and leaves the kernel as it is. @param build that of a release */
  async restart(build?: string): Promise<void> {
    await this.#stop();
    this.#start(build ? join(build, "test/agent/mesh/data-plane-host-child.js") : CHILD);
    await this.ready();
  }

  /** Does the same after a SIGKILL. */
  async crash(): Promise<void> {
    const ended = once(this.#process, "exit");
    this.#process.kill("SIGKILL");
    await ended;
    this.#start(CHILD);
    await this.ready();
  }

  /** Stops the data plane during the work, so that it does not repair what the work changes in its namespaces. */
  async whileStopped(work: () => Promise<void>): Promise<void> {
    this.#process.kill("SIGSTOP");
    try {
      await work();
    } finally {
      this.#process.kill("SIGCONT");
    }
  }

  get pid(): number {
    return this.#process.pid!;
  }

  async #stop(): Promise<void> {
    const ended = once(this.#process, "exit");
    this.#process.stdin!.end();
    await ended;
  }

  #start(child: string): void {
    const [program, ...args] = inNamespaceCommand(this.host.namespace, [process.execPath, child, ...this.#arguments]);
    this.#process = spawn(program!, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#answers = createInterface({ input: this.#process.stdout! })[Symbol.asyncIterator]();
  }

  async ready(): Promise<void> {
    this.facts = JSON.parse((await this.#next()) as string) as DataPlaneFacts;
  }

  /** Applies changes to the host's data plane. @throws Error with the operations that the kernel refused */
  async change(...changes: readonly DataPlaneChange[]): Promise<void> {
    for (const change of changes) {
      const problems = (await this.#ask(change)) as readonly DataPlaneProblem[];
      if (problems.length > 0)
        throw new Error(`${this.host.name}: ${problems.map((one) => `${one.place}: ${one.text}`).join("; ")}`);
    }
  }

  async observe(): Promise<ObserveResult> {
    return (await this.#ask({ kind: "observe" })) as ObserveResult;
  }

  /** Returns the traffic since the last call. */
  async count(): Promise<CountedTraffic> {
    return (await this.#ask({ kind: "count" })) as CountedTraffic;
  }

  async recentRefusals(serviceId: string): Promise<readonly RecentRefusal[]> {
    return (await this.#ask({ kind: "refusals", serviceId })) as readonly RecentRefusal[];
  }

  /** Relays the IPv6 clients of the ports that are published now. */
  async startRelay(): Promise<void> {
    await this.#ask({ kind: "relay" });
  }

  /** Keeps the data plane from reacting until `work` is done. */
  async whilePaused(work: () => Promise<unknown>): Promise<void> {
    this.#process.kill("SIGSTOP");
    await work().finally(() => this.#process.kill("SIGCONT"));
  }

  async teardown(): Promise<void> {
    await this.#ask({ kind: "teardown" });
  }

  async end(): Promise<void> {
    if (this.#process.exitCode !== null) return;
    await this.teardown();
    await this.#stop();
  }

  /** The name of a sandbox's namespace. */
  sandbox(sandboxId: string): string {
    return sandboxNamespace(this.nodeId, sandboxId);
  }

  /** The command line that runs inside one of the node's sandboxes. */
  inSandbox(sandboxId: string, command: readonly string[]): readonly string[] {
    return inNamespaceCommand(this.sandbox(sandboxId), command);
  }

  async #ask(question: object): Promise<unknown> {
    this.#process.stdin!.write(`${JSON.stringify(question)}\n`);
    return JSON.parse((await this.#next()) as string);
  }

  async #next(): Promise<unknown> {
    const { value, done } = await this.#answers.next();
    if (done) throw new Error(`the data plane of ${this.host.name} ended`);
    return value;
  }
}

export class MeshHosts {
  readonly hosts: readonly MeshHost[];
  readonly fabric: HostFabric;
  readonly #directory: string;
  readonly #children: ChildProcess[] = [];

  private constructor(tag: string, count: number, settings: readonly HostSetting[]) {
    const names = Array.from({ length: count }, (_, index) => `host${index + 1}`);
    this.fabric = HostFabric.create({ tag, hosts: [...names, "client"] });
    this.#directory = mkdtempSync(join(tmpdir(), `tswarm-${tag}-`));
    this.hosts = names.map((name, index) => {
      const nodeId = `${tag}${index}`.padEnd(8, "0").slice(-8).padEnd(25, "n");
      return new MeshHost(this.fabric.host(name), nodeId, join(this.#directory, name), settings[index] ?? "auto");
    });
  }

  static async start(tag: string, count: number, settings: readonly HostSetting[] = []): Promise<MeshHosts> {
    const hosts = new MeshHosts(tag, count, settings);
    await Promise.all(hosts.hosts.map((host) => host.ready()));
    return hosts;
  }

  get client(): FabricHost {
    return this.fabric.host("client");
  }

  /** Starts a program that runs until the test ends; resolves with its first line of output. */
  async serve(command: readonly string[]): Promise<string> {
    const [program, ...args] = command;
    const child = spawn(program!, args, { stdio: ["ignore", "pipe", "inherit"] });
    this.#children.push(child);
    const { value } = await createInterface({ input: child.stdout! })[Symbol.asyncIterator]().next();
    return String(value);
  }

  run(namespace: string, command: readonly string[]): string {
    return this.exec(inNamespaceCommand(namespace, command));
  }

  exec(command: readonly string[]): string {
    const [program, ...args] = command;
    return execFileSync(program!, args, {
      encoding: "utf8",
      timeout: 60_000,
      stdio: ["ignore", "pipe", "pipe"],
    }).trim();
  }

  async end(): Promise<void> {
    for (const child of this.#children) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const ended = once(child, "exit");
      child.kill("SIGKILL");
      await ended;
    }
    for (const host of this.hosts) await host.end();
    this.fabric.remove();
    rmSync(this.#directory, { recursive: true });
  }
}

/** Runs a test with mesh hosts and removes them afterwards. @param tag a letter unique to the test file @param settings one per host */
export async function withMeshHosts(
  t: { timeout(ms: number): void },
  tag: string,
  count: number,
  work: (hosts: MeshHosts) => Promise<void>,
  settings: readonly HostSetting[] = [],
): Promise<void> {
  // Each request has its own timeout.
  t.timeout(900_000);
  const hosts = await MeshHosts.start(`${tag}${process.pid % 10000}`, count, settings);
  try {
    await work(hosts);
  } finally {
    await hosts.end();
  }
}
