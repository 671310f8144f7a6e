/** A project of `tsctl up` in an {@link HttpsBed} with engines. Its user works on the first node. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { BUILD } from "../../../scripts/fabric/programs.js";
import type { HttpsBed } from "../bed.js";

export const PORT = 8000;

export type Files = Readonly<Record<string, string>>;

export interface Run {
  readonly status: number | null;
  /** The command and both of its outputs. */
  readonly output: string;
  readonly begunMs: number;
  readonly endedMs: number;
}

export class Project {
  readonly host: string;
  /** The two labels that give a service the project's route. */
  readonly labels: Readonly<Record<string, string>>;
  readonly folder: string;

  /** @param build the build folder whose tsctl is used */
  constructor(
    readonly bed: HttpsBed,
    readonly name: string,
    readonly build: string = BUILD,
  ) {
    this.host = `${name}.example.test`;
    this.labels = { "tswarm.http.host": this.host, "tswarm.http.port": String(PORT) };
    this.folder = join(bed.cluster.directory, "projects", name);
  }

  write(files: Files): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, name)), { recursive: true });
      writeFileSync(join(this.folder, name), text);
    }
  }

  /** Writes the files, and runs `tsctl up`. */
  up(files: Files, ...flags: readonly string[]): Promise<Run> {
    this.write(files);
    return this.tsctl("up", ...flags);
  }

  /** Deploys the first release, and waits until every node serves it. @throws Error when that fails */
  async begin(files: Files, ...flags: readonly string[]): Promise<void> {
    await this.bed.point(this.host);
    const { status, output } = await this.up(files, ...flags);
    if (status !== 0) throw new Error(output);
    await this.bed.untilServed(this.host);
  }

  tsctl(...args: readonly string[]): Promise<Run> {
    const { cluster } = this.bed;
    const node = cluster.hosts[0]!;
    const tsctl = [process.execPath, join(this.build, "src/cli/tsctl.cjs"), "-s", cluster.socket, ...args];
    const [program, ...words] = cluster.engines.command(node, ["env", `--chdir=${this.folder}`, ...tsctl]);
    const begunMs = performance.now();
    return new Promise((resolve) => {
      const env = cluster.engines.clientEnvironment(node.name);
      const child = execFile(program!, words, { env }, (_, stdout, stderr) => {
        const output = `${this.name}$ tsctl ${args.join(" ")}\n${stderr}${stdout}`;
        resolve({ status: child.exitCode, output, begunMs, endedMs: performance.now() });
      });
      child.stdin!.end();
    });
  }
}

/** Returns a project's Compose file. */
export function composeFile(services: object, more: object = {}): Files {
  return { "compose.yaml": JSON.stringify({ services, ...more }) };
}

/** Prepares a bed for projects. @param images the archives that every engine gets, since there is no registry */
export async function prepare(bed: HttpsBed, ...images: readonly Buffer[]): Promise<void> {
  for (const image of images) await bed.cluster.engines.load(image);
  // A node of a busy machine could otherwise count as down.
  await bed.tsctl("update", "--dispatcher-heartbeat", "60s");
  await bed.enable();
}

/** Returns the keys of a service that uses one of those images, and so looks for no registry. */
export function loaded(image: string): object {
  return { image, pull_policy: "never" };
}
