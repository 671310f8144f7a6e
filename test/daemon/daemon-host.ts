/** Daemons on hosts of their own, started and killed by a test. Needs root. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { type FabricHost, HostFabric, inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { until } from "../../scripts/fabric/poll.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";

export class DaemonHost {
  readonly stateDir: string;
  readonly logFile: string;
  readonly node: NodeClient;
  readonly control: string;
  readonly #flags: readonly string[];
  #process: ChildProcess | undefined;

  constructor(
    readonly host: FabricHost,
    directory: string,
    managerUser: string,
    /** The tswarmd executable for the next start. */
    public program: string,
  ) {
    this.stateDir = join(directory, host.name);
    this.logFile = join(directory, `${host.name}.log`);
    this.control = join(directory, "run", host.name, "manager", "swarmd.sock");
    this.node = new NodeClient(localSockets(this.control).node);
    this.#flags = [
      ...["-d", this.stateDir, "--hostname", host.name],
      ...["--listen-control-api", this.control, "--manager-user", managerUser],
    ];
  }

  /** Resolves when the daemon answers, or has ended. */
  async start(...more: readonly string[]): Promise<void> {
    mkdirSync(this.stateDir, { recursive: true });
    const [program, ...args] = inNamespaceCommand(this.host.namespace, [this.program, ...this.#flags, ...more]);
    // The daemon writes to the file itself, so its log is complete when it has exited.
    const log = openSync(this.logFile, "a");
    this.#process = spawn(program!, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    await until(`the daemon on ${this.host.name} answers`, async () => {
      if (!this.isRunning) return true;
      return succeeds(this.node.info());
    });
  }

  get pid(): number {
    return this.#process!.pid!;
  }

  get isRunning(): boolean {
    const child = this.#process;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** @returns the exit status */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    const child = this.#process;
    if (!child) return null;
    if (this.isRunning) {
      const ended = once(child, "exit");
      child.kill(signal);
      await ended;
    }
    return child.exitCode;
  }

  /** Waits for the daemon to exit by itself. */
  async ended(): Promise<number | null> {
    if (this.isRunning) await once(this.#process!, "exit");
    return this.#process!.exitCode;
  }

  /** Lists the files in the state folder, except for the lock file. */
  files(folder = "."): readonly string[] {
    const path = join(this.stateDir, folder);
    if (!existsSync(path)) return [];
    return readdirSync(path)
      .filter((name) => name !== "tswarmd.pid")
      .sort();
  }

  get log(): string {
    return existsSync(this.logFile) ? readFileSync(this.logFile, "utf8") : "";
  }

  /** Stops the daemon and removes its node's namespaces. A running daemon removes them itself, which saves starting a program. */
  async end(): Promise<void> {
    if (this.isRunning && this.files().length > 0) await succeeds(this.node.leave(true));
    await this.stop();
    if (this.files().length > 0) await this.leave();
  }

  /** Kills the daemon and removes its node's namespaces. */
  async leave(): Promise<void> {
    await this.stop("SIGKILL");
    const command = inNamespaceCommand(this.host.namespace, [this.program, "leave", "--force", "-d", this.stateDir]);
    if (existsSync(this.stateDir)) spawnSync(command[0]!, command.slice(1), { stdio: "ignore" });
  }
}

export class DaemonHosts {
  readonly directory: string;
  readonly hosts: readonly DaemonHost[];
  readonly #fabric: HostFabric;

  /** @param tag at most 6 characters, unique to this test @param program the tswarmd executable */
  constructor(
    t: ExecutionContext,
    tag: string,
    count: number,
    managerUser = "nobody",
    program = DAEMON,
    subnet = "192.168.98",
  ) {
    this.directory = mkdtempSync(join(tmpdir(), `tswarmd-${tag}-`));
    // The managers' user has to traverse this directory to reach its own folders.
    chmodSync(this.directory, 0o711);
    const names = Array.from({ length: count }, (_, index) => `h${index + 1}`);
    this.#fabric = HostFabric.create({ tag, hosts: names, subnet });
    this.hosts = this.#fabric.hosts.map((host) => new DaemonHost(host, this.directory, managerUser, program));
    t.teardown(async () => {
      if (!t.passed) for (const host of this.hosts) t.log(host.log.split("\n").slice(-25).join("\n"));
      await Promise.all(this.hosts.map((host) => host.end()));
      this.#fabric.remove();
      rmSync(this.directory, { recursive: true, force: true });
    });
  }
}

/** @returns whether the promise is fulfilled */
export function succeeds(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  );
}
