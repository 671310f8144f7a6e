/** A cluster of hosts with engines, and a developer's machine with an engine of its own, which is no member. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { Cluster } from "./cluster.js";
import type { ClusterOptions } from "./cluster-options.js";
import { makeImage } from "./image.js";
import { BUILD } from "./programs.js";

const LAPTOP = "laptop";

export interface Result {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export class DeveloperCluster {
  /** The folder in which commands run. */
  readonly project: string;
  readonly temporary: string;
  /** The environment of commands. */
  env: NodeJS.ProcessEnv;

  private constructor(readonly cluster: Cluster) {
    const [project, temporary, HOME] = ["project", "tmp", "home"].map((name) => join(cluster.directory, name));
    for (const folder of [project!, temporary!, HOME!]) mkdirSync(folder);
    this.project = project!;
    this.temporary = temporary!;
    this.env = { PATH: process.env.PATH, HOME, TMPDIR: temporary, DOCKER_HOST: `unix://${this.engine.socket}` };
  }

  /** Only the developer's engine has an image: `base:1`. */
  static async start(options: Omit<ClusterOptions, "clients" | "engines">): Promise<DeveloperCluster> {
    const cluster = await Cluster.start({ ...options, clients: [LAPTOP], engines: {} });
    try {
      await cluster.engines.start([cluster.host(LAPTOP)]);
      await cluster.engines.of(LAPTOP).load(makeImage({ tags: ["base:1"] }));
      return new DeveloperCluster(cluster);
    } catch (error) {
      await cluster.remove();
      throw error;
    }
  }

  get engine() {
    return this.cluster.engines.of(LAPTOP);
  }

  /** Writes files of the project. */
  write(files: Readonly<Record<string, string | Buffer>>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.project, name)), { recursive: true });
      writeFileSync(join(this.project, name), content);
    }
  }

  /** Starts a command on the developer's machine, in a process group of its own. */
  start([name, ...args]: readonly string[]): ChildProcess {
    const command =
      name === "tsctl" ? [process.execPath, join(BUILD, "src/cli/main.js"), "-s", this.cluster.socket] : [name!];
    const inProject = ["env", `--chdir=${this.project}`, ...command, ...args];
    const [program, ...rest] = this.cluster.engines.command(this.cluster.host(LAPTOP), inProject);
    return spawn(program!, rest, { env: this.env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  }

  /** Runs a command whose words are separated by spaces. */
  async run(command: string): Promise<Result> {
    const child = this.start(command.split(" "));
    const [stdout, stderr, [status]] = await Promise.all([
      text(child.stdout!),
      text(child.stderr!),
      once(child, "close"),
    ]);
    return { status, stdout, stderr };
  }

  /** @throws Error when the command fails */
  async succeed(command: string): Promise<Result> {
    const result = await this.run(command);
    if (result.status !== 0) throw new Error(`${command} ended with status ${result.status}: ${result.stderr}`);
    return result;
  }
}
