/** A service with a task on every host, and the hosts whose tasks get new connections. It needs no manager once it runs. */
import type { Socket } from "node:net";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { resolveIn } from "../../src/agent/probe/dns-probe.js";
import { BUILD } from "../../src/host/installation.js";
import { virtualIp } from "../deployments/request-load.js";
import { running } from "./with-cluster.js";

const SERVER = [process.execPath, join(BUILD, "../test/cluster/node-name-server.mjs")];
/** How long a poll waits for an answer. A slow one only makes it poll again. */
const POLL_TIMEOUT_MS = 2000;
/** The same for an answer that must come. */
const TIMEOUT_MS = 120_000;

/** Sends a request. @returns the answering host, or the error */
export function ask(socket: Socket, timeoutMs = TIMEOUT_MS): Promise<string> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, timeoutMs, "no answer");
    const finish = (outcome: string) => {
      clearTimeout(timer);
      resolve(outcome);
    };
    socket.once("data", (data) => finish(String(data)));
    socket.on("error", (error: NodeJS.ErrnoException) => finish(error.code ?? error.message));
    socket.write("?");
  });
}

export class Rotation {
  readonly #cluster: Cluster;
  #taskIds: ReadonlyMap<string, string> = new Map();
  readonly #virtualIp: string;
  readonly #isPublished: boolean;

  /** Creates the service "web" on the network "shop", which must exist. @param flags more flags of `service create` */
  constructor(cluster: Cluster, flags: readonly string[] = ["--publish", "8080:80"]) {
    this.#cluster = cluster;
    cluster.control([
      ...["service", "create", "--name", "web", "--mode", "global", "--network", "shop"],
      ...["--env", "NODE_NAME={{.Node.Hostname}}", ...flags, "--", ...SERVER],
    ]);
    this.findTasks();
    this.#virtualIp = virtualIp(cluster, "web");
    this.#isPublished = flags.includes("--publish");
  }

  /** Asks the manager which tasks run, as is needed after an update. */
  findTasks(): void {
    this.#taskIds = new Map(running(this.#cluster, "web").map(({ node, id }) => [node, id]));
  }

  kill(host: string): void {
    process.kill(taskProcess(this.#taskIds.get(host)!), "SIGKILL");
  }

  /** Connects from the host "client" to the published port of a host. */
  connectTo(host: string): Socket {
    using namespace = openNamespace(this.#cluster.host("client").namespace);
    return connectTcp(namespace, { address: this.#cluster.host(host).address, port: 8080 });
  }

  /** Connects from the task of a host to the virtual IP. */
  connectFrom(host: string): Socket {
    using sandbox = openNamespace(sandboxOfTask(this.#taskIds.get(host)!));
    return connectTcp(sandbox, { address: this.#virtualIp, port: 80 });
  }

  /** Returns a connection through one host to the task of another. */
  async hold(entry: string, host: string, way: "connectTo" | "connectFrom" = "connectTo"): Promise<Socket> {
    let socket: Socket | undefined;
    await this.#cluster.until(`${entry} connects to ${host}`, async () => {
      socket?.destroy();
      socket = this[way](entry);
      return (await ask(socket, POLL_TIMEOUT_MS)) === host;
    });
    return socket!;
  }

  /** Sends requests on a connection until it fails. @returns the error */
  async untilReset(socket: Socket): Promise<string> {
    let outcome = "";
    await this.#cluster.until("a connection is reset", async () => {
      outcome = await ask(socket);
      return !this.#taskIds.has(outcome);
    });
    return outcome;
  }

  /**
   * Waits until the published port, the virtual IP and DNS lead to the tasks of exactly these hosts, as each of the entries sees them.
   * @param addresses the number of tasks in DNS, if not all of them get traffic
   * @param reachesItself whether the virtual IP leads each task to itself, as it does while all are unhealthy
   */
  async until(
    entries: readonly string[],
    hosts: readonly string[],
    addresses = hosts.length,
    reachesItself = false,
  ): Promise<void> {
    for (const entry of entries) {
      const wanted = { port: this.#isPublished ? hosts : [], virtualIp: reachesItself ? [entry] : hosts, addresses };
      const isWanted = (seen: unknown) => isDeepStrictEqual(seen, wanted);
      const what = `${entry} uses the tasks of ${hosts.join(", ")}`;
      await untilSeen(what, () => this.#look(entry), isWanted, this.#cluster.polling);
    }
  }

  async #look(entry: string): Promise<object> {
    using sandbox = openNamespace(sandboxOfTask(this.#taskIds.get(entry)!));
    const [port, virtualIp, addresses] = await Promise.all([
      this.#isPublished ? this.#answers(() => this.connectTo(entry)) : [],
      this.#answers(() => this.connectFrom(entry)),
      resolveIn(sandbox.fd, "tasks.web", POLL_TIMEOUT_MS),
    ]);
    return { port, virtualIp, addresses: addresses?.length };
  }

  /** Opens two rounds of connections. @returns the distinct answers */
  async #answers(connect: () => Socket): Promise<readonly string[]> {
    const sockets = Array.from({ length: 2 * this.#taskIds.size }, connect);
    const answers = await Promise.all(sockets.map((socket) => ask(socket, POLL_TIMEOUT_MS)));
    for (const socket of sockets) socket.destroy();
    return [...new Set(answers)].sort();
  }
}
