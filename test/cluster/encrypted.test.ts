/** Tests encrypted networks between two hosts with real daemons, on a kernel with IPsec, and captures the packets between them. */
import { spiOf } from "../../ipsec/spi.js";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { Load, type LoadEnd } from "../ipsec/load.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { answersAt, answersTo, running, webServer, withCluster } from "./with-cluster.js";

const HOSTS = ["host1", "host2"] as const;
/** The pause in the load, which shares two emulated cores with the cluster. */
const LOAD_PAUSE_MS = 50;

interface Task {
  readonly networks: readonly {
    readonly network: { readonly spec: { readonly annotations: { readonly name: string } } };
    readonly addresses: readonly string[];
  }[];
}

interface ClusterKeys {
  readonly encryptionKeyLamportClock: string;
}

/** Returns a traffic endpoint in a task's sandbox, with the task's address on the network. */
function endOf(cluster: Cluster, taskId: string, network: string): LoadEnd {
  const [task] = JSON.parse(cluster.control(["task", "inspect", taskId, "--format", "json"])) as [Task];
  const attachment = task.networks.find((one) => one.network.spec.annotations.name === network)!;
  return { network: { name: sandboxOfTask(taskId) }, innerAddress: attachment.addresses[0]!.split("/")[0]! };
}

/** Counts the encrypted and the unencrypted data path packets on the underlay. */
class WireCounters {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    for (const { name } of cluster.hosts) {
      const chain = 'chain in { type filter hook ingress device "eth0" priority -500';
      const rules = 'ip protocol esp counter comment "encrypted"; udp dport 4789 counter comment "clear"';
      cluster.run(name, ["nft", `table netdev wire { ${chain}; ${rules}; }; }`]);
    }
  }

  /** Returns the packet count, summed over all hosts. */
  count(comment: "encrypted" | "clear"): number {
    return this.#cluster.hosts
      .map(({ name }) => this.#cluster.run(name, ["nft", "list", "table", "netdev", "wire"]))
      .map((text) => Number(new RegExp(`packets (\\d+) .*"${comment}"`).exec(text)![1]))
      .reduce((sum, one) => sum + one, 0);
  }
}

/** Whether each host sends to each other one with the newest key. */
function areKeysNew(cluster: Cluster): boolean {
  const [found] = JSON.parse(cluster.control(["cluster", "inspect", "--format", "json"])) as [ClusterKeys];
  const tag = Number(found.encryptionKeyLamportClock) % 2 ** 32;
  return cluster.hosts.every(({ name, address }) => {
    const policies = cluster.run(name, ["ip", "xfrm", "policy"]);
    const others = cluster.hosts.filter((other) => other.name !== name);
    return others.every((other) =>
      policies.includes(`spi 0x${spiOf(address, tag, other.address).toString(16).padStart(8, "0")}`),
    );
  });
}

/** Nodes probe each other through the unencrypted ingress network for as long as they have it. */
async function removePlainIngress(cluster: Cluster, wire: WireCounters): Promise<void> {
  await cluster.until("the counters see unencrypted probes", () => wire.count("clear") > 0);
  cluster.control(["network", "rm", "ingress"]);
  await cluster.until("no host has a VXLAN device", () =>
    HOSTS.every((name) => cluster.run(name, ["ss", "--udp", "--listening", "--no-header", "sport = :4789"]) === ""),
  );
}

async function setUp(cluster: Cluster): Promise<void> {
  cluster.control(["network", "create", "--ingress", "--opt", "encrypted", "--subnet", "10.90.0.0/24", "ingress"]);
  cluster.control(["network", "create", "--opt", "encrypted", "pay"]);
  const create = (name: string, ...more: readonly string[]) =>
    cluster.control(["service", "create", "--name", name, "--mode", "global", "--network", "pay", ...more]);
  create("web", "--publish", "8080:80", ...webServer());
  create("probe", "--", "sleep", "infinity");
  await cluster.until("all tasks run", () =>
    ["web", "probe"].every((name) => running(cluster, name).length === HOSTS.length),
  );
}

/** Checks that the tasks of all hosts are reachable through each host's published port, and by the service's name from each task. */
async function reachable(cluster: Cluster): Promise<void> {
  const isWhole = (answers: readonly string[]) =>
    answers.length === cluster.hosts.length && answers.every((answer) => answer.startsWith("web."));
  for (const { address } of cluster.hosts) {
    await cluster.until(`all tasks answer at ${address}`, () => isWhole(answersAt(cluster, address)));
  }
  for (const { id, node } of running(cluster, "probe")) {
    const inTask = { host: node, command: ["nsenter", "-t", String(taskProcess(id)), "-n", "-m", "--"] };
    await cluster.until(`all tasks answer ${node} by name`, () => isWhole(answersTo(cluster, "http://web/", inTask)));
  }
}

kernelTest(
  "encrypted networks carry all traffic including ingress, without loss during key rotation and an agent restart",
  { needs: ["esp", "xfrm-interface"], long: true },
  async (t) => {
    await withCluster(t, "en", { hosts: HOSTS, clients: ["client"], timeoutMs: 600_000 }, async (cluster) => {
      // An emulated agent takes four minutes to restart. A node that is declared down meanwhile loses its traffic.
      cluster.control(["update", "--dispatcher-heartbeat", "5m"]);
      const wire = new WireCounters(cluster);
      await removePlainIngress(cluster, wire);
      const clearBefore = wire.count("clear");
      await setUp(cluster);
      await reachable(cluster);
      t.true(wire.count("encrypted") > 0);

      const probes = running(cluster, "probe").map(({ id }) => endOf(cluster, id, "pay"));
      const loads = probes.map((end, index) => new Load(end, probes[(index + 1) % probes.length]!, LOAD_PAUSE_MS));
      await Promise.all(loads.map((load) => load.begun()));
      const turn = () => cluster.control(["cluster", "rotate-network-keys"]);
      const untilNew = () => cluster.until("all nodes send with the newest key", () => areKeysNew(cluster));
      turn();
      await untilNew();
      await cluster.stopDaemon("host2", "SIGKILL");
      turn();
      turn();
      await cluster.startDaemon("host2");
      await untilNew();
      turn();
      turn();
      await untilNew();
      const results = await Promise.all(loads.map((load) => load.end()));
      t.log(results.map(({ sent, lost }) => `${lost} of ${sent} datagrams lost`).join(", "));
      t.deepEqual(
        results.map(({ lost }) => lost),
        [0, 0],
      );
      await reachable(cluster);
      t.is(wire.count("clear"), clearBefore);
      const shown = cluster.control(["net", "inspect", "--all", "pay"]);
      for (const direction of ["sent", "received"])
        t.regex(shown, new RegExp(`guard +host +what is ${direction} .*dropped \\d+`), shown);
    });
  },
);
