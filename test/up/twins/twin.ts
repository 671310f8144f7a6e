/** One copy of the project, in a folder of its own, and the visitor who uses it. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../../scripts/fabric/docker-tools.js";
import { BUILD } from "../../../scripts/fabric/programs.js";
import { createDatabase, type Edits, projectFiles, SERVICES, type Service } from "./project.js";

export interface Outcome {
  readonly hasFailed: boolean;
  readonly text: string;
}

/** The values that the services answer with, by their names. A service that does not answer has none. */
export type Served = ReadonlyMap<string, string>;

/** The host of Compose's containers, and the one that the visitor asks. */
const HOST = "host2";
const COMMAND_LIMIT_MS = 400_000;

function execute(command: readonly string[], options: { cwd?: string; env?: NodeJS.ProcessEnv }): Promise<Outcome> {
  return new Promise((resolve) => {
    execFile(command[0]!, command.slice(1), { ...options, timeout: COMMAND_LIMIT_MS }, (error, text) =>
      resolve({ hasFailed: error !== null, text }),
    );
  });
}

export class Twin {
  readonly #cluster: Cluster;
  readonly #folder: string;
  readonly #firstPort: number;
  readonly #env: NodeJS.ProcessEnv;

  constructor(cluster: Cluster, name: string, firstPort: number) {
    this.#cluster = cluster;
    this.#folder = join(cluster.directory, name);
    this.#firstPort = firstPort;
    this.#env = dockerToolsEnvironment(cluster.engines.of(HOST).socket, `${this.#folder}-home`);
    mkdirSync(join(this.#folder, "uploads"), { recursive: true });
    createDatabase(this.#folder);
  }

  write(edits: Edits): void {
    for (const [name, text] of Object.entries(projectFiles(edits, this.#firstPort))) {
      writeFileSync(join(this.#folder, name), text);
    }
  }

  compose(line: string): Promise<Outcome> {
    return this.#shell(`docker compose ${line}`);
  }

  tsctl(line: string): Promise<Outcome> {
    return this.#shell(`${process.execPath} ${BUILD}/src/cli/tsctl.cjs -s ${this.#cluster.socket} ${line}`);
  }

  /** Calls a script of a service from outside of the cluster. */
  visit(service: Service, script: string): Promise<Outcome> {
    const cluster = this.#cluster;
    const url = `${cluster.host(HOST).address}:${this.#firstPort + SERVICES.indexOf(service)}/cgi-bin/${script}`;
    return execute(cluster.engines.command(cluster.host("client"), ["curl", "-fsm", "5", url]), {});
  }

  async served(): Promise<Served> {
    const answers = await Promise.all(SERVICES.map((service) => this.visit(service, "state")));
    const lines = answers.flatMap(({ hasFailed, text }) => (hasFailed ? [] : text.split("\n").filter(Boolean)));
    return new Map(lines.map((line) => [line.split(" ")[0]!, line.split(" ").slice(1).join(" ")]));
  }

  #shell(line: string): Promise<Outcome> {
    return execute(["bash", "-c", `${line} 2>&1 </dev/null`], { cwd: this.#folder, env: this.#env });
  }
}
