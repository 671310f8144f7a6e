/** A project of `tsctl up` that the previous release deploys, and what both versions of tsctl may do with it later. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import type { HttpsBed } from "../https/bed.js";
import { running } from "./with-cluster.js";

const QUICKLY = ["--resolve-image", "never", "--verify", "0s"];

/** The tsctl of one build, on host1. */
export interface Tsctl {
  outcome(...args: readonly string[]): Promise<{ readonly status: number | null; readonly text: string }>;
  /** @returns all that the command has printed @throws Error unless the command succeeds */
  run(...args: readonly string[]): Promise<string>;
}

export function tsctlOf(bed: HttpsBed, build: string): Tsctl {
  const { directory, socket } = bed.cluster;
  const command = ["env", `DOCKER_CONFIG=${directory}`, process.execPath, join(build, "src/cli/tsctl.cjs")];
  const outcome: Tsctl["outcome"] = async (...args) => {
    const { status, stdout, stderr } = await bed.run("host1", [...command, "-s", socket, ...args]);
    return { status, text: stdout + oneLine(stderr) };
  };
  return {
    outcome,
    async run(...args) {
      const { status, text } = await outcome(...args);
      if (status !== 0) throw new Error(`tsctl ${args.join(" ")} of ${build} ended with status ${status}: ${text}`);
      return text;
    },
  };
}

/** The project has a volume, a file that stays in place, and a folder that travels. */
export class UpgradedProject {
  readonly #folder: string;
  readonly #up: readonly string[];

  constructor(
    private readonly t: ExecutionContext,
    private readonly cluster: Cluster,
    private readonly releasedTsctl: Tsctl,
    private readonly tsctl: Tsctl,
  ) {
    this.#folder = join(cluster.directory, "notes");
    this.#up = ["-f", join(this.#folder, "compose.yaml"), "up", ...QUICKLY];
    mkdirSync(join(this.#folder, "conf"), { recursive: true });
    writeFileSync(join(this.#folder, "conf/app.conf"), "conf\n");
    writeFileSync(join(this.#folder, "db.json"), "ann\n");
    this.#writeFile();
  }

  async deployWithRelease(): Promise<void> {
    const output = await this.releasedTsctl.run(...this.#up);
    const file = join(this.#folder, "db.json");
    this.t.true(output.includes(file), `db.json stays in place only if its node answers in 5 s: ${output}`);
    this.#inApp("echo row >/data/rows");
  }

  /** While a manager is not upgraded, only the previous tsctl deploys. The new one still repairs. */
  async checkHalfway(): Promise<void> {
    const { status, text } = await this.tsctl.outcome(...this.#up);
    this.t.is(status, 1, text);
    this.t.regex(text, /run an older version; to upgrade the nodes, run "tsctl upgrade"/i);
    await this.tsctl.run("service", "scale", "notes_app=1");
    this.t.regex(await this.releasedTsctl.run(...this.#up), /the stack notes is up to date/);
  }

  /** This is the first deployment by the new tsctl. */
  async checkUnchanged(): Promise<void> {
    this.t.regex(await this.tsctl.run(...this.#up), /the stack notes is up to date/);
    this.t.is(this.#inApp("cat /conf/app.conf /data/rows /db.json; echo bob >>/db.json"), "conf\nrow\nann\n");
    this.t.is(readFileSync(join(this.#folder, "db.json"), "utf8"), "ann\nbob\n");
  }

  /** At the new level, the previous tsctl reads, and its deployments write nothing. */
  async checkReleasedRefusals(): Promise<void> {
    const stackFile = join(this.cluster.directory, "other.yaml");
    writeFileSync(stackFile, JSON.stringify({ services: { app: { image: "web:1" } } }));
    const stackDeploy = ["stack", "deploy", ...QUICKLY, "-c", stackFile, "other"];
    const before = await this.#storedObjects();
    for (const [change, command] of [
      [{}, this.#up],
      [{ image: "web:2" }, this.#up],
      [{ environment: { COLOR: "blue" } }, this.#up],
      [{}, stackDeploy],
    ] as const) {
      this.#writeFile(change);
      const { status, text } = await this.releasedTsctl.outcome(...command);
      this.t.is(status, 1, text);
      this.t.regex(text, /needs tsctl 0\.8\.0 or later/);
    }
    this.t.deepEqual(await this.#storedObjects(), before);
  }

  /** The container is one that the previous release has made. */
  async checkRestartInOwnContainer(): Promise<void> {
    const taskId = (): string | undefined => running(this.cluster, "notes_app")[0]?.id;
    const before = taskId();
    this.#inApp("echo kept >/outside");
    await this.tsctl.run("-f", join(this.#folder, "compose.yaml"), "restart");
    await this.cluster.until("notes_app runs again", () => ![before, undefined].includes(taskId()));
    this.t.is(this.#inApp("cat /outside /data/rows"), "kept\nrow\n");
  }

  async deployImageWithRelease(): Promise<void> {
    this.#writeFile({ image: "web:2" });
    await this.releasedTsctl.run(...this.#up, "--images-only");
    this.t.regex(await this.releasedTsctl.run("service", "ls", "--format", "{{.Name}} {{.Image}}"), /notes_app web:2/);
    this.t.is(this.#inApp("cat /data/rows"), "row\n");
  }

  #writeFile(change: object = {}): void {
    const volumes = ["data:/data", "./db.json:/db.json", "./conf:/conf:ro"];
    const app = { image: "web:1", environment: { COLOR: "red" }, volumes, ...change };
    writeFileSync(join(this.#folder, "compose.yaml"), JSON.stringify({ services: { app }, volumes: { data: {} } }));
  }

  #inApp(script: string): string {
    return this.cluster.control(["exec", running(this.cluster, "notes_app")[0]!.id, "sh", "-c", script]);
  }

  /** Reads with the previous tsctl all that a deployment writes. */
  #storedObjects(): Promise<readonly string[]> {
    const lists = [
      ["service", "ls", "--format", "{{.ID}} {{.Image}}"],
      ["network", "ls", "--quiet"],
      ["config", "ls", "--format", "json"],
      ["stack", "history", "--format", "json", "notes"],
    ];
    return Promise.all(lists.map((args) => this.releasedTsctl.run(...args)));
  }
}
