/** The smallest mixed cluster: Docker on host "d", tswarm on host "t", and one task of the service "web" on each. */
import { once } from "node:events";
import { openSync, readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { connectTcp, Namespace, openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { until } from "../../scripts/fabric/poll.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { MovingHosts } from "./moving-hosts.js";
import type { Hosts } from "./with-hosts.js";

export const PAIR = ["d", "t"] as const;
export type PairHost = (typeof PAIR)[number];
/** The first host is the one that initializes a cluster of ours. */
export const PAIR_HOSTS: Hosts = { hosts: PAIR.toReversed(), clients: ["client"] };
export const PUBLISHED_PORT = 8080;

/** The page names the task's host, and /cgi-bin/client adds the address that the request came from. */
const FILES = {
  "/bin/serve": '#!/bin/sh\ntrap exit TERM\necho "$NODE" >/www/index.html\nhttpd -f -p 0.0.0.0:80 -h /www &\nwait\n',
  "/www/cgi-bin/client": '#!/bin/sh\nprintf "\\r\\n%s %s\\n" "$(cat /www/index.html)" "$REMOTE_ADDR"\n',
};
/** The limits suit an emulated machine. */
const LIMIT_MS = 600_000;
const REQUEST_TIMEOUT_MS = 10_000;

/** Where a request starts, and where it goes. */
export interface Route {
  /** The host "client", or the host in whose task the request starts. */
  readonly from: PairHost | "client";
  readonly address: string;
  readonly port: number;
  /** The request's Host header. */
  readonly host?: string;
}

export class MixedPair {
  readonly #cluster: Cluster;
  readonly #swarm: DockerSwarm;
  readonly #leader: PairHost;
  readonly #pids = new Map<PairHost, number>();

  private constructor(cluster: Cluster, swarm: DockerSwarm, leader: PairHost) {
    this.#cluster = cluster;
    this.#swarm = swarm;
    this.#leader = leader;
  }

  /** @param networks the flags of `docker network create` for each network of the service, by its name */
  static async start(
    cluster: Cluster,
    swarm: DockerSwarm,
    leader: PairHost,
    networks: Readonly<Record<string, readonly string[]>>,
  ): Promise<MixedPair> {
    const pair = new MixedPair(cluster, swarm, leader);
    await cluster.engines.load(makeImage({ tags: ["web:1"], files: FILES, config: { Cmd: ["serve"] } }));
    await pair.#form();
    for (const [name, flags] of Object.entries(networks)) {
      await pair.docker("network", "create", "--driver", "overlay", ...flags, name);
    }
    await pair.docker(
      ...["service", "create", "--detach", "--no-resolve-image", "--name", "web", "--mode", "global"],
      ...["--env", "NODE={{.Node.Hostname}}", "--publish", `${PUBLISHED_PORT}:80`],
      ...Object.keys(networks).flatMap((name) => ["--network", name]),
      "web:1",
    );
    await pair.untilRunning();
    return pair;
  }

  /** Runs `docker` against the manager, whichever kind it is. */
  docker(...args: readonly string[]): Promise<string> {
    const ours = ["--host", `unix://${localSockets(this.#cluster.socketOf("t")).docker}`];
    return this.#swarm.docker(this.#leader, [...(this.#leader === "t" ? ours : []), ...args]);
  }

  /** Moves the host "d" to tswarm or back, under our leader, and waits until its task runs again. */
  async move(direction: "host" | "back"): Promise<void> {
    const cluster = this.#cluster;
    if (direction === "host") await cluster.startWaiting("d");
    const tokenFile = (await cluster.joinFlags("t", "manager")).at(-1)!;
    const args = [direction, "--yes", "--token-file", tokenFile];
    const { status, output } = await new MovingHosts(cluster, this.#swarm).migrate("d", args);
    if (status !== 0) throw new Error(`migrate ${direction} ended with status ${status}:\n${output}`);
    await this.untilRunning();
  }

  /** Waits until each host has a container of the service, and notes which. */
  async untilRunning(): Promise<void> {
    for (const host of PAIR) {
      const ask = async (path: string) =>
        JSON.parse(await askEngine(this.#cluster.engines.of(host).socket, "GET", path));
      await this.until(`web runs on ${host}`, async () => {
        const containers = (await ask("/containers/json")) as { readonly Id: string; readonly Names: string[] }[];
        const web = containers.find(({ Names }) => Names[0]?.startsWith("/web."));
        if (web) this.#pids.set(host, (await ask(`/containers/${web.Id}/json`)).State.Pid);
        return web !== undefined;
      });
    }
  }

  /** Returns the route from outside to the published port of a host. */
  published(host: PairHost): Route {
    return { from: "client", address: this.#cluster.host(host).address, port: PUBLISHED_PORT };
  }

  /** Returns the routes from each task to the service's virtual IP on a network, as the task's own resolver gives it. */
  async virtual(network: string): Promise<readonly Route[]> {
    const routes: Route[] = [];
    for (const from of PAIR) {
      await this.until(`web.${network} resolves on ${from}`, async () => {
        const answer = await this.inTask(from, "nslookup", "-type=a", `web.${network}.`, "127.0.0.11").catch(() => "");
        const [, address] = /^Name:.*\nAddress: (\S+)/m.exec(answer) ?? [];
        if (address) routes.push({ from, address, port: 80 });
        return address !== undefined;
      });
    }
    return routes;
  }

  /** Runs a command of BusyBox in the container of a host. */
  async inTask(host: PairHost, ...command: readonly string[]): Promise<string> {
    const target = ["--target", String(this.#pids.get(host)), "--net", "--mount"];
    const child = this.#cluster.spawn("client", ["nsenter", ...target, "/bin/busybox", ...command]);
    const [output, [status]] = await Promise.all([text(child.stdout!), once(child, "close")]);
    if (status !== 0) throw new Error(`${command.join(" ")} failed on ${host}: ${output}`);
    return output;
  }

  /** Sends one request on a new connection. @returns the page, or "error: …" */
  async get({ from, address, port, host }: Route, path = "/"): Promise<string> {
    using namespace =
      from === "client"
        ? openNamespace(this.#cluster.host(from).namespace)
        : new Namespace(from, openSync(`/proc/${this.#pids.get(from)}/ns/net`, "r"));
    const connection = connectTcp(namespace, { address, port });
    const timer = setTimeout(() => connection.destroy(new Error("no answer")), REQUEST_TIMEOUT_MS);
    try {
      await once(connection, "connect");
      connection.write(`GET ${path} HTTP/1.0\r\n${host ? `Host: ${host}\r\n` : ""}\r\n`);
      return (await text(connection)).trim().split("\n").at(-1)!;
    } catch (error) {
      return `error: ${(error as Error).message}`;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Sends requests one after the other. @returns the different answers, sorted */
  async answers(route: Route, count: number, path = "/"): Promise<readonly string[]> {
    const answers = new Set<string>();
    for (let sent = 0; sent < count; sent++) answers.add(await this.get(route, path));
    return [...answers].sort();
  }

  /** Waits until the tasks of both hosts answer by a route. */
  async untilBothAnswer(route: Route): Promise<void> {
    let last: readonly string[] = [];
    await this.until(`both tasks answer ${route.from} at ${route.address}:${route.port}`, async () => {
      last = await this.answers(route, PAIR.length);
      return last.join() === PAIR.join();
    }).catch((error: Error) => {
      throw new Error(`${error.message}; the last answers: ${last.join(", ")}`);
    });
  }

  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    return until(what, holds, { limitMs: LIMIT_MS, intervalMs: 500 });
  }

  async #form(): Promise<void> {
    const cluster = this.#cluster;
    const swarm = this.#swarm;
    if (this.#leader === "t") {
      await cluster.startDaemon("t");
      const tokenFile = (await cluster.joinFlags("t", "worker")).at(-1)!;
      await swarm.join("d", "t", readFileSync(tokenFile, "utf8").trim());
      return;
    }
    await swarm.init("d");
    await cluster.startWaiting("t");
    const joinToken = await swarm.token("d", "worker");
    await new NodeClient(cluster.nodeSocketOf("t")).join({ remoteAddrs: [cluster.remoteAddress("d")], joinToken });
  }
}
