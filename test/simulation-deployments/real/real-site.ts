/** One stack on a real cluster, with the real clients. Drains, prunes and elections reach its neighbours too. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, linkSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { openConnection } from "../../../src/client/open-connection.js";
import { BUILD } from "../../../src/host/installation.js";
import { localSockets } from "../../../src/model/nodes/local-sockets.js";
import type { Connection } from "../../../src/operations/connection.js";
import { listServices, listTasks } from "../../../src/operations/objects.js";
import { patientConnection } from "../../../src/operations/patient-connection.js";
import type { Client } from "../application.js";
import type { Command, Observer, Site } from "../site.js";
import { HOSTS } from "../story.js";
import { tryPath, tryPort } from "./doors.js";
import { Witness } from "./witness.js";

/** What the stacks of a cluster share. */
export interface Bed {
  readonly cluster: Cluster;
  readonly disturbances: Site["disturbances"];
  readonly observers: Set<Observer>;
}

const LOOK_MS = 1000;
/** About the time between two writes of a deployment. */
const WRITE_MS = 150;

export class RealSite implements Site {
  readonly stack: string;
  readonly port: number;
  readonly directory: string;
  readonly connection: Connection;
  readonly disturbances: Site["disturbances"];
  readonly now = Date.now;
  readonly sleep = sleep;
  readonly #bed: Bed;
  readonly #witness: Witness;
  readonly #closing = new AbortController();
  #observer: Observer | undefined;
  #watching: Promise<void> | undefined;

  constructor(bed: Bed, number: number) {
    this.#bed = bed;
    this.stack = `shop${number}`;
    this.port = 10_000 + number;
    this.directory = join(bed.cluster.directory, this.stack);
    mkdirSync(this.directory);
    this.#witness = new Witness(join(this.directory, "witness"));
    this.disturbances = bed.disturbances;
    const connection = openConnection({ kind: "unix", path: bed.cluster.socket }, { timeoutMs: 30_000 });
    this.connection = patientConnection(connection, { now: Date.now, signal: this.#closing.signal });
  }

  /** With the same path, a renamed service would have to wait until its predecessor has stopped. */
  mountsOf(service: string): readonly string[] {
    const path = `${this.#witness.path}-${service}`;
    if (!existsSync(path)) linkSync(this.#witness.path, path);
    return [`${path}:/witness`];
  }

  observe(observer: Observer, passwords: readonly string[]): void {
    this.#observer = observer;
    this.#bed.observers.add(observer);
    this.#watching = this.#watch(observer, passwords);
  }

  async look(): ReturnType<Site["look"]> {
    const [services, tasks] = await Promise.all([listServices(this.connection), listTasks(this.connection)]);
    this.#witness.tell(this.#observer!);
    const isOwn = (name = ""): boolean => name.startsWith(`${this.stack}_`);
    const own = {
      services: services.filter(({ spec }) => isOwn(spec?.annotations?.name)),
      tasks: tasks.filter(({ serviceAnnotations }) => isOwn(serviceAnnotations?.name)),
    };
    if (!own.services.some(({ spec }) => spec?.endpoint?.ports.length)) this.#observer!.tried("port", "absent");
    return own;
  }

  run(client: Client, words: readonly string[], host: string = HOSTS[0]!): Command {
    const socket = this.#bed.cluster.socketOf(host);
    const env = {
      PATH: process.env.PATH,
      HOME: this.directory,
      TSWARM_HOST: socket,
      DOCKER_HOST: `unix://${localSockets(socket).docker}`,
    };
    const main = join(BUILD, "src/cli/main.js");
    const [program, ...args] = [...(client === "docker" ? ["docker"] : [process.execPath, main]), ...words];
    const child = spawn(program!, args, { env, stdio: ["ignore", "pipe", "pipe"] });
    const chunks: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => chunks.push(chunk));
    return {
      status: once(child, "close").then(([status]) => status ?? undefined),
      output: () => Buffer.concat(chunks).toString(),
      kill: () => void child.kill("SIGKILL"),
    };
  }

  async pruneVolumes(): Promise<void> {
    for (const host of HOSTS) {
      const command = this.run("docker", ["volume", "prune", "--force", "--all"], host);
      await command.status;
      for (const name of command.output().match(/^shop\w+$/gm) ?? [])
        for (const observer of this.#bed.observers) observer.volumeRemoved(name, host);
    }
  }

  async changeLeader(afterWrites: number): Promise<void> {
    const { cluster } = this.#bed;
    const leader = await cluster.untilLeader();
    await sleep(afterWrites * WRITE_MS);
    cluster.killManager(leader);
    // Only a leader answers this.
    const isBack = async (): Promise<boolean> =>
      (await cluster.outcomeMeanwhile(["ingress", "inspect"], leader)).status === 0;
    await cluster.until(`the manager of ${leader} is back`, isBack);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#watching;
    this.connection.close();
  }

  async #watch(observer: Observer, passwords: readonly string[]): Promise<void> {
    const { cluster } = this.#bed;
    while (!this.#closing.signal.aborted) {
      this.#witness.tell(observer);
      await Promise.all([
        tryPath(cluster, this, passwords, observer),
        tryPort(cluster, this, observer),
        sleep(LOOK_MS),
      ]);
    }
  }
}
