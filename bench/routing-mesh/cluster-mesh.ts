/** A whole cluster, Docker's or tswarm's, whose services are containers that the `docker` command has created. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { optionsFor } from "../../src/model/encryption/network-encryption.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { HOSTS, type InnerPath, isInner, type Mesh, type Path } from "./mesh.js";
import { answeringTasks, type Call, outsideCall, PUBLISHED_PORT, TARGET_PORT } from "./traffic.js";

const [ENTRY, WORKER] = HOSTS;
const IMAGE = "bench:1";
const PUBLISH = ["--publish", `${PUBLISHED_PORT}:${TARGET_PORT}`];

export class ClusterMesh implements Mesh {
  readonly cluster: Cluster;
  readonly #isDocker: boolean;
  readonly #swarm: DockerSwarm;
  /** The service that has the port. */
  #published: string | undefined;

  constructor(cluster: Cluster, side: "docker" | "tswarm") {
    this.cluster = cluster;
    this.#isDocker = side === "docker";
    this.#swarm = new DockerSwarm(cluster);
  }

  async begin(): Promise<void> {
    const workers = this.cluster.hosts.slice(1).map(({ name }) => name);
    await (this.#isDocker ? this.#swarm.form([ENTRY], workers) : this.cluster.begin());
    const config = { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" };
    await this.cluster.engines.load(makeImage({ tags: [IMAGE], config }));
  }

  async open(path: Path): Promise<Call> {
    const call = await this.#create(path);
    // Docker has no preference, so its row is the mix of the paths to all tasks.
    const wanted = this.#isDocker ? call.tasks.length : 1;
    await this.cluster.until(`the path ${path} answers`, () => answeringTasks(call) === wanted);
    return call;
  }

  remove(): Promise<void> {
    return this.cluster.remove();
  }

  async #create(path: Path): Promise<Call> {
    if (path === "large") throw new Error("only data planes take the rows of nodes that do not exist");
    if (isInner(path)) return this.#createPair(path);
    // Each further port would slow Docker down. And a task that was called through another node still has sockets in
    // TIME_WAIT with the client's ports, whose timestamps would make some new connections wait.
    if (this.#published) await this.#docker("service", "rm", this.#published);
    this.#published = path;
    const isPreferring = path === "preferring";
    const label = isPreferring && !this.#isDocker ? ["--label", "tswarm.load-balancer.prefer=same-node"] : [];
    const tasks = await this.#createService(path, isPreferring ? HOSTS : [WORKER], ...PUBLISH, ...label);
    return outsideCall(this.cluster, path === "local" ? WORKER : ENTRY, tasks);
  }

  async #createPair(path: InnerPath): Promise<Call> {
    const options = Object.entries(path === "vip" ? {} : optionsFor(path)).map((option) => `--opt=${option.join("=")}`);
    await this.#docker("network", "create", "--driver", "overlay", ...options, path);
    const api = `${path}-api`;
    const [client] = await this.#createService(`${path}-caller`, [ENTRY], "--network", path);
    const tasks = await this.#createService(api, [WORKER], "--network", path);
    const prefix = await this.#docker("service", "inspect", "-f", "{{(index .Endpoint.VirtualIPs 0).Addr}}", api);
    return { client: client!, address: prefix.split("/")[0]!, port: TARGET_PORT, tasks };
  }

  /** @param hosts one of them, or all @returns the namespaces of the tasks */
  async #createService(name: string, hosts: readonly string[], ...flags: readonly string[]): Promise<string[]> {
    const placement = hosts.length > 1 ? ["--mode", "global"] : ["--constraint", `node.hostname==${hosts[0]}`];
    const create = ["service", "create", "--detach", "--no-resolve-image", "--name", name];
    await this.#docker(...create, ...placement, ...flags, IMAGE);
    return Promise.all(hosts.map((host) => this.#untilTask(name, host)));
  }

  async #untilTask(service: string, host: string): Promise<string> {
    const ask = async (path: string) => JSON.parse(await askEngine(this.cluster.engines.of(host).socket, "GET", path));
    let pid = 0;
    await this.cluster.until(`${service} runs on ${host}`, async () => {
      const containers = (await ask("/containers/json")) as readonly { Id: string; Names: readonly string[] }[];
      const container = containers.find(({ Names }) => Names[0]?.startsWith(`/${service}.`));
      if (container) pid = (await ask(`/containers/${container.Id}/json`)).State.Pid;
      return pid > 0;
    });
    return `/proc/${pid}/ns/net`;
  }

  #docker(...args: readonly string[]): Promise<string> {
    const socket = this.#isDocker ? [] : ["--host", `unix://${localSockets(this.cluster.socket).docker}`];
    return this.#swarm.docker(ENTRY, [...socket, ...args]);
  }
}
