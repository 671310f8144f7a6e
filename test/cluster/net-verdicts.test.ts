/**
 * Breaks one thing at a time in a real cluster, in an order that TEST_SEED decides. What `tsctl net check CLIENT PORT`
 * and `tsctl net inspect` say is compared with the connections of a real client.
 */
import { once } from "node:events";
import { readlinkSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { sandboxNamespace } from "../../overlay/names.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { checksJson } from "../../src/cli/net/path/render.js";
import { seededRandom } from "../chance.js";
import { running, STEADY_LEADER, withCluster } from "./with-cluster.js";

/** The service has a task on each of the last two, so the first has only tunnels, and the others have both paths. */
const HOSTS = ["host1", "host2", "host3"] as const;
const CLIENT = "203.0.113.7";
const PORT = 8080;
const WELL = /^web is reachable on all 3 nodes\.$/;
const BANS = "crowdsec-blacklists-0";
/** Round robin takes so many connections in a row to every task. */
const CONNECTIONS = 4;

/** SIGUSR2 closes its listener, and opens it again. */
const SERVER = `
  const server = require("net").createServer((socket) => socket.on("error", () => {}).end("hello"));
  const toggle = () => (server.listening ? server.close() : server.listen(80, "0.0.0.0"));
  process.on("SIGUSR2", toggle);
  setInterval(() => {}, 1e6);
  toggle();`;

interface Scene {
  readonly cluster: Cluster;
  /** The host to break, which has a task. */
  readonly host: string;
  /** The name of its task, and the addresses of that and of the ingress sandbox on the gateway bridge. */
  readonly task: string;
  readonly taskAddress: string;
  readonly sandboxAddress: string;
  /** Runs commands on the host. */
  readonly shell: (...commands: readonly string[]) => string;
}

interface Fault {
  /** Breaks something. @returns what repairs it */
  readonly cause: (scene: Scene) => Promise<() => unknown> | (() => unknown);
  /** The hosts at which the client fails. */
  readonly failing: (scene: Scene) => readonly string[];
  /** One step of `net check`, as "NODE STEP RESULT: FOUND". */
  readonly found: (scene: Scene) => RegExp;
  /** The first line of `net inspect`, if that is no problem. It knows nothing of this one client. */
  readonly overview?: RegExp;
}

/** Runs a script on the host. @param undo the script that repairs it */
function byScript(script: (scene: Scene) => string, undo: (scene: Scene) => string): Fault["cause"] {
  return (scene) => {
    scene.shell(script(scene));
    return () => scene.shell(undo(scene));
  };
}

function inDockerUser(rule: (scene: Scene) => string, before: (scene: Scene) => string = () => ""): Fault["cause"] {
  return byScript(
    (scene) => `${before(scene)}\niptables-nft -I DOCKER-USER ${rule(scene)} -j DROP`,
    (scene) => `iptables-nft -D DOCKER-USER ${rule(scene)} -j DROP`,
  );
}

const WALL = "table ip wall { chain in { type filter hook input priority 0; udp dport 4789 drop; }; }";

/** Waits for the nodes' own probes, which take about a second to find it. */
async function blockTunnels(cluster: Cluster, host: string): Promise<() => unknown> {
  cluster.run(host, ["nft", WALL]);
  await cluster.until("the probes of all nodes get no answer", async () => {
    const { stdout } = await cluster.outcomeMeanwhile(["net", "members"]);
    return stdout.includes("0/2 reachable") && !stdout.includes("2/2 reachable");
  });
  return () => cluster.run(host, ["nft", "delete table ip wall"]);
}

const onlyThere = ({ host }: Scene) => [host];

const FAULTS: Readonly<Record<string, Fault>> = {
  "the tunnels of the node without a task": {
    cause: ({ cluster }) => blockTunnels(cluster, "host1"),
    failing: () => ["host1"],
    found: () => /^host1 tunnel failed: from host1 to host\d: blocked by nft ip wall: rule 1 of chain in$/,
  },
  "the tunnels of a node with a task, which the others avoid": {
    cause: ({ cluster, host }) => blockTunnels(cluster, host),
    failing: () => [],
    found: ({ host }) =>
      new RegExp(`^host1 tunnel warning: from host1 to ${host}: blocked by .*, so the tasks there get no`),
  },
  "a route to the task": {
    cause: byScript(
      ({ taskAddress }) => `ip route add prohibit ${taskAddress}`,
      ({ taskAddress }) => `ip route del prohibit ${taskAddress}`,
    ),
    failing: onlyThere,
    found: ({ host, task }) => new RegExp(`^${host} route failed: for the connections to ${task}: .* with EACCES$`),
  },
  "a ban of the task's address, on the direct path": {
    cause: inDockerUser(({ taskAddress }) => `-d ${taskAddress}`),
    failing: onlyThere,
    found: ({ host, task, taskAddress }) =>
      new RegExp(
        `^${host} firewall failed: for the connections to ${task}: .* -A DOCKER-USER -d ${taskAddress}/32 -j DROP$`,
      ),
  },
  "a ban of the task's answers": {
    cause: inDockerUser(({ taskAddress }) => `-s ${taskAddress}`),
    failing: onlyThere,
    found: ({ host }) => new RegExp(`^${host} firewall failed: .* -A DOCKER-USER -s .*, which stops the answers$`),
  },
  "a ban of the ingress sandbox's address in an IP set, on the longer path": {
    cause: inDockerUser(
      () => "-m set --match-set sandbox dst",
      ({ sandboxAddress }) => `ipset create sandbox hash:ip; ipset add sandbox ${sandboxAddress}`,
    ),
    failing: onlyThere,
    found: ({ host, task }) =>
      new RegExp(`^${host} firewall failed: for the connections to (?!${task}).*--match-set sandbox dst`),
  },
  "a ban of the client by CrowdSec": {
    cause: byScript(
      () => `ipset add ${BANS} ${CLIENT} timeout 600`,
      () => `ipset del ${BANS} ${CLIENT}`,
    ),
    failing: onlyThere,
    found: ({ host }) => new RegExp(`^${host} firewall failed: blocked by .* --match-set ${BANS} src .*-j DROP$`),
    overview: WELL,
  },
  "a ban of the port at the ingress of the device": {
    cause: byScript(
      () =>
        `nft 'table netdev ban { chain i { type filter hook ingress device eth0 priority -500; tcp dport ${PORT} drop; }; }'`,
      () => "nft delete table netdev ban",
    ),
    failing: onlyThere,
    found: ({ host }) => new RegExp(`^${host} firewall failed: blocked by nft netdev ban: tcp dport ${PORT} drop$`),
  },
  "a list without the client": {
    cause: async ({ cluster }) => {
      await cluster.controlMeanwhile(["service", "update", "--allow-from-add", "198.51.100.0/24", "web"]);
      return () => cluster.controlMeanwhile(["service", "update", "--label-rm", "tswarm.allow-from", "web"]);
    },
    failing: () => HOSTS,
    found: () => /^host1 list failed: .* does not allow 203.0.113.7 on port 8080$/,
    overview: /^web is reachable on all 3 nodes, for the clients that are allowed\.$/,
  },
  "a listener": {
    cause: ({ cluster, host }) => {
      const [pid] = cluster.taskProcesses(host).filter((one) => readlinkSync(`/proc/${one}/exe`) === process.execPath);
      const toggle = () => process.kill(pid!, "SIGUSR2");
      toggle();
      return toggle;
    },
    failing: () => HOSTS,
    found: ({ task }) => new RegExp(`^host1 listener failed: nothing in ${task} listens on port 80/tcp$`),
  },
  "a daemon": {
    cause: async ({ cluster, host }) => {
      await cluster.stopDaemon(host);
      return () => cluster.startDaemon(host);
    },
    failing: () => [],
    found: ({ host }) => new RegExp(`^${host} route unknown: routes and firewall were not read`),
  },
};

/** The rules of an engine, and those of CrowdSec's firewall bouncer with `iptables_chains: [DOCKER-USER]`. */
const FIREWALL = `
  iptables-nft -N DOCKER-USER; iptables-nft -A FORWARD -j DOCKER-USER
  ipset create ${BANS} hash:net timeout 300; ipset add ${BANS} 192.0.2.0/24 timeout 0
  iptables-nft -N CROWDSEC_CHAIN; iptables-nft -I DOCKER-USER -j CROWDSEC_CHAIN
  iptables-nft -I CROWDSEC_CHAIN -m set --match-set ${BANS} src -j DROP -m comment --comment "CrowdSec: cscli"`;

function sceneOf(cluster: Cluster, host: string): Scene {
  const { id, slot } = running(cluster, "web").find(({ node }) => node === host)!;
  const shell = (...commands: readonly string[]) => cluster.run(host, ["sh", "-ec", commands.join("\n")]);
  const addressOf = (sandboxId: string) =>
    /172\.18\.\d+\.\d+/.exec(shell(`ip -n ${sandboxNamespace(cluster.nodeId(host), sandboxId)} -4 -brief address`))![0];
  return {
    cluster,
    host,
    shell,
    task: `web.${slot}`,
    taskAddress: addressOf(id),
    sandboxAddress: addressOf("ingress"),
  };
}

/** Returns the hosts at which one of the client's connections gets no answer. */
async function failingHosts(cluster: Cluster): Promise<readonly string[]> {
  using namespace = openNamespace(cluster.host("client").namespace);
  const isServed = async (host: string): Promise<boolean> => {
    for (let count = 0; count < CONNECTIONS; count++) {
      const socket = connectTcp(
        namespace,
        { address: cluster.host(host).address, port: PORT },
        { address: CLIENT, port: 0 },
      );
      // The kernel would send the SYN again after a second, and the host might then choose another task.
      const signal = AbortSignal.timeout(900);
      const isAnswered = await once(socket, "data", { signal }).then(
        () => true,
        () => false,
      );
      socket.destroy();
      if (!isAnswered) return false;
    }
    return true;
  };
  const served = await Promise.all(HOSTS.map(isServed));
  return HOSTS.filter((_, at) => !served[at]);
}

async function check(cluster: Cluster) {
  const { status, stdout } = await cluster.outcomeMeanwhile(["net", "check", CLIENT, String(PORT), "--format", "json"]);
  const { checks } = JSON.parse(stdout) as { checks: ReturnType<typeof checksJson> };
  const found = checks.flatMap(({ node, steps }) =>
    steps.flatMap(({ step, result, found: text }) => (result === "ok" ? [] : `${node} ${step} ${result}: ${text}`)),
  );
  const nodesWith = (...results: readonly string[]) =>
    checks.flatMap(({ node, steps }) => (steps.some(({ result }) => results.includes(result)) ? node : []));
  return { status, found: found.join("\n"), failed: nodesWith("failed"), doubted: nodesWith("failed", "unknown") };
}

/** Returns the first line of the overview. */
async function inspect(cluster: Cluster): Promise<string> {
  return (await cluster.outcomeMeanwhile(["net", "inspect", "web"])).stdout.split("\n")[0]!;
}

test("net check and net inspect never say that a port works at which a real client fails", async (t) => {
  const random = seededRandom();
  const order = Object.entries(FAULTS)
    .map(([name, fault]) => ({ name, fault, host: HOSTS[random() < 0.5 ? 1 : 2], rank: random() }))
    .sort((a, b) => a.rank - b.rank);
  const setting = { hosts: HOSTS, clients: ["client"], isClientInLan: true, daemonArguments: STEADY_LEADER };
  await withCluster(t, "nv", setting, async (cluster) => {
    cluster.run("client", ["ip", "address", "add", CLIENT, "dev", "lo"]);
    for (const host of HOSTS)
      cluster.run(host, ["sh", "-ec", `ip route add default via ${cluster.host("client").address}${FIREWALL}`]);
    // A daemon that is stopped must not cost its node the task.
    cluster.control(["update", "--dispatcher-heartbeat", "60s"]);
    const placement = ["--replicas", "2", "--replicas-max-per-node", "1", "--constraint", "node.hostname!=host1"];
    cluster.control([
      "service",
      "create",
      "--name",
      "web",
      ...placement,
      "-p",
      `${PORT}:80`,
      "--",
      process.execPath,
      "-e",
      SERVER,
    ]);
    const untilWell = () =>
      cluster.until("the client is served, and both commands say so", async () => {
        if ((await failingHosts(cluster)).length > 0) return false;
        const [{ status, found }, overview] = await Promise.all([check(cluster), inspect(cluster)]);
        return status === 0 && found === "" && WELL.test(overview);
      });
    await untilWell();

    for (const { name, fault, host } of order) {
      const title = `${name}, on ${host}`;
      const scene = sceneOf(cluster, host);
      const failing = fault.failing(scene);
      const repair = await fault.cause(scene);
      await cluster.until(`the client notices ${title}`, async () =>
        isDeepStrictEqual(await failingHosts(cluster), failing),
      );
      // The first answers count, since a false all-clear that is corrected later has misled somebody.
      const [verdict, overview] = await Promise.all([check(cluster), inspect(cluster)]);
      t.log(`${title}:\n${verdict.found}\n${overview}`);
      t.deepEqual(verdict.failed, failing, title);
      t.regex(verdict.found, new RegExp(fault.found(scene), "m"), title);
      t.is(verdict.status, verdict.doubted.length > 0 ? 1 : 0, title);
      const usual = fault.overview;
      if (!usual) t.regex(overview, /^web (?:has a problem|may not be reachable)/, title);
      // On a busy machine a node may answer late, which the overview rightly says.
      else if (!usual.test(overview))
        await cluster.until(`the overview with ${title}`, async () => usual.test(await inspect(cluster)));
      await repair();
      await untilWell();
    }
  });
});
