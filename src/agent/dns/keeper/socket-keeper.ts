/**
 * Keeps the resolvers' sockets open from one agent to the next, by copies in a process that outlives the agent (./main.ts). The process starts with the
 * node's first sandbox. Without it names still resolve, so its failures are only logged.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { basename } from "node:path";
import { createInterface } from "node:readline";
import { exponentialBackoffMs } from "../../../async/exponential-backoff.js";
import { abortable, pause } from "../../../async/timeout.js";
import { bundlePath } from "../../../host/installation.js";
import type { Log } from "../../../log/log.js";
import { isUnitProcess } from "../../daemon-unit.js";
import { SETUP_PATH } from "../../shell.js";
import { KeeperConnection } from "./keeper-connection.js";
import { closeSockets, keeperPath, type ResolverSockets } from "./protocol.js";

export interface SocketKeeperOptions {
  readonly runDir: string;
  readonly log: Log;
}

const START_LIMIT_MS = 30_000;
const START_POLL_MS = 20;
const RESTARTS = { firstMs: 100, maxMs: 60_000 };
/** These keep the process small. */
const NODE_OPTIONS = ["--max-semi-space-size=1", "--v8-pool-size=1", "--no-opt"];
const UNIT_PROPERTIES = [
  // Tasks still resolve names while the host shuts down.
  "DefaultDependencies=no",
  "CapabilityBoundingSet=",
  "NoNewPrivileges=yes",
  "RestrictAddressFamilies=AF_UNIX",
  "LimitNOFILE=1048576",
  "OOMScoreAdjust=-500",
  "SuccessExitStatus=SIGKILL",
  "SyslogIdentifier=tswarmd",
];

/** Sockets are named by the inode number of their namespace. They keep the namespace alive, so no other can get that number. */
export class SocketKeeper {
  readonly #options: SocketKeeperOptions;
  /** The sockets of an earlier agent that nobody has taken yet. */
  readonly #inherited = new Map<number, ResolverSockets>();
  readonly #inUse = new Map<number, ResolverSockets>();
  readonly #stop = new AbortController();
  readonly #opened: Promise<void>;
  #connection: KeeperConnection | undefined;
  #running: Promise<void> | undefined;
  /** The last message to the keeper. */
  #told: Promise<void>;

  /** Fetches the sockets of an earlier agent. */
  constructor(options: SocketKeeperOptions) {
    this.#options = options;
    this.#told = this.#connect().catch((error: Error) => this.#warn(error.message));
    this.#opened = this.#told;
  }

  /** Returns the sockets that an earlier agent had in a namespace, which the caller has to close. */
  async take(inode: number): Promise<ResolverSockets | undefined> {
    await this.#opened;
    const sockets = this.#inherited.get(inode);
    this.#inherited.delete(inode);
    return sockets;
  }

  /** Gives the keeper copies of sockets. They must stay open until {@link release}, {@link leave} or {@link stop} is called. */
  keep(inode: number, sockets: ResolverSockets): void {
    this.#inUse.set(inode, sockets);
    void this.#tell(inode);
    this.#running ??= this.#keepRunning();
  }

  /** Resolves when the keeper has closed its copies. */
  release(inode: number): Promise<void> {
    this.#inUse.delete(inode);
    return this.#tell(inode);
  }

  /** Leaves some sockets to the keeper for the next agent. The caller may then close them. */
  async leave(inode: number): Promise<void> {
    await this.#told;
    this.#inUse.delete(inode);
  }

  /** Closes the sockets of an earlier agent that nobody has taken, because their sandboxes are gone. */
  async releaseUntaken(): Promise<void> {
    await this.#opened;
    await Promise.all(this.#closeInherited().map((inode) => this.#tell(inode)));
  }

  /** Leaves the sockets to the keeper. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
    await this.#told;
    this.#connection?.close();
    this.#closeInherited();
  }

  #closeInherited(): readonly number[] {
    const inodes = [...this.#inherited.keys()];
    for (const sockets of this.#inherited.values()) closeSockets(sockets);
    this.#inherited.clear();
    return inodes;
  }

  /** Sends the state of a namespace as it is when its turn comes, so that no descriptor is sent that was closed meanwhile. */
  #tell(inode: number): Promise<void> {
    this.#told = this.#told.then(() => this.#connection?.tell({ inode, sockets: this.#inUse.get(inode) }));
    return this.#told;
  }

  async #connect(): Promise<void> {
    const inherit = (inode: number, sockets: ResolverSockets) => this.#inherited.set(inode, sockets);
    this.#connection = await KeeperConnection.open(this.#options.runDir, inherit);
  }

  async #keepRunning(): Promise<void> {
    const { signal } = this.#stop;
    await this.#opened;
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        if (!this.#connection) await this.#start();
        await abortable(this.#connection!.closed, signal);
        this.#warn("the process ended unexpectedly; it is restarted automatically");
      } catch (error) {
        if (signal.aborted) return;
        this.#warn((error as Error).message);
      }
      this.#connection = undefined;
      await pause(exponentialBackoffMs(RESTARTS, failures), signal);
    }
  }

  /** Starts a keeper, and gives it all sockets. */
  async #start(): Promise<void> {
    const child = this.#spawn();
    const untilMs = performance.now() + START_LIMIT_MS;
    while (!this.#connection) {
      const failure = child.signalCode ?? child.exitCode;
      if (failure || performance.now() > untilMs) throw new Error(`it does not start (${failure || "timed out"})`);
      await pause(START_POLL_MS);
      await this.#connect();
    }
    await Promise.all([...this.#inUse.keys()].map((inode) => this.#tell(inode)));
  }

  /** Under systemd the keeper is a unit of its own: in the agent's, systemd would warn of it at every restart. */
  #spawn(): ChildProcess {
    const { runDir } = this.#options;
    const script = [bundlePath("socket-keeper"), keeperPath(runDir)];
    const command = [process.execPath, ...NODE_OPTIONS, ...script];
    const inUnit = [
      ...["systemd-run", "--quiet", "--collect", `--unit=tswarmd-resolvers-${basename(runDir)}.service`],
      "--description=tswarm keeper of DNS sockets",
      ...UNIT_PROPERTIES.map((one) => `--property=${one}`),
      // systemd expands variables in a command line.
      ...["--", ...command].map((word) => word.split("$").join("$$")),
    ];
    const [program, ...args] = isUnitProcess() ? inUnit : command;
    const env = { PATH: SETUP_PATH };
    const child = spawn(program!, args, { env, cwd: "/", detached: true, stdio: ["ignore", "ignore", "pipe"] });
    child.on("error", (error) => this.#warn(error.message)).unref();
    createInterface({ input: (child.stderr as Socket).unref() }).on("line", (line) => this.#warn(line));
    return child;
  }

  #warn(text: string): void {
    this.#options.log(
      `problem with the DNS helper process: ${text}; without this helper, DNS queries of tasks can fail while tswarmd restarts`,
      "warning",
    );
  }
}

/** Ends the keeper of a node whose agent does not run, which releases the namespaces of its sandboxes. */
export async function endKeeper(runDir: string): Promise<void> {
  const connection = await KeeperConnection.open(runDir, (_, sockets) => closeSockets(sockets));
  await connection?.kill();
}
