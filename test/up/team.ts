/** Several checkouts of one project, which deploy it to a manager in this process. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import { execFileSync } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { systemClock } from "../../src/async/clock.js";
import { containerOf } from "../../src/model/workload.js";
import { nameOf } from "../../src/rollout/plan/live-stack.js";
import { execute, type Outcome } from "../cli/run.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

export type Files = Readonly<Record<string, string>>;

export const UP = "up --no-wait --resolve-image never";
export const SHOP = `name: shop
services:
  web: { image: "web:\${TAG:-1}", environment: ["DB=db://shop:\${PASSWORD:?}@db/shop"], secrets: [key] }
  db: { image: db }
secrets: { key: { file: key.txt } }`;

export class Checkout {
  readonly folder: string;

  constructor(
    private readonly t: ExecutionContext,
    private readonly cluster: TestCluster,
    files: Files,
  ) {
    this.folder = temporaryDirectory(t);
    this.write({ "compose.yaml": SHOP, ...files });
  }

  write(files: Files): this {
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(this.folder, name), text);
      // A secret keeps its file's mode, and another test's manager changes the umask while it starts.
      chmodSync(join(this.folder, name), 0o644);
    }
    return this;
  }

  track(...names: readonly string[]): this {
    for (const args of [["init"], ["add", ...names]]) execFileSync("git", args, { cwd: this.folder, stdio: "ignore" });
    return this;
  }

  argsOf(line: string, address = this.cluster.socket): string[] {
    return ["-s", address, ...line.split(" "), "-f", join(this.folder, "compose.yaml")];
  }

  attempt(line: string, env: Files = {}, address?: string): Promise<Outcome> {
    return execute(this.argsOf(line, address), { PATH: process.env.PATH!, ...env });
  }

  /** @returns both outputs */
  async up(flags = "", status = 0, env: Files = {}): Promise<string> {
    const outcome = await this.attempt(`${UP} ${flags}`.trim(), env);
    this.t.is(outcome.status, status, outcome.stderr);
    return outcome.stdout + outcome.stderr;
  }
}

export function startCluster(t: ExecutionContext): Promise<TestCluster> {
  return TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
}

/** @returns undefined while {@link SHOP} is down */
export function deployedValues({ manager }: TestCluster): { password: string; key: string } | undefined {
  return manager.store.view((read) => {
    const web = containerOf(read.all("service").find((one) => nameOf(one) === "shop_web")?.spec?.task);
    if (!web) return undefined;
    const key = read.get("secret", web.secrets[0]!.secretId)!.spec!.data.toString();
    return { password: /shop:(.*)@/.exec(web.env.join())![1]!, key };
  });
}
