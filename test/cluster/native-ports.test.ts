/** Tests native IPv6 ports with real daemons: a running service gets the label, is updated, outlives its agents, and loses the label, all under load. */
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { connectTcp, openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { ask } from "../agent/mesh/ask.js";
import { address6 } from "../agent/mesh/native-web.js";
import { SOURCE } from "../agent/mesh/web-mesh.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { IS_SOAK, rounds } from "../soak.js";
import { running, STEADY_LEADER, withCluster } from "./with-cluster.js";

const SERVER = [process.execPath, `${SOURCE}/echo-server.mjs`, "web", "80"];
const NEEDS = ["ipv6", "vxlan", "load-balancer", "packet-filter", "native-speed"] as const;
const HOSTS = ["host1", "host2"];
const NATIVE = "tswarm.ports.ipv6=native";
/** Without a pause between requests, the load takes a whole core. */
const PAUSE_MS = 30;

/** Sends requests to every host over IPv6, one after the other, and counts the failures. */
class Load {
  readonly failures: string[] = [];
  requests = 0;
  #isOn = true;
  readonly #ended: Promise<unknown>;

  constructor(cluster: Cluster) {
    const { namespace } = cluster.host("client");
    const loop = async (address: string) => {
      for (; this.#isOn; this.requests++) {
        const [answer = ""] = await ask(namespace, "tcp", address, 8080, 1);
        if (!answer.startsWith("web ")) this.failures.push(`${address}: ${answer}`);
        if (!IS_SOAK) await pause(PAUSE_MS);
      }
    };
    this.#ended = Promise.all(HOSTS.map((name) => loop(address6(cluster.host(name)))));
  }

  async stop(): Promise<void> {
    this.#isOn = false;
    await this.#ended;
  }
}

/** Returns the addresses that the tasks see of the client, through any host. */
async function seenAddresses(cluster: Cluster, protocol = "tcp"): Promise<readonly string[]> {
  const { namespace } = cluster.host("client");
  const answers = await Promise.all(
    HOSTS.map((name) => ask(namespace, protocol, address6(cluster.host(name)), 8080, 4)),
  );
  return [...new Set(answers.flat().map((answer) => answer.split(" ")[1]!))];
}

const SETTING = { hosts: HOSTS, clients: ["client"], isClientInLan: true, daemonArguments: STEADY_LEADER };

kernelTest("a service gets native ports and keeps them, without a failed request", { needs: NEEDS }, (t) =>
  withCluster(t, "n6", SETTING, async (cluster) => {
    for (const name of [...HOSTS, "client"]) {
      cluster.run(name, ["ip", "address", "add", `${address6(cluster.host(name))}/64`, "dev", "eth0", "nodad"]);
    }
    const own = address6(cluster.host("client"));
    const hostAddress = address6(cluster.host("host1"));
    const update = (...flags: readonly string[]) => cluster.controlMeanwhile(["service", "update", ...flags, "web"]);
    cluster.control([
      ...["service", "create", "--name", "web", "--replicas", "2", "-p", "8080:80", "-p", "8080:80/udp"],
      ...["--", ...SERVER, "::"],
    ]);
    const isRelayed = async () => (await seenAddresses(cluster)).every((address) => address.startsWith("::ffff:"));
    await cluster.until("the relays listen", isRelayed);

    const load = new Load(cluster);
    try {
      await update("--label-add", NATIVE);
      await cluster.until("the ports are native", async () => (await seenAddresses(cluster)).join() === own);
      t.deepEqual(await seenAddresses(cluster, "udp"), [own]);
      for (let round = 0; round < rounds(1, 20); round++) await update("--force");

      const before = running(cluster, "web").map(({ id }) => id);
      using client = openNamespace(cluster.host("client").namespace);
      for (let round = 0; round < rounds(1, 10); round++) {
        const open = connectTcp(client, { address: hostAddress, port: 8080 });
        await once(open, "connect");
        for (const name of HOSTS) {
          await cluster.stopDaemon(name, round % 2 === 0 ? "SIGKILL" : "SIGTERM");
          t.deepEqual(await seenAddresses(cluster), [own], `while the agent of ${name} is away`);
          await cluster.startDaemon(name);
          await cluster.untilReady();
        }
        open.write("GET / HTTP/1.0\r\n\r\n");
        t.true((await text(open)).endsWith(`${own}\n`), "a connection outlives the agents");
      }
      t.deepEqual(
        running(cluster, "web").map(({ id }) => id),
        before,
      );
      const inspected = () => cluster.outcome(["net", "inspect", "ingress"]).stdout;
      await cluster.until("both agents are back, without drift", () => /\nno drift\n$/.test(inspected()));
      t.regex(inspected(), /:8080\/tcp over IPv6/);
      await cluster.controlMeanwhile(["net", "check"]);

      await update("--label-rm", "tswarm.ports.ipv6");
      await cluster.until("the relays serve again", isRelayed);
    } finally {
      await load.stop();
    }
    t.log(`${load.requests} requests`);
    t.deepEqual(load.failures, []);

    cluster.control(["service", "create", "--name", "old", "-p", "9090:80", "--label", NATIVE, "--", ...SERVER]);
    const why = () => cluster.outcome(["why", "old"]).stdout.replace(/\s+/g, " ");
    await cluster.until("why names the silent family", () => why().includes("listen on 80/tcp over IPv4 only"));
    const check = cluster.outcome(["net", "check"]);
    t.log(cluster.outcome(["why", "old"]).stdout, check.stdout);
    t.not(check.status, 0);
    t.regex(check.stdout.replace(/\s+/g, " "), /port 9090\/tcp of old over IPv6.*must listen on \[::\]:80/);
  }),
);
