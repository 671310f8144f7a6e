/**
 * A tswarm cluster on a {@link HostFabric}: one tswarmd per host, each with its own state and run folder. The first begins it, the others
 * join by token; managers run as a user without rights.
 */

import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  createWriteStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { within } from "../../src/async/timeout.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import type { ClusterOptions } from "./cluster-options.js";
import {
  createService,
  joinTokens,
  leaderSeenBy,
  managerAnswers,
  nodeStates,
  type ProcessService,
  type Tokens,
} from "./control-client.js";
import { HostEngines } from "./host-engines.js";
import { type Block, type FabricHost, HostFabric, type Undo } from "./host-fabric.js";
import { childRunning, killIfThere, killTaskCgroups, taskProcesses } from "./host-processes.js";
import { NodeClient } from "./node-client.js";
import { type PollOptions, until } from "./poll.js";
import { BUILD, DAEMON, programsOf } from "./programs.js";
import { type Outcome, type Request, tsctlMeanwhile, tsctlNow, withBriefWatch } from "./tsctl.js";

interface Daemon {
  readonly host: FabricHost;
  readonly stateDir: string;
  readonly logFile: string;
  process: ChildProcess;
}

export const CONTROL = resolve(import.meta.dirname, "../../src/cli/main.js");
const REMOTE_PORT = 2377;
/** Debian's `nobody`, which exists on every host and owns no files. */
const MANAGER_USER = "nobody";
const KILL_INTERVAL_MS = 1500;
const DEFAULT_TIMEOUT_MS = 60_000;

/** Matches tsctl's errors while the managers elect a leader, and until the agents have found it. */
const LEADERLESS = /have had no leader|does not have a leader|no node has answered/;

export class Cluster {
  readonly directory: string;
  /** The Docker Engines of the hosts. */
  readonly engines: HostEngines;
  readonly #options: ClusterOptions;
  readonly #fabric: HostFabric;
  readonly #daemons = new Map<string, Daemon>();
  readonly #builds = new Map<string, string>();
  readonly #children = new Set<ChildProcess>();
  #removing = false;

  private constructor(options: ClusterOptions) {
    this.#options = options;
    this.directory = options.directory ?? mkdtempSync(join(tmpdir(), `tswarm-${options.tag}-`));
    // Other users may pass through this folder, since managers have folders of their own below it.
    chmodSync(this.directory, 0o711);
    this.engines = new HostEngines(this.directory, options.engines);
    this.#fabric = HostFabric.create({
      tag: options.tag,
      hosts: [...options.hosts, ...(options.clients ?? [])],
      routed: options.isClientInLan ? [] : options.clients?.filter((name) => /^client\d*$/.test(name)),
      ...(options.subnet ? { subnet: options.subnet } : {}),
    });
  }

  /** Creates the hosts. From now on {@link remove} removes everything, even while {@link begin} is in progress. */
  static prepare(options: ClusterOptions): Cluster {
    return new Cluster(options);
  }

  /** Creates the hosts and starts all daemons. Resolves when all nodes are ready; on failure everything is removed. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const cluster = Cluster.prepare(options);
    try {
      await cluster.begin();
      return cluster;
    } catch (error) {
      const logs = cluster.logs();
      await cluster.remove();
      throw new Error(`${(error as Error).message}\n${logs}`);
    }
  }

  /** Starts the engines, if any, and all daemons. Resolves when all nodes are ready and all managers are members. */
  async begin(): Promise<void> {
    const { hosts } = this.#options;
    await this.engines.start(this.hosts);
    if (this.#options.ownMounts) await this.engines.separate(this.#fabric.hosts);
    if (this.#options.isFresh) {
      await Promise.all(hosts.map((name) => this.startWaiting(name)));
      return;
    }
    const [first, ...others] = new Set([...this.managers, ...hosts]);
    await this.startDaemon(first!);
    await Promise.all(others.map((name) => this.startDaemon(name)));
    await this.untilReady();
  }

  /** Waits until all nodes are ready and all managers are members. @throws Error at once when a daemon has failed */
  async untilReady(): Promise<void> {
    const { managers } = this;
    await this.until("all nodes are ready", async () => {
      for (const [name, { process: daemon }] of this.#daemons) {
        if (daemon.exitCode) throw new Error(`the daemon on ${name} has ended with status ${daemon.exitCode}`);
      }
      const nodes = await nodeStates(this.socket);
      const managing = nodes.filter((node) => node.isManager && node.isReachable);
      const ready = nodes.filter((node) => node.isReady).length;
      return ready === this.#options.hosts.length && managing.length === managers.length;
    });
  }

  get managers(): readonly string[] {
    return this.#options.managers ?? this.#options.hosts.slice(0, 1);
  }

  /** The control socket of the cluster's first manager. */
  get socket(): string {
    return this.socketOf(this.managers[0]!);
  }

  /** Returns the control socket of a host, which answers while the host is a manager. */
  socketOf(name: string): string {
    return join(this.directory, "run", name, "manager", "swarmd.sock");
  }

  /** Returns the socket of a host's daemon. */
  nodeSocketOf(name: string): string {
    return localSockets(this.socketOf(name)).node;
  }

  /** Returns the address at which a host's manager listens for nodes. */
  remoteAddress(name: string): string {
    return `${this.#fabric.host(name).address}:${REMOTE_PORT}`;
  }

  /** Returns the flags with which a new node joins the cluster of a manager. */
  async joinFlags(by: string, role: "manager" | "worker"): Promise<readonly string[]> {
    let tokens: Tokens | undefined;
    await this.until(`${by} has join tokens`, async () => {
      tokens = await joinTokens(this.socketOf(by));
      return tokens !== undefined;
    });
    const file = join(this.directory, `${role}.token`);
    writeFileSync(file, `${tokens![role]}\n`, { mode: 0o600 });
    return ["--join-addr", this.remoteAddress(by), "--join-token-file", file];
  }

  get hosts(): readonly FabricHost[] {
    return this.#options.hosts.map((name) => this.#fabric.host(name));
  }

  host(name: string): FabricHost {
    return this.#fabric.host(name);
  }

  /**
   * Starts a host's daemon. The first time, the host initializes or joins the cluster; later it continues from its state folder.
   * @param more additional flags for this start
   */
  async startDaemon(name: string, ...more: readonly string[]): Promise<void> {
    const isNew = !existsSync(join(this.directory, name));
    this.#launch(name, [...(isNew ? await this.#firstFlags(name) : []), ...more]);
    if (this.managers.includes(name)) await this.until(`the manager on ${name} answers`, () => this.#answers(name));
  }

  /** Restarts a host's daemon and manager with the programs of a build folder, as an upgrade of the package does. */
  async install(name: string, build: string = BUILD): Promise<void> {
    await this.stopDaemon(name);
    this.#builds.set(name, build);
    await this.startDaemon(name);
  }

  #programs(name: string): ReturnType<typeof programsOf> {
    return programsOf(this.#builds.get(name) ?? this.#options.build ?? BUILD);
  }

  /** Starts a daemon that is in no cluster yet. */
  async startWaiting(name: string): Promise<void> {
    this.#launch(name, []);
    const node = new NodeClient(this.nodeSocketOf(name));
    await this.until(`the daemon on ${name} answers`, () =>
      node.info().then(
        () => true,
        () => false,
      ),
    );
  }

  #launch(name: string, flags: readonly string[]): void {
    if (this.#removing) throw new Error("the cluster is being removed");
    const host = this.#fabric.host(name);
    const stateDir = join(this.directory, name);
    mkdirSync(stateDir, { recursive: true });
    const logFile = join(this.directory, `${name}.log`);
    this.engines.setUp(host, this.#programs(name).daemon, stateDir);
    const command = [
      ...[this.#programs(name).daemon, "-d", stateDir, "--hostname", name, "--listen-control-api", this.socketOf(name)],
      ...["--manager-user", this.#options.managerUser ?? MANAGER_USER],
      ...this.engines.flags(name),
      ...(this.#options.daemonArguments ?? []),
      ...flags,
    ];
    const [program, ...args] = this.engines.command(host, command);
    const child = spawn(program!, args, { stdio: ["ignore", "pipe", "pipe"], detached: this.#options.ownSessions });
    const log = createWriteStream(logFile, { flags: "a" });
    for (const output of [child.stdout, child.stderr]) output.pipe(log, { end: false });
    child.once("exit", (status, signal) => log.write(`the daemon has ended with ${signal ?? `status ${status}`}\n`));
    this.#daemons.set(name, { host, stateDir, logFile, process: child });
  }

  async #firstFlags(name: string): Promise<readonly string[]> {
    const [first] = this.managers;
    if (name === first) return ["--init"];
    return this.joinFlags(first!, this.managers.includes(name) ? "manager" : "worker");
  }

  /** Returns the process id of a host's daemon. */
  pid(name: string): number {
    return this.#daemon(name).process.pid!;
  }

  async stopDaemon(name: string, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const daemon = this.#daemon(name);
    if (daemon.process.exitCode !== null || daemon.process.signalCode !== null) return;
    const ended = once(daemon.process, "exit");
    daemon.process.kill(signal);
    await ended;
  }

  /** Simulates a power failure: the host is disconnected, and all its processes are killed. {@link heal} and {@link startDaemon} bring it back. */
  async powerOff(name: string): Promise<void> {
    this.cut(name);
    this.killManager(name);
    await this.stopDaemon(name, "SIGKILL");
    await this.engines.powerOff(name);
    await this.until(`nothing runs on ${name}`, () => {
      const left = this.taskProcesses(name);
      for (const pid of left) killIfThere(pid);
      return left.length === 0;
    });
  }

  /** Kills the manager's process on a host; the daemon keeps running and restarts it. @returns false when none ran */
  killManager(name: string): boolean {
    return this.#signalManager(name, "SIGKILL");
  }

  /** Stops the manager's process on a host with SIGSTOP, so that its connections stay open. */
  pauseManager(name: string): boolean {
    return this.#signalManager(name, "SIGSTOP");
  }

  continueManager(name: string): boolean {
    return this.#signalManager(name, "SIGCONT");
  }

  /** Returns the process id of a host's manager; undefined when none runs. */
  managerPid(name: string): number | undefined {
    const daemon = this.#daemons.get(name)?.process.pid;
    return daemon === undefined ? undefined : childRunning(daemon, this.#programs(name).manager);
  }

  /** @returns the name of the host whose manager leads, as any manager that answers sees it; undefined while none does */
  async leaderName(): Promise<string | undefined> {
    const views = await Promise.all(this.#options.hosts.map((name) => leaderSeenBy(this.socketOf(name))));
    const [newest] = views.filter((view) => view !== undefined).sort((a, b) => b.term - a.term);
    return newest && [...this.#daemons.keys()].find((name) => this.nodeId(name) === newest.nodeId);
  }

  /** Waits for a leader and returns its name, as {@link leaderName}. */
  async untilLeader(): Promise<string> {
    let leader: string | undefined;
    await this.until("a manager leads", async () => {
      leader = await this.leaderName();
      return leader !== undefined;
    });
    return leader!;
  }

  /** Disconnects a host from all others; {@link heal} connects it again. */
  cut(name: string): void {
    this.#fabric.cut(name);
  }

  heal(name: string): void {
    this.#fabric.heal(name);
  }

  /** Drops all packets from one host to another, but not those in the other direction. */
  drop(from: string, to: string): Undo {
    return this.#fabric.drop(from, to);
  }

  /** Loses a share of all packets between hosts at random. @param share above 0, and at most 1 */
  lose(share: number): Undo {
    return this.#fabric.lose(share);
  }

  /** Closes a port in a host's firewall. */
  block(name: string, block: Block): Undo {
    return this.#fabric.block(name, block);
  }

  dropNothing(): void {
    this.#fabric.dropNothing();
  }

  /** Returns the node id of a host; "" before the host is in a cluster. */
  nodeId(name: string): string {
    try {
      const text = readFileSync(join(this.directory, name, "membership.json"), "utf8");
      return (JSON.parse(text) as { nodeId: string }).nodeId;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
      throw error;
    }
  }

  /**
   * Runs a command line of tsctl and returns what it prints.
   * @param host the host whose manager is called; by default the first
   * @throws Error with tsctl's error text
   */
  control(args: readonly string[], host: string = this.managers[0]!): string {
    const { status, stdout, stderr } = this.outcome(args, host);
    if (status === 0) return stdout;
    throw Object.assign(new Error(`tsctl ${args.join(" ")} ended with status ${status}: ${stderr}`), { stderr });
  }

  /** As {@link control}, but returns the result also when the command fails. */
  outcome(args: readonly string[], host: string = this.managers[0]!): Outcome {
    return tsctlNow(this.#request(args, host));
  }

  /** As {@link outcome}, without blocking this thread. */
  outcomeMeanwhile(args: readonly string[], host: string = this.managers[0]!): Promise<Outcome> {
    return tsctlMeanwhile(this.#request(args, host));
  }

  /** As {@link outcomeMeanwhile}, with the output that a screen of 80 columns gets. */
  onScreen(args: readonly string[], host: string = this.managers[0]!): Promise<Outcome> {
    return tsctlMeanwhile({ ...this.#request(args, host), columns: 80, isOutputScreen: true });
  }

  /** As {@link control}, without blocking this thread. @param signal ends the command */
  async controlMeanwhile(args: readonly string[], host = this.managers[0]!, signal?: AbortSignal): Promise<string> {
    const command = [CONTROL, "-s", this.socketOf(host), ...withBriefWatch(args)];
    return (await promisify(execFile)(process.execPath, command, { signal })).stdout;
  }

  /** Creates a service through the API, which is faster than a command. @returns when the request was sent, in ms since 1970 */
  createService(service: ProcessService): Promise<number> {
    return createService(this.socket, service);
  }

  runningTasks(service: string): number {
    const tasks = JSON.parse(this.control(["service", "ps", service, "--format", "json"])) as TaskRow[];
    return tasks.filter((task) => task.currentState === "running").length;
  }

  /** Returns all processes of a node's tasks, including their supervisors, which keep running without the daemon. */
  taskProcesses(name: string): readonly number[] {
    return taskProcesses(this.nodeId(name), this.stateDir(name));
  }

  /** Runs a command on a host and returns its output. */
  run(host: string, command: readonly string[]): string {
    const [program, ...args] = this.engines.command(this.#fabric.host(host), command);
    return execFileSync(program!, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
  }

  spawn(host: string, command: readonly string[]): ChildProcess {
    const [program, ...args] = this.engines.command(this.#fabric.host(host), command);
    const child = spawn(program!, args, { stdio: ["ignore", "pipe", "inherit"] });
    this.#children.add(child);
    child.once("exit", () => this.#children.delete(child));
    return child;
  }

  stateDir(name: string): string {
    return this.#daemon(name).stateDir;
  }

  /** Polls until the condition holds, also while the cluster has no leader. @throws Error after the time limit, which names what was waited for */
  async until(what: string, condition: () => boolean | Promise<boolean>, timeoutMs?: number): Promise<void> {
    await until(what, condition, { ...this.polling, ...(timeoutMs === undefined ? {} : { limitMs: timeoutMs }) });
  }

  /** The options for a wait on this cluster. */
  get polling(): PollOptions {
    return {
      limitMs: this.#options.timeoutMs ?? DEFAULT_TIMEOUT_MS,
      intervalMs: 50,
      tolerates: (error) => LEADERLESS.test(String((error as { stderr?: unknown }).stderr)),
    };
  }

  /** Returns the last lines of all daemons' logs. */
  logs(): string {
    return [...this.#daemons.values()]
      .map(({ host, logFile }) => {
        const lines = readFileSync(logFile, "utf8").trimEnd().split("\n").slice(-30);
        return lines.map((line) => `${host.name}: ${line}`).join("\n");
      })
      .join("\n");
  }

  /** Stops all daemons, and removes their kernel state, the hosts and the folder. */
  async remove(): Promise<void> {
    this.#removing = true;
    for (const child of this.#children) child.kill("SIGKILL");
    const names = [...this.#daemons.keys()];
    for (const name of names) this.continueManager(name);
    await Promise.all(names.map((name) => this.#end(name)));
    await this.engines.remove();
    this.#fabric.remove();
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** A running daemon leaves the cluster by an API call; for a stopped one `tswarmd leave` is started. */
  async #end(name: string): Promise<void> {
    const { process: daemon, stateDir } = this.#daemon(name);
    const isRunning = daemon.exitCode === null && daemon.signalCode === null;
    const nodeId = this.nodeId(name);
    const killTasks = (): Promise<unknown> => {
      killTaskCgroups(nodeId);
      return this.engines.killTasks(name);
    };
    const kills = setInterval(() => void killTasks(), KILL_INTERVAL_MS);
    if (isRunning && nodeId !== "") await new NodeClient(this.nodeSocketOf(name)).leave(true).catch(() => {});
    clearInterval(kills);
    await this.stopDaemon(name);
    await this.engines.settled();
    if (readdirSync(stateDir).every((entry) => entry === "tswarmd.pid")) return;
    await within(KILL_INTERVAL_MS, killTasks());
    this.leave(name);
  }

  /** `tswarmd leave`: it ends the tasks, and removes the node's namespaces, links, rules and cgroups. */
  leave(name: string): void {
    const { host, stateDir } = this.#daemon(name);
    const [program, ...args] = this.engines.command(host, [DAEMON, "leave", "--force", "-d", stateDir]);
    execFileSync(program!, args, { stdio: ["ignore", "ignore", "pipe"] });
  }

  #request(args: readonly string[], host: string): Request {
    return { args: ["-s", this.socketOf(host), ...args], env: this.engines.clientEnvironment(host) };
  }

  #daemon(name: string): Daemon {
    const daemon = this.#daemons.get(name);
    if (!daemon) throw new Error(`no daemon was started on ${name}`);
    return daemon;
  }

  async #answers(name: string): Promise<boolean> {
    const { process } = this.#daemon(name);
    if (process.exitCode !== null) throw new Error(`tswarmd on ${name} ended with status ${process.exitCode}`);
    return managerAnswers(this.socketOf(name));
  }

  #signalManager(name: string, signal: NodeJS.Signals): boolean {
    const pid = this.managerPid(name);
    if (pid !== undefined) process.kill(pid, signal);
    return pid !== undefined;
  }
}

interface TaskRow {
  readonly currentState: string;
}
