/** Tests with real daemons that no task takes an IPv6 client for a neighbour, at a relayed port or at a native one. */
import { once } from "node:events";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import type { ExecutionContext } from "ava";
import { connectTcp, listenTcp, openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { pseudoIpv4 } from "../../src/agent/ipv6-clients/client-source.js";
import { ask } from "../agent/mesh/ask.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { Postfix, sendMail } from "./postfix.js";
import { STEADY_LEADER, withCluster } from "./with-cluster.js";

const ECHO = [process.execPath, resolve(import.meta.dirname, "../../../test/agent/mesh/echo-server.mjs"), "echo", "80"];
const NEEDS = ["ipv6", "vxlan", "load-balancer", "packet-filter", "native-speed"] as const;
const SIX = { host1: "2001:db8::1", host2: "2001:db8::2", client: "2001:db8::c", far: "2001:db8:7::c" } as const;
/** The unique local addresses of host1 and the client. */
const LAN = { host1: "fd00:5::1", client: "fd00:5::c" } as const;
const NEIGHBOUR = /^echo (10|172)\./;

function addAddresses(cluster: Cluster): void {
  for (const [host, address] of [...Object.entries(SIX), ...Object.entries(LAN)]) {
    cluster.run(host, [
      "ip",
      "address",
      "add",
      `${address}/${address.startsWith("fd") ? 64 : 32}`,
      "dev",
      "eth0",
      "nodad",
    ]);
  }
  for (const host of ["host1", "host2"]) cluster.run(host, ["sysctl", "-w", "net.ipv4.conf.all.rp_filter=1"]);
}

/** Runs one task on host2, in ingress mode at the first port and in host mode at the next. */
function create(cluster: Cluster, name: string, port: number, target: string, ...more: readonly string[]): void {
  const ports = ["-p", `published=${port},${target}`, "-p", `published=${port + 1},${target},mode=host`];
  cluster.control(["service", "create", "--name", name, "--constraint", "node.hostname==host2", ...ports, ...more]);
}

async function checkPostfix(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const postfix = new Postfix(t);
  create(cluster, "mail", 2525, "target=25", "--", ...postfix.command());
  create(cluster, "native", 2527, "target=25", "--label", "tswarm.ports.ipv6=native", "--", ...postfix.command());
  const ways = [
    ["host1", 2525],
    ["host2", 2525],
    ["host2", 2526],
    ["host1", 2527],
    ["host2", 2527],
    ["host2", 2528],
  ] as const;
  for (const [host, port] of ways) {
    const own = { namespace: cluster.host(host).namespace, address: "::1", port };
    await cluster.until(`a neighbour's mail is relayed at ${host}:${port}`, async () =>
      /queued/.test(await sendMail(own)),
    );
    for (const address of [cluster.host(host).address, SIX[host]]) {
      const reply = await sendMail({ namespace: cluster.host("client").namespace, address, port });
      t.regex(reply, /Relay access denied/, `${address} port ${port}`);
    }
  }
  await cluster.until("Postfix logs the client", () => postfix.log().includes(`[${pseudoIpv4(SIX.client)}]`));
  const natively = () => postfix.log().split(`reject: RCPT from unknown[${SIX.client}]`).length - 1;
  await cluster.until("Postfix logs the client's own address at each native port", () => natively() === 3);
}

async function checkSources(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const udp = ["-p", "8080:80/udp", "-p", "published=8081,target=80,protocol=udp,mode=host"];
  const restricted = ["tcp", "udp"].flatMap((protocol) =>
    [SIX.host1, LAN.host1].flatMap((address) => ["-p", `[${address}]:8082:80/${protocol}`]),
  );
  create(cluster, "echo", 8080, "target=80", ...udp, ...restricted, "--", ...ECHO);
  const seenAs = (address: string) => new RegExp(`^echo ${pseudoIpv4(address)}$`);
  const cases: readonly (readonly [from: string, address: string, port: number, answer: RegExp])[] = [
    ["client", SIX.host1, 8080, seenAs(SIX.client)],
    ["client", SIX.host2, 8080, seenAs(SIX.client)],
    ["client", SIX.host2, 8081, seenAs(SIX.client)],
    ["client", SIX.host1, 8082, seenAs(SIX.client)],
    ["far", SIX.host1, 8080, seenAs(SIX.far)],
    ["far", SIX.host2, 8081, seenAs(SIX.far)],
    ["client", LAN.host1, 8080, seenAs(LAN.client)],
    ["client", LAN.host1, 8082, NEIGHBOUR],
    ["host1", "::1", 8080, NEIGHBOUR],
    ["host2", "::1", 8081, NEIGHBOUR],
  ];
  for (const [from, address, port, wanted] of cases) {
    for (const protocol of ["tcp", "udp"]) {
      const way = `${from} to ${address} port ${port}/${protocol}`;
      let answer = "";
      await cluster.until(`${way} is answered`, async () => {
        [answer = ""] = await ask(cluster.host(from).namespace, protocol, address, port, 1, { patienceMs: 2000 });
        return answer.startsWith("echo");
      });
      t.regex(answer, wanted, way);
    }
  }
  using client = openNamespace(cluster.host("client").namespace);
  const halfClosed = connectTcp(client, { address: SIX.host1, port: 8080 });
  await once(halfClosed, "connect");
  halfClosed.end("GET / HTTP/1.0\r\n\r\n");
  t.regex(await text(halfClosed), /^HTTP\/1.1 200/, "a client that has closed its half gets the answer");
}

/** The host has no use of its own for the range, and the relay's connections never reach its programs. */
async function checkHost(t: ExecutionContext, cluster: Cluster): Promise<void> {
  t.notRegex(cluster.run("host1", ["ip", "-4", "route", "show", "table", "all"]), /(^|\s)2[45]\d\.\d+\.\d+\.\d+/);
  const { namespace } = cluster.host("host1");
  using host = openNamespace(namespace);
  const program = await listenTcp(host, { address: "0.0.0.0", port: 8099 }, (connection) =>
    connection.end("own").resume(),
  );
  t.teardown(() => program.close());
  t.deepEqual(await ask(namespace, "tcp", "127.0.0.1", 8099, 1), ["own"]);
  t.deepEqual(await ask(namespace, "tcp", "127.6.0.3", 8099, 1), ["error ECONNREFUSED"]);
}

/** The task binds one port of each range. */
async function checkRanges(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const ports = ["-p", "10000-20000:10000-20000/udp", "-p", "published=10000-10999,target=10000-10999,mode=host"];
  const flags = ["--name", "media", "--constraint", "node.hostname==host2", ...ports];
  cluster.control(["service", "create", ...flags, "--", ...ECHO.slice(0, -1), "10500"]);
  for (const [host, protocol] of [
    ["host1", "udp"],
    ["host2", "tcp"],
  ] as const) {
    for (const address of [cluster.host(host).address, SIX[host]]) {
      await cluster.until(`${address} answers in its ${protocol} range`, async () => {
        const [answer] = await ask(cluster.host("client").namespace, protocol, address, 10_500, 1, {
          patienceMs: 2000,
        });
        return answer?.startsWith("echo") === true;
      });
    }
  }
  const { stdout } = cluster.outcome(["why", "media"]);
  t.regex(stdout, /10000-20000:10000-20000\/udp/);
  t.notRegex(stdout, /nothing listens/);
  t.notRegex(cluster.logs(), /not listening on 1\d{4}/);
}

kernelTest.serial(
  "Postfix relays for no outside client, and each IPv6 client has a source of its own",
  { needs: NEEDS },
  async (t) => {
    const setting = {
      hosts: ["host1", "host2"],
      clients: ["client", "far"],
      isClientInLan: true,
      daemonArguments: STEADY_LEADER,
    };
    await withCluster(t, "rl", setting, async (cluster) => {
      addAddresses(cluster);
      await checkPostfix(t, cluster);
      await checkSources(t, cluster);
      await checkHost(t, cluster);
      await checkRanges(t, cluster);
    });
  },
);
