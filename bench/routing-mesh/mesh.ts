/** Two hosts with engines, and an outside client. The only task of a published service runs on the second host. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import type { LoadBalancerName } from "../../ipvs/choose.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";

/** What programs the kernel: dockerd in Swarm mode, or tswarmd. */
export type Side = "docker" | "tswarm";
/** A round of traffic.c: Gbit/s in each direction, and round trips and connections a second. */
export type Rates = Readonly<Record<"upload" | "download" | "roundTrips" | "connections", number>>;

interface Node {
  readonly Description: { readonly Engine: { readonly Labels?: Readonly<Record<string, string>> } };
}

/** The compiled traffic.c. */
export const TRAFFIC: string = join(BUILD, "routing-mesh-traffic");

const ENTRY = "host1";
const WORKER = "host2";
const IMAGE = "bench:1";
const PUBLISHED_PORT = "8080";
const TARGET_PORT = "80";
const LIMIT_MS = 600_000;

export class Mesh {
  readonly #side: Side;
  readonly #cluster: Cluster;
  #taskPid = 0;

  constructor(side: Side) {
    this.#side = side;
    this.#cluster = Cluster.prepare({
      tag: `m${side.slice(0, 4)}`,
      hosts: [ENTRY, WORKER],
      clients: ["client"],
      isClientInLan: true,
      engines: {},
      timeoutMs: LIMIT_MS,
    });
  }

  /** Forms the cluster, creates the service, and waits until its port answers. */
  async begin(): Promise<void> {
    const cluster = this.#cluster;
    const swarm = new DockerSwarm(cluster);
    const isDocker = this.#side === "docker";
    await (isDocker ? swarm.form([ENTRY], [WORKER]) : cluster.begin());
    const engine = cluster.engines.of(WORKER);
    await engine.load(makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } }));
    await swarm.docker(ENTRY, [
      ...(isDocker ? [] : ["--host", `unix://${localSockets(cluster.socket).docker}`]),
      ...["service", "create", "--detach", "--no-resolve-image", "--name", "web"],
      ...["--constraint", `node.hostname==${WORKER}`, "--publish", `${PUBLISHED_PORT}:${TARGET_PORT}`, IMAGE],
    ]);
    const ask = async (path: string) => JSON.parse(await askEngine(engine.socket, "GET", path));
    await cluster.until("the task runs", async () => {
      const [container] = (await ask("/containers/json")) as readonly { readonly Id: string }[];
      if (container) this.#taskPid = (await ask(`/containers/${container.Id}/json`)).State.Pid;
      return this.#taskPid > 0;
    });
    await this.#untilAnswered();
  }

  /** Makes tswarm's nodes use a driver, and waits until the port answers through it. */
  async useDriver(driver: LoadBalancerName): Promise<void> {
    const cluster = this.#cluster;
    const isUsed = async () => {
      const nodes = JSON.parse(
        await askEngine(localSockets(cluster.socket).docker, "GET", "/nodes"),
      ) as readonly Node[];
      return nodes.every(({ Description }) => Description.Engine.Labels?.["tswarm.load-balancer"] === driver);
    };
    if (await isUsed()) return;
    cluster.control(["update", "--load-balancer", driver]);
    await cluster.until(`all nodes use ${driver}`, isUsed);
    await this.#untilAnswered();
  }

  /** Measures while all programs of the hosts are stopped, so that only the kernel's path counts. */
  measure(rounds: number): readonly Rates[] {
    this.#signalHosts("SIGSTOP");
    try {
      const lines = execFileSync(TRAFFIC, this.#trafficArguments(rounds), { encoding: "utf8" }).trim().split("\n");
      return lines.map((line) => JSON.parse(line) as Rates);
    } finally {
      this.#signalHosts("SIGCONT");
    }
  }

  remove(): Promise<void> {
    return this.#cluster.remove();
  }

  #untilAnswered(): Promise<void> {
    return this.#cluster.until("the port answers", () => spawnSync(TRAFFIC, this.#trafficArguments(0)).status === 0);
  }

  #trafficArguments(rounds: number): readonly string[] {
    const namespaces = [`/run/netns/${this.#cluster.host("client").namespace}`, `/proc/${this.#taskPid}/ns/net`];
    return [...namespaces, this.#cluster.host(ENTRY).address, PUBLISHED_PORT, TARGET_PORT, String(rounds)];
  }

  #signalHosts(signal: NodeJS.Signals): void {
    for (const { namespace } of this.#cluster.hosts) {
      const pids = execFileSync("ip", ["netns", "pids", namespace], { encoding: "utf8" }).match(/\d+/g) ?? [];
      // A short command of a daemon may have ended meanwhile, so the status is ignored.
      spawnSync("kill", ["-s", signal, ...pids]);
    }
  }
}
