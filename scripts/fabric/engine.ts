/**
 * Runs a Docker Engine on a host of the fabric: the dockerd of {@link chosenEngine} with separate folders, by default with Docker's default
 * settings. It ends with the process that started it.
 */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { askEngine } from "./engine-api.js";
import { chosenCgroupDriver, chosenEngine, chosenFirewallBackend, enginePath } from "./engine-choice.js";
import { EngineHost } from "./engine-host.js";
import { LoadAwareDeadline } from "./poll.js";

export interface EngineOptions {
  /** The name in /run/netns of the host's network namespace. */
  readonly namespace: string;
  /** The folder for everything that the engine writes. It is created if necessary, and removed by {@link Engine.remove}. */
  readonly folder: string;
  /** The hostname that the engine reports. */
  readonly name: string;
  /** The content of the engine's daemon.json. */
  readonly settings?: EngineSettings;
}

/** Keys of daemon.json; see dockerd(8). */
export type EngineSettings = Readonly<Record<string, unknown>>;

/** Settings with which an engine does not change the host's links, packet filter and forwarding. */
export const WITHOUT_NETWORK: EngineSettings = {
  bridge: "none",
  iptables: false,
  ip6tables: false,
  "ip-forward": false,
  "ip-masq": false,
};

const READY_LIMIT_MS = 60_000;
const POLL_INTERVAL_MS = 50;
const LOG_LINES = 20;

export class Engine {
  /** The path of the API's unix socket. */
  readonly socket: string;
  /** The path of the engine's daemon.json, which {@link reload} applies. */
  readonly configFile: string;
  readonly pidFile: string;
  readonly logFile: string;
  readonly #options: EngineOptions;
  readonly #host: EngineHost;
  #process: ChildProcess | undefined;

  private constructor(options: EngineOptions) {
    const { folder, namespace, name } = options;
    this.#options = options;
    this.socket = join(folder, "docker.sock");
    this.configFile = join(folder, "etc", "daemon.json");
    this.pidFile = join(folder, "docker.pid");
    this.logFile = join(folder, "dockerd.log");
    mkdirSync(join(folder, "etc"), { recursive: true });
    writeFileSync(this.configFile, `${JSON.stringify(options.settings ?? {}, null, 2)}\n`);
    this.#host = new EngineHost(namespace, folder, name);
  }

  /** Starts the engine, and resolves when it answers. On failure everything is removed. */
  static async start(options: EngineOptions): Promise<Engine> {
    const engine = new Engine(options);
    try {
      await engine.#host.ready();
      await engine.#launch();
      return engine;
    } catch (error) {
      // An error of the clean-up must not hide the first one.
      await engine.remove().catch(() => undefined);
      throw error;
    }
  }

  /** The process id of dockerd. */
  get pid(): number {
    if (this.#process?.pid === undefined) throw new Error(`the engine on ${this.#options.name} does not run`);
    return this.#process.pid;
  }

  /** Restarts the engine with the same folders, or starts it when it does not run. */
  async restart(): Promise<void> {
    await this.stop();
    await this.#launch();
  }

  /** Stops the engine with SIGTERM, as a service manager does. Without live-restore it stops the containers first. */
  async stop(): Promise<void> {
    await this.#end("SIGTERM");
  }

  /** Kills dockerd alone with SIGKILL, as the kernel does when memory runs out. */
  async kill(): Promise<void> {
    await this.#end("SIGKILL");
  }

  /** Simulates a power failure: kills all processes of the host at once, including the engine and its containers. */
  async powerOff(): Promise<void> {
    await this.#host.endProcesses();
  }

  /** Returns the command line that runs a command in the engine's mount namespace, as for other daemons of the host. */
  hostCommand(command: readonly string[]): readonly string[] {
    return this.#host.command(command);
  }

  /** Makes the engine reload its daemon.json. */
  reload(): void {
    process.kill(this.pid, "SIGHUP");
  }

  /** Loads an image as `docker load` does. @param archive an archive in the format of `docker save`, see {@link makeImage} */
  async load(archive: Buffer): Promise<void> {
    const answer = await askEngine(this.socket, "POST", "/images/load?quiet=1", archive);
    // The engine sends its status before it has read the archive, so a later failure is reported in the body.
    if (/"error"/.test(answer)) throw new Error(`the engine does not load the image: ${answer.trim()}`);
  }

  /** Kills the engine and all containers in whatever state they are, and removes their files. The host's network namespace is kept. */
  async remove(): Promise<void> {
    await this.#host.remove();
  }

  async #launch(): Promise<void> {
    const { folder, name } = this.#options;
    const driver = chosenCgroupDriver();
    // containerd ends with dockerd, but may stay a zombie for a while if process 1 of the machine is slow to reap it. The next dockerd would take it
    // for a running one.
    rmSync(join(folder, "exec/containerd/containerd.pid"), { force: true });
    if (chosenEngine().release !== "bookworm") this.#applyChoices();
    const log = openSync(this.logFile, "a");
    const [program, ...args] = this.#host.command([
      "dockerd",
      ...["--data-root", join(folder, "data"), "--exec-root", join(folder, "exec")],
      ...["--pidfile", this.pidFile, "--config-file", this.configFile],
      ...["--host", `unix://${this.socket}`, "--group", "root"],
      ...["--exec-opt", `native.cgroupdriver=${driver}`],
      ...["--cgroup-parent", `${driver === "systemd" ? "" : "/"}${this.#host.controlGroup}`],
    ]);
    const child = spawn(program!, args, {
      detached: true,
      stdio: ["ignore", log, log],
      // The variable makes dockerd prefer loaded images, so that no registry is contacted.
      // A containerd that is slow to stop dumps its goroutine stacks into the folder for temporary files.
      env: { ...process.env, PATH: enginePath(), DOCKER_SERVICE_PREFER_OFFLINE_IMAGE: "1", TMPDIR: folder },
    });
    closeSync(log);
    this.#process = child;
    child.once("exit", () => {
      if (this.#process === child) this.#process = undefined;
    });
    const deadline = new LoadAwareDeadline(READY_LIMIT_MS);
    while (!(await this.#answers())) {
      if (this.#process !== child) throw new Error(`dockerd on ${name} ended:\n${this.#lastLines()}`);
      if (deadline.isOver) throw new Error(`dockerd on ${name} does not answer:\n${this.#lastLines()}`);
      await wait(POLL_INTERVAL_MS);
    }
  }

  /** Sets the image store and the back end before each start, since tests replace daemon.json, and an engine with another store sees none of its images and containers. */
  #applyChoices(): void {
    const written = JSON.parse(readFileSync(this.configFile, "utf8")) as EngineSettings;
    const settings: EngineSettings = {
      ...(chosenFirewallBackend() === "nftables" && { "firewall-backend": "nftables" }),
      ...written,
      features: { ...(written.features as object), "containerd-snapshotter": chosenEngine().store === "containerd" },
    };
    writeFileSync(this.configFile, `${JSON.stringify(settings, null, 2)}\n`);
    if (settings["firewall-backend"] !== "nftables" || settings["ip-forward"] === false) return;
    // With this back end, dockerd leaves forwarding to the administrator, and does not start without it.
    execFileSync("ip", ["netns", "exec", this.#options.namespace, "sysctl", "--write", "net.ipv4.ip_forward=1"]);
  }

  async #answers(): Promise<boolean> {
    try {
      await askEngine(this.socket, "GET", "/_ping");
      return true;
    } catch {
      return false;
    }
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#process;
    if (!child) return;
    const ended = once(child, "exit");
    child.kill(signal);
    await ended;
  }

  #lastLines(): string {
    return readFileSync(this.logFile, "utf8").trimEnd().split("\n").slice(-LOG_LINES).join("\n");
  }
}
