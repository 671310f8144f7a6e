/** Manages the Docker Engines of a fabric's hosts, if they have any. */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { TASK_LABEL } from "../../src/model/labels/spec-labels.js";
import { RUNTIME_FOLDER } from "../../src/model/nodes/local-sockets.js";
import { Engine, type EngineSettings } from "./engine.js";
import { askEngine } from "./engine-api.js";
import { EngineHost } from "./engine-host.js";
import { type FabricHost, inNamespaceCommand } from "./host-fabric.js";

export class HostEngines {
  readonly #directory: string;
  readonly #settings: EngineSettings | undefined;
  readonly #starts = new Map<string, Promise<Engine>>();
  readonly #engines = new Map<string, Engine>();
  readonly #withoutEngine = new Map<string, EngineHost>();
  readonly #powerFailures: Promise<void>[] = [];

  /** @param settings the content of daemon.json; undefined for hosts without engines */
  constructor(directory: string, settings: EngineSettings | undefined) {
    this.#directory = directory;
    this.#settings = settings;
  }

  /** Starts the engine of each host that has none yet. */
  async start(hosts: readonly FabricHost[]): Promise<void> {
    const settings = this.#settings;
    if (settings === undefined) return;
    for (const { name, namespace } of hosts) {
      if (this.#starts.has(name)) continue;
      const start = Engine.start({ namespace, name, settings, folder: join(this.#directory, `${name}.engine`) });
      this.#starts.set(name, start);
      start.then(
        (engine) => this.#engines.set(name, engine),
        () => this.#starts.delete(name),
      );
    }
    await Promise.all(this.#starts.values());
  }

  /** Gives hosts that have no engine the mount namespace that the others have, and all of them a run folder in memory, as on real hosts. */
  async separate(hosts: readonly FabricHost[]): Promise<void> {
    const ready = hosts
      .filter(({ name }) => !this.#starts.has(name) && !this.#withoutEngine.has(name))
      .map(({ name, namespace }) => {
        const host = new EngineHost(namespace, join(this.#directory, `${name}.host`), name);
        this.#withoutEngine.set(name, host);
        return host.ready();
      });
    await Promise.all(ready);
    mkdirSync(RUNTIME_FOLDER, { recursive: true, mode: 0o700 });
    for (const host of hosts) {
      const [program, ...args] = this.command(host, ["mount", "-t", "tmpfs", "-o", "mode=755", "run", RUNTIME_FOLDER]);
      execFileSync(program!, args, { stdio: ["ignore", "ignore", "pipe"] });
    }
  }

  /** @throws Error when the host has none that was started */
  of(name: string): Engine {
    const engine = this.#engines.get(name);
    if (!engine) throw new Error(`${name} has no engine`);
    return engine;
  }

  /** Loads an image into every engine. @param archive see {@link makeImage} */
  async load(archive: Buffer): Promise<void> {
    await Promise.all([...this.#engines.values()].map((engine) => engine.load(archive)));
  }

  /** Returns the command line that runs a command on a host, in the mount namespace of its engine if it has one. */
  command(host: FabricHost, command: readonly string[]): readonly string[] {
    return (
      this.#engines.get(host.name)?.hostCommand(command) ??
      this.#withoutEngine.get(host.name)?.command(command) ??
      inNamespaceCommand(host.namespace, command)
    );
  }

  /** Returns the flags that point a host's tswarmd to the host's engine, so that it never uses that of the machine. */
  flags(name: string): readonly string[] {
    return ["--engine-socket", this.#engines.get(name)?.socket ?? "off"];
  }

  /**
   * Returns the environment for tsctl: it resolves images at the host's engine, which reaches no registry, and does not read the user's registry
   * credentials.
   */
  clientEnvironment(name: string): NodeJS.ProcessEnv {
    const engine = this.#engines.get(name);
    const own = engine ? { DOCKER_HOST: `unix://${engine.socket}` } : {};
    return { ...process.env, ...own, DOCKER_CONFIG: this.#directory };
  }

  /** Returns the flags of `tswarmd engine-setup` for a host; undefined when it has no engine. */
  setupFlags(name: string): readonly string[] | undefined {
    const engine = this.#engines.get(name);
    return engine && ["--config-file", engine.configFile, "--pid-file", engine.pidFile];
  }

  /** Registers tswarm's OCI runtime with a host's engine, as the package does. @param daemon the path of tswarmd */
  setUp(host: FabricHost, daemon: string, stateDir: string): void {
    const flags = this.setupFlags(host.name);
    if (!flags) return;
    const [program, ...args] = this.command(host, [daemon, "engine-setup", "-d", stateDir, ...flags]);
    execFileSync(program!, args, { stdio: ["ignore", "ignore", "pipe"] });
  }

  /** Simulates a power failure of a host; {@link Engine.restart} starts its engine again. */
  async powerOff(name: string): Promise<void> {
    const failure = this.#engines.get(name)?.powerOff() ?? this.#withoutEngine.get(name)?.endProcesses();
    if (failure) this.#powerFailures.push(failure);
    await failure;
  }

  /** Kills the containers of tasks, so that the end of a test waits for no grace period. An engine may be down or hang. */
  async killTasks(name: string): Promise<void> {
    const socket = this.#engines.get(name)?.socket;
    if (socket === undefined) return;
    const filters = encodeURIComponent(JSON.stringify({ label: [TASK_LABEL] }));
    const listed = await askEngine(socket, "GET", `/containers/json?filters=${filters}`).catch(() => "[]");
    const containers: readonly { readonly Id: string }[] = JSON.parse(listed);
    await Promise.allSettled(containers.map(({ Id }) => askEngine(socket, "POST", `/containers/${Id}/kill`)));
  }

  /** Resolves when no {@link powerOff} is in progress, which would kill a command that is started on its host. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#powerFailures);
  }

  /** Removes all engines, including those that are still starting. */
  async remove(): Promise<void> {
    await Promise.allSettled(this.#starts.values());
    const engines = [...this.#engines.values(), ...this.#withoutEngine.values()];
    this.#withoutEngine.clear();
    this.#starts.clear();
    this.#engines.clear();
    await Promise.all(engines.map((engine) => engine.remove()));
  }
}
