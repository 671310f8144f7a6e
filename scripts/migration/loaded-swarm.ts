/** A real Docker swarm with a stack under load, whose hosts move to tswarm and back. The migration test, the demo and the benchmark share it. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { Postgres } from "../database/postgres.js";
import type { Cluster } from "../fabric/cluster.js";
import { DockerSwarm } from "../fabric/docker-swarm.js";
import { until } from "../fabric/poll.js";
import { BUILD } from "../fabric/programs.js";
import { type ClusterFacts, readFacts } from "./cluster-facts.js";
import { MigrationLoad } from "./load.js";
import { READ_ROWS, recordFolder, STACK, stackImages, writeStack } from "./stack.js";

export interface LoadedSwarmOptions {
  readonly managers: readonly string[];
  readonly workers: readonly string[];
  /** How requests reach the web service. Published ports need IPVS or the nftables back end for Docker, and a host "client" outside of the swarm. */
  readonly route: "task names" | "published ports";
  /** Default: true. */
  readonly database?: boolean;
  /** The requests through each host. Default: 25. */
  readonly perSecond?: number;
  /** The factor for all time limits, on a machine that is slower than usual. */
  readonly slowness?: number;
  /** The driver's options of the stack's network. */
  readonly networkOptions?: Readonly<Record<string, string>>;
  readonly screen?: Screen;
  /** Ends the command that runs. */
  readonly signal?: AbortSignal;
}

/** Shows the commands that an operator would type, and their output as it comes. */
export interface Screen {
  command(host: string, words: readonly string[]): void;
  line(text: string): void;
}

/** The subcommand of `tsctl migrate` that moves a host. */
export type Direction = "host" | "back";

const TSCTL = join(BUILD, "src/cli/main.js");
const REQUEST_TIMEOUT_MS = 10_000;
const LIMIT_MS = 120_000;
const COMMAND_LIMIT_MS = 15 * 60_000;

export class LoadedSwarm {
  readonly load: MigrationLoad;
  readonly database: Postgres | undefined;
  readonly hosts: readonly string[];
  readonly #cluster: Cluster;
  readonly #options: LoadedSwarmOptions;
  readonly #swarm: DockerSwarm;
  readonly #folder: string;
  readonly #slowness: number;
  readonly #moved = new Set<string>();

  /** @param cluster hosts with engines and `ownSessions` that are in no swarm yet */
  constructor(cluster: Cluster, options: LoadedSwarmOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#swarm = new DockerSwarm(cluster);
    this.#folder = join(cluster.directory, STACK);
    this.#slowness = options.slowness ?? 1;
    this.hosts = [...options.managers, ...options.workers];
    this.load = new MigrationLoad(cluster, recordFolder(this.#folder), this.#slowness);
    const postgres = { name: "db", runtime: "container", port: 5432 } as const;
    this.database = options.database === false ? undefined : new Postgres(this.#folder, postgres);
  }

  /** Forms the swarm, deploys the stack, and starts a tswarmd on each host. */
  static async start(cluster: Cluster, options: LoadedSwarmOptions): Promise<LoadedSwarm> {
    const swarm = new LoadedSwarm(cluster, options);
    await swarm.form();
    await swarm.deploy();
    await swarm.startDaemons();
    return swarm;
  }

  /** Forms a swarm with autolock, and labels its nodes. */
  async form(): Promise<void> {
    const { managers, workers } = this.#options;
    await this.#swarm.form(managers, workers, "--autolock");
    for (const image of stackImages()) await this.#cluster.engines.load(image);
    for (const [rack, host] of this.hosts.entries())
      await this.docker(["node", "update", "--label-add", `rack=${rack}`, host]);
    writeFileSync(this.#tokenFile, await this.#swarm.token(managers[0]!, "manager"), { mode: 0o600 });
  }

  /** Deploys the stack with one web task for each host, and waits until it serves the load. */
  async deploy(): Promise<void> {
    const { route, managers, perSecond = 25, networkOptions = {}, screen } = this.#options;
    const pace = { perSecond, timeoutMs: REQUEST_TIMEOUT_MS * this.#slowness };
    const file = writeStack({
      folder: this.#folder,
      replicas: this.hosts.length,
      database: this.database,
      networkOptions,
      requests: route === "task names" ? pace : undefined,
      slowness: this.#slowness,
    });
    const words = ["stack", "deploy", "--resolve-image", "never", "--compose-file", file, STACK];
    screen?.command(managers[0]!, ["docker", ...words]);
    for (const line of (await this.docker(words)).split("\n")) screen?.line(line);
    const isRunning = async () => (await this.webHosts()).length === this.hosts.length;
    await until("the web service runs", isRunning, { limitMs: LIMIT_MS * this.#slowness, intervalMs: 1000 });
    if (route === "published ports") this.load.callPublishedPorts(pace);
    await this.untilServed();
  }

  /** Starts what the package starts: a tswarmd that waits. */
  async startDaemons(): Promise<void> {
    for (const host of this.hosts) await this.#cluster.startWaiting(host);
  }

  /** Moves all hosts, in the order that tsctl gives. */
  async moveAll(direction: Direction): Promise<void> {
    for (const host of await this.order(direction)) await this.move(host, direction);
  }

  /** Returns the hosts that have still to move, in the order of `migrate check`. @throws Error when it refuses the move */
  async order(direction: Direction): Promise<readonly string[]> {
    const words = ["migrate", "check", "--format", "json", ...(direction === "back" ? ["--back"] : [])];
    const report = JSON.parse(await this.#run(this.#options.managers[0]!, words)) as {
      readonly order: readonly string[];
    };
    return report.order;
  }

  /** Runs `tsctl migrate host` or `back` on a host. @returns its standard output */
  async move(host: string, direction: Direction, ...flags: readonly string[]): Promise<string> {
    const token = this.#options.workers.includes(host) ? ["--token-file", this.#tokenFile] : [];
    const output = await this.load.without(host, () =>
      this.tsctl(host, ["migrate", direction, "--yes", ...token, ...flags]),
    );
    if (direction === "host") this.#moved.add(host);
    else this.#moved.delete(host);
    return output;
  }

  /** Runs tsctl on a host, and shows it. @returns its standard output @throws Error with all that it printed */
  tsctl(host: string, words: readonly string[]): Promise<string> {
    const { screen } = this.#options;
    screen?.command(host, ["tsctl", ...words]);
    return this.#run(host, words, screen);
  }

  /** Runs `docker` against the first manager, whichever kind it is now. */
  docker(args: readonly string[]): Promise<string> {
    const host = this.#options.managers[0]!;
    if (!this.#moved.has(host)) return this.#swarm.docker(host, args);
    return this.#swarm.docker(host, ["--host", `unix://${localSockets(this.#cluster.socketOf(host)).docker}`, ...args]);
  }

  facts(): Promise<ClusterFacts> {
    return readFacts((args) => this.docker(args));
  }

  /** Returns the host of each web task that runs, sorted. */
  async webHosts(): Promise<readonly string[]> {
    const format = ["--format", "{{.Node}} {{.CurrentState}}"];
    const tasks = await this.docker(["service", "ps", "--filter", "desired-state=running", ...format, `${STACK}_web`]);
    return [...tasks.matchAll(/^(\S+) Running/gm)].map(([, host]) => host!).sort();
  }

  untilServed(): Promise<void> {
    return this.load.untilServed(this.database !== undefined);
  }

  /** Reads the table through a client's container, and returns the ids of the acknowledged commits that are missing in it. */
  async lostCommits(): Promise<readonly number[]> {
    const acknowledged = this.load.commits.map(({ id }) => id);
    const host = this.hosts[0]!;
    const container = await this.#swarm.docker(host, ["ps", "--quiet", "--latest", "--filter", `name=${STACK}_client`]);
    const output = await this.#swarm.docker(host, ["exec", container, ...READ_ROWS]);
    const [, ids = ""] = /^rows (.*)$/m.exec(output) ?? [];
    const rows = new Set(ids.split(" ").map(Number));
    return acknowledged.filter((id) => !rows.has(id));
  }

  stop(): Promise<void> {
    return this.load.stop();
  }

  get #tokenFile(): string {
    return join(this.#cluster.directory, "manager.token");
  }

  async #run(host: string, words: readonly string[], screen?: Screen): Promise<string> {
    const cluster = this.#cluster;
    const tsctl = [process.execPath, TSCTL, "-s", cluster.socketOf(host), ...words];
    // It has a session of its own, as after a login: see ClusterOptions.ownSessions.
    const [program, ...args] = cluster.engines.command(cluster.host(host), ["setsid", ...tsctl]);
    const env = cluster.engines.clientEnvironment(host);
    const limits = { signal: this.#options.signal, timeout: COMMAND_LIMIT_MS * this.#slowness };
    const command = promisify(execFile)(program!, args, { env, ...limits });
    for (const input of [command.child.stdout!, command.child.stderr!]) {
      createInterface({ input }).on("line", (line) => screen?.line(line));
    }
    try {
      return (await command).stdout;
    } catch (error) {
      const { stdout = "", stderr = "" } = error as { readonly stdout?: string; readonly stderr?: string };
      throw new Error(`tsctl ${words.join(" ")} failed on ${host}:\n${stdout}${stderr}`);
    }
  }
}
