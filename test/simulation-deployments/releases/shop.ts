/** Lets a test deploy the project "shop" with the real tsctl and leader in virtual time, while visitors ask for it. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { StoredImage } from "../../../src/api/generated/tswarm/v1/cluster_images.js";
import { timestampOf } from "../../../src/api/time.js";
import { IMAGES, NAMES, saveHolders } from "../../../src/manager/features/images/cluster-images/records.js";
import { CLUSTER_DOMAIN } from "../../../src/model/images/cluster-images.js";
import { containerOf } from "../../../src/model/workload.js";
import { changePulls, type PullRecord } from "../../../src/stacks/project/pulls.js";
import { digestOf } from "../host-calls.js";
import { prepareCluster } from "../player.js";
import { enterFileProcess } from "../projects/file-process.js";
import { perform } from "../simulate.js";
import type { SimulatedSite } from "../simulated-site.js";
import { Trace } from "../trace.js";
import { Visitors } from "../visitor.js";
import type { File } from "./files.js";
import { type Life, Processes } from "./processes.js";
import { GOOD, MINUTE, NGINX, type Program, SECOND } from "./programs.js";

/** What a command has done. It includes a time after its end, in which nothing should go on behind its back. */
export interface Outcome {
  readonly status: number | undefined;
  readonly output: string;
  readonly endedMs: number;
  readonly seconds: number;
  /** The versions that each service runs afterwards. */
  readonly runs: Readonly<Record<string, string>>;
  /** The names of the processes that have started, and of those that were stopped, such as "web v2, web v1". */
  readonly started: string;
  readonly stopped: string;
  /** How many visitors got a status of 400 or more, and what the last one got. */
  readonly failedVisits: number;
  readonly answer: number;
}

/** Without it, tsctl itself would ask a real registry for digests. */
const NO_REGISTRY = ["--resolve-image", "never"];
const VISIT_MS = 250;
const AFTERMATH_MS = 15 * SECOND;

export function scenario(title: string, play: (t: ExecutionContext, shop: Shop) => Promise<void>): void {
  test.serial(title, async (t) => {
    const leave = enterFileProcess(() => undefined);
    const { violations, trace } = await perform(1, {}, (site) => {
      const shop = new Shop(site);
      return { judge: shop.trace, play: () => prepareCluster(site).then(() => play(t, shop)) };
    }).finally(leave);
    if (violations.length > 0) t.log(trace.join("\n"));
    t.deepEqual(violations, []);
  });
}

export class Shop {
  readonly trace: Trace;
  readonly #processes: Processes;
  readonly #folder: string;
  /** The version of the last build. */
  #built = "v1";
  /** The service with the route. */
  #front = "";
  #interruptMs: number | undefined;

  constructor(readonly site: SimulatedSite) {
    this.trace = new Trace(site);
    this.#processes = new Processes(this.trace);
    this.#folder = join(site.directory, site.stack);
    mkdirSync(this.#folder);
    for (const host of site.hosts) host.programs = this.#processes;
    site.observe(this.#processes, []);
    this.define("nginx", NGINX);
  }

  /** Says what a version does, also in the processes that run it already. */
  define(version: string, program: Program): void {
    this.#processes.programs.set(version, program);
  }

  /** Chooses what the following commands find as the image of each service with `build`. */
  build(version: string, program: Program = GOOD): void {
    this.define(version, program);
    this.#built = version;
  }

  /** Presses Ctrl-C so long after the start of the next command. The command after that follows at once. */
  interruptAfter(ms: number): void {
    this.#interruptMs = ms;
  }

  /** Lists the processes of a name such as "web v2", oldest first. */
  lives(name: string): readonly Life[] {
    return [...this.#processes.lives.values()].filter((life) => life.name === name);
  }

  write(name: string, text: string): string {
    writeFileSync(join(this.#folder, name), text);
    return join(this.#folder, name);
  }

  /** Nothing can be built here. So it records the images as `tsctl build` would, and runs `up --no-build`. */
  async up(file: File, ...words: readonly string[]): Promise<Outcome> {
    await this.#push(Object.entries(file.services).flatMap(([name, { build }]) => (build ? name : [])));
    return this.tsctl("up", "--no-build", ...NO_REGISTRY, "--file", this.#writeCompose(file), ...words);
  }

  deploy(file: File, ...flags: readonly string[]): Promise<Outcome> {
    return this.tsctl("stack", "deploy", ...NO_REGISTRY, ...flags, "-c", this.#writeCompose(file), this.site.stack);
  }

  /** Deploys a file that must work, and lets it run for a while. */
  async given(file: File, command: "up" | "deploy" = "up"): Promise<void> {
    const { status, output } = await this[command](file);
    if (status !== 0) throw new Error(`the test's first release has failed:\n${output}`);
    await this.site.sleep(MINUTE);
  }

  async tsctl(...words: readonly string[]): Promise<Outcome> {
    const { site, trace } = this;
    const beganMs = site.now();
    const visitors = new Visitors(site.hosts, site.state);
    const visits = visitors.statuses;
    let timer: NodeJS.Timeout;
    const sendVisitor = (): void => {
      const before = visits.at(-1);
      visitors.send(this.#front, site.now());
      if (visits.at(-1) !== before) trace.note(`  visitors get ${visits.at(-1)}`);
      timer = setTimeout(sendVisitor, VISIT_MS);
    };
    sendVisitor();
    trace.note(words.join(" "));
    const command = site.run("tsctl", words);
    const interruptMs = this.#interruptMs;
    this.#interruptMs = undefined;
    if (interruptMs !== undefined) await site.sleep(interruptMs).then(() => command.interrupt?.());
    const status = await command.status;
    const [output, endedMs] = [command.output(), site.now()];
    trace.note(`status ${status}\n${output.trimEnd().replace(/^/gm, "    | ")}`);
    if (interruptMs === undefined) await site.sleep(AFTERMATH_MS);
    clearTimeout(timer!);
    visitors.end();
    const namesOf = (counts: (life: Life) => unknown) =>
      [...this.#processes.lives.values()]
        .filter(counts)
        .map(({ name }) => name)
        .join(", ");
    return {
      status,
      output,
      endedMs,
      seconds: (endedMs - beganMs) / SECOND,
      runs: this.#processes.versions(),
      started: namesOf(({ startedMs }) => startedMs >= beganMs),
      stopped: namesOf((life) => life.wasStopped && life.endedMs! >= beganMs),
      failedVisits: visits.filter((one) => one >= 400).length,
      answer: visits.at(-1)!,
    };
  }

  /** The hosts tell services apart by a variable. @returns the file's path */
  #writeCompose(file: File): string {
    const entries = Object.entries(file.services);
    this.#front = entries.find(([, { deploy }]) => deploy?.labels?.["tswarm.http.host"])?.[0] ?? "";
    const named = entries.map(([name, one]) => [name, { ...one, environment: { ...one.environment, SERVICE: name } }]);
    return this.write("compose.yaml", JSON.stringify({ ...file, services: Object.fromEntries(named) }));
  }

  async #push(services: readonly string[]): Promise<void> {
    const digest = digestOf(this.#built);
    this.#processes.builds.set(digest, this.#built);
    const image = StoredImage.fromPartial({
      digest,
      parts: { config: { digest, sizeBytes: 1 } },
      platform: { architecture: "x86_64", os: "linux" },
      pushedAt: timestampOf(this.site.now()),
    });
    await this.site.store.update((tx) => {
      saveHolders(tx, [this.site.hosts[0]!.id]);
      IMAGES.put(tx, image);
      for (const name of services)
        NAMES.put(tx, { name: `${CLUSTER_DOMAIN}/${this.site.stack}_${name}:latest`, digest, isLimited: false });
    });
    const records = this.site.state.all("service").flatMap(({ spec }) => {
      const [name, replaces] = [spec!.annotations!.name, containerOf(spec!.task)!.image];
      const isBuilt = services.some((one) => name === `${this.site.stack}_${one}`);
      return isBuilt ? [[name, (record: PullRecord) => ({ ...record, next: { replaces } })] as const] : [];
    });
    await changePulls(this.site.connection, this.site.stack, new Map(records));
  }
}
