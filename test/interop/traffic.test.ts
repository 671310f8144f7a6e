/** Tasks on nodes of both kinds find and reach each other, whichever kind leads. The host "d" is Docker's. */
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { MixedManagers } from "./mixed-managers.js";
import { withHosts } from "./with-hosts.js";

const HOSTS = ["d", "t", "u"];
const IMAGE = "traffic:1";
/** It ends at once on SIGTERM, so a request fails unless every node has stopped sending them by then. */
const SERVE = `trap exit TERM; mkdir /www; hostname >/www/index.html; httpd -f -p 0.0.0.0:80 -h /www & wait`;
const LOAD = `while [ ! -e /stop ]; do timeout 30 wget -qO- tasks.web 2>&1 || date; sleep 0.1; done >/load; mv /load /done`;

class Traffic extends MixedManagers {
  readonly #cluster: Cluster;
  readonly #swarm: DockerSwarm;
  readonly #clients = new Map<string, string>();

  constructor(cluster: Cluster, swarm: DockerSwarm) {
    super(cluster, swarm);
    this.#cluster = cluster;
    this.#swarm = swarm;
  }

  async findClients(): Promise<void> {
    for (const host of HOSTS) {
      await this.#cluster.until(`the client runs on ${host}`, async () => {
        this.#clients.set(host, await this.#swarm.docker(host, ["ps", "--quiet", "--filter", "name=client"]));
        return this.#clients.get(host) !== "";
      });
    }
  }

  /** Runs a script in the client's container on a host. */
  shell(host: string, script: string, ...flags: readonly string[]): Promise<string> {
    return this.#swarm.docker(host, ["exec", ...flags, this.#clients.get(host)!, "sh", "-c", script]);
  }

  /** Waits until the lines that a script prints are these, in any order and number. */
  async untilLines(host: string, script: string, wanted: readonly string[]): Promise<void> {
    const look = () => this.shell(host, `(${script}) 2>&1 | sort -u`);
    const isWanted = (output: string) => output === wanted.join("\n");
    await untilSeen(`on ${host}, ${script} prints ${wanted}`, look, isWanted, this.#cluster.polling);
  }

  /** Waits until the web tasks of these hosts, and no others, answer at every name and address. */
  async untilServedBy(hosts: readonly string[]): Promise<void> {
    const pages = hosts.map((host) => `web-${host}`);
    const each = (name: string) =>
      `for ip in $(nslookup -type=a ${name}. | awk '/^Address/ && !/127.0.0.11/ {print $2}'); do timeout 2 wget -qO- $ip; done`;
    for (const host of hosts) {
      await this.untilLines(host, `${each("tasks.web")}; ${each("tasks.site")}`, pages);
      await this.untilLines(host, pages.map((name) => `timeout 2 wget -qO- ${name}`).join(";"), pages);
      // Docker's own load balancer needs IPVS, which not every kernel has.
      if (host === "d") continue;
      for (const target of ["web", "site", `${this.#cluster.host(host).address}:8080`])
        await this.untilLines(host, `for i in 1 2 3 4 5 6; do timeout 2 wget -qO- ${target}; done`, pages);
    }
  }

  /** Waits until every web task has been replaced and the update is complete. */
  async replaceTasks(): Promise<void> {
    const containers = () => Promise.all(HOSTS.map((h) => this.#swarm.docker(h, ["ps", "-q", "--filter", "name=web"])));
    const before = await containers();
    await this.run("t", "service", "update", "--force", "--detach", "--no-resolve-image", "web");
    await this.#cluster.until("the web tasks are replaced", async () =>
      (await containers()).every((ids, index) => ids !== "" && !ids.includes(before[index]!)),
    );
    await this.untilServedBy(HOSTS);
  }

  untilKnowsPeers(host: string): Promise<void> {
    const node = new NodeClient(this.#cluster.nodeSocketOf(host));
    const knows = async () => (await node.info().catch(() => undefined))?.knowsPeers === true;
    return this.#cluster.until(`${host} knows its peers`, knows);
  }
}

test("names, virtual IPs and published ports work across both kinds, and no request is lost when tasks, keys or leaders change", (t) =>
  withHosts(t, "it", { hosts: HOSTS }, async (cluster, swarm) => {
    const traffic = new Traffic(cluster, swarm);
    // On a busy machine a restart outlasts the default, and the node's tasks would be replaced.
    await swarm.init("d", "--dispatcher-heartbeat", "60s");
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
    for (const host of ["t", "u"]) await traffic.joinDocker(host, "d");
    for (const host of ["t", "u"]) await traffic.untilKnowsPeers(host);
    await traffic.run("d", "network", "create", "--driver", "overlay", "--attachable", "shop");
    const create = ["service", "create", "--detach", "--no-resolve-image", "--mode", "global"];
    await traffic.run(
      ...["d", ...create, "--name", "web", "--network", "name=shop,alias=site", "--publish", "8080:80"],
      ...["--hostname", "web-{{.Node.Hostname}}", "--health-cmd", "wget -qO- 127.0.0.1", "--health-interval", "2s"],
      ...[IMAGE, "sh", "-c", SERVE],
    );
    await traffic.run("d", ...create, "--name", "client", "--network", "shop", "--init", IMAGE, "sleep", "3600");
    await traffic.findClients();
    await traffic.untilServedBy(HOSTS);

    t.log("an agent is away until Docker has dropped its rows");
    await cluster.stopDaemon("u");
    await traffic.untilLines("d", "nslookup -type=a tasks.web. | grep -c '^Name'", ["2"]);
    await cluster.startDaemon("u");
    await traffic.untilKnowsPeers("u");
    await traffic.untilServedBy(HOSTS);
    for (const host of HOSTS) await traffic.shell(host, LOAD, "--detach");

    t.log("Docker leads: a standalone container, and an update");
    await traffic.run("d", "run", "-d", "--name", "alone", "-h", "one", "--network", "shop", IMAGE, "sh", "-c", SERVE);
    await traffic.untilLines("u", "timeout 2 wget -qO- alone", ["one"]);
    await traffic.until("d", ["node", "promote", "t"]);
    await traffic.untilStatuses(["d", "t"], { d: "Leader", t: "Reachable", u: "" });
    await traffic.replaceTasks();

    t.log("tswarm leads: new keys, and an update");
    await traffic.until("d", ["node", "demote", "d"]);
    await traffic.untilStatuses(["t"], { d: "", t: "Leader", u: "" });
    await traffic.untilDockerWorker("d");
    // Docker's key for sending is then one that was made here.
    for (const _ of [1, 2]) {
      await traffic.rotateKeys("t");
      await traffic.untilServedBy(HOSTS);
    }
    await traffic.replaceTasks();

    t.log("Docker leads again");
    await traffic.until("t", ["node", "promote", "d"]);
    await traffic.untilStatuses(["t", "d"], { d: "Reachable", t: "Leader", u: "" });
    await traffic.until("t", ["node", "demote", "t"]);
    await traffic.untilStatuses(["d"], { d: "Leader", t: "", u: "" });
    await traffic.untilServedBy(HOSTS);

    const stopLoad = async (host: string) => {
      const lines = await traffic.shell(host, "touch /stop; until [ -e /done ]; do sleep 0.1; done; sort -u /done");
      t.deepEqual(lines.split("\n"), ["web-d", "web-t", "web-u"], `the answers on ${host}`);
    };
    t.log("a node leaves");
    await stopLoad("u");
    await new NodeClient(cluster.nodeSocketOf("u")).leave();
    await traffic.untilServedBy(["d", "t"]);
    for (const host of ["d", "t"]) await stopLoad(host);
  }));
