/** Tests the path of IPv6 clients to native ports through two hosts on the real kernel. No relay runs here, so every answer is the kernel's. */
import { once } from "node:events";
import { text } from "node:stream/consumers";
import type { ExecutionContext } from "ava";
import { connectTcp, listenTcp, openNamespace, openUdpSocket, portOf } from "../../../netns/index.js";
import { pairedIpv6 } from "../../../overlay/paired-ipv6.js";
import { until } from "../../../scripts/fabric/poll.js";
import { EndpointState, ItemState, type RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { probe } from "../../kernel/probes.js";
import { ask } from "./ask.js";
import { type MeshHost, type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import { address6, allAnswerNatively, BOTH_ACTIVE, makeNative, NATIVE_WEB, nativeRows } from "./native-web.js";
import { allAnswer, rows, SOURCE, startWeb, WEB } from "./web-mesh.js";

const { ENDPOINT_ACTIVE: ACTIVE, ENDPOINT_DRAINING: DRAINING } = EndpointState;
const NEEDS = ["ipv6", "load-balancer", "packet-filter", "vxlan"] as const;
const IS_FAST = probe("native-speed") === undefined;
/** How long a request that must fail is given. A slow machine cannot fail the test by it. */
const SILENCE_MS = IS_FAST ? 300 : 5000;
/** More than fits into one packet on any link. */
const LARGE = "x".repeat(200_000);

type Pair = readonly [MeshHost, MeshHost];

async function tell({ hosts }: MeshHosts, update: RowUpdate): Promise<void> {
  await Promise.all(hosts.map((host) => host.change({ kind: "rows", update })));
}

async function distinct(...question: Parameters<typeof ask>): Promise<readonly string[]> {
  return [...new Set(await ask(...question))].sort();
}

/** Opens a connection to the published port. @returns a function that has the task echo a text over it */
async function openEcho(from: string, address: string): Promise<(body: string) => Promise<string>> {
  using namespace = openNamespace(from);
  const connection = connectTcp(namespace, { address, port: 8080 });
  connection.setTimeout(60_000, () => connection.destroy(new Error("no answer")));
  await once(connection, "connect");
  return async (body) => {
    connection.write(`POST /echo HTTP/1.0\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
    return (await text(connection)).split("\r\n\r\n")[1]!;
  };
}

/** Returns whether a datagram of this size comes back. The first ones may be spent on learning the MTUs of both directions. */
async function echoesDatagram(from: string, address: string, bytes: number): Promise<boolean> {
  using namespace = openNamespace(from);
  const socket = await openUdpSocket(namespace, { address: "::", port: 0 });
  try {
    for (let attempt = 0; attempt < 4; attempt++) {
      const answered = once(socket, "message", { signal: AbortSignal.timeout(SILENCE_MS * 3) }).catch(() => []);
      socket.send("echo".padEnd(bytes), 8080, address);
      const [message] = await answered;
      if (message?.length === bytes) return true;
    }
    return false;
  } finally {
    socket.close();
  }
}

async function checkPaths(t: ExecutionContext, hosts: MeshHosts): Promise<void> {
  const [first, second] = hosts.hosts as Pair;
  const client = hosts.client.namespace;
  const own = address6(hosts.client);
  const hostAddress = address6(first.host);
  await startWeb(hosts);
  t.is(hosts.run(first.host.namespace, ["ip", "-6", "address", "show", "tswarm0", "scope", "global"]), "");
  const overIpv4 = await openEcho(client, first.host.address);
  await makeNative(hosts);
  t.is(await overIpv4("kept"), "kept", "a connection over IPv4 outlives the change");
  await allAnswerNatively(t, hosts);
  await allAnswer(t, hosts);

  const mesh = pairedIpv6("10.0.0.2");
  const local = [`web.1 ${mesh}`, `web.2 ${mesh}`];
  t.deepEqual(await distinct(first.host.namespace, "tcp", hostAddress, 8080, 4), local, "from the host itself");
  t.deepEqual(await distinct(first.sandbox("web1"), "tcp", hostAddress, 8080, 4), local, "from a task of the host");
  t.deepEqual(await ask(client, "tcp", hostAddress, 80, 1), ["error ECONNREFUSED"], "the target port is closed");

  using outside = openNamespace(client);
  const listener = await listenTcp(outside, { address: own, port: 0 }, (socket) => socket.resume().end("reached"));
  const wayOut = await ask(first.sandbox("web1"), "tcp", own, portOf(listener), 1);
  listener.close();
  t.deepEqual(wayOut, ["error ECONNREFUSED"], "a native port gives its task no way out");

  await tell(hosts, nativeRows(hosts, [DRAINING, ACTIVE], 3));
  for (const protocol of ["tcp", "udp"]) {
    t.deepEqual(
      await distinct(client, protocol, hostAddress, 8080, 4),
      [`web.2 ${own}`],
      "a draining task gets nothing",
    );
  }
  t.true((await (await openEcho(client, hostAddress))(LARGE)) === LARGE, "the overlay's MTU is below the client's");
  t.true(await echoesDatagram(client, hostAddress, 4000), "datagrams in fragments");
  // iptables cannot track connections separately for each neighbour.
  if (first.facts.packetFilter === "nftables") {
    const samePort = [process.execPath, `${SOURCE}/same-port.mjs`, "8080", hostAddress, address6(second.host)];
    t.deepEqual([...new Set(hosts.run(client, samePort).split("\n"))], [`web.2 ${own}`], "one port to two hosts");
  }

  // The client is beyond a router whose next link is narrow.
  const shell = (namespace: string, script: string) => hosts.run(namespace, ["sh", "-ec", script]);
  const router = second.host.namespace;
  shell(router, `ip link add narrow mtu 1280 type veth peer name narrow mtu 1500 netns ${client}`);
  shell(router, "ip address add 2001:db8:1::1/64 dev narrow nodad; ip link set narrow up");
  shell(client, "ip address add 2001:db8:1::2/64 dev narrow nodad; ip link set narrow up");
  shell(client, "ip route add 2001:db8:2::1 via 2001:db8:1::1 dev narrow mtu 1280 advmss 1440");
  shell(router, "ip address add 2001:db8:2::1/128 dev lo");
  await tell(hosts, nativeRows(hosts, [ACTIVE, DRAINING], 4));
  t.true((await (await openEcho(client, "2001:db8:2::1"))(LARGE)) === LARGE, "the task learns the MTU of the way back");

  const draining = await openEcho(client, hostAddress);
  const relayed = nativeRows(hosts, [DRAINING, ACTIVE], 5);
  await tell(hosts, { ...relayed, services: rows(hosts, BOTH_ACTIVE, 5).services });
  t.deepEqual(
    await ask(client, "tcp", hostAddress, 8080, 1),
    ["error ECONNREFUSED"],
    "new clients are the relay's again",
  );
  t.is(await draining("kept"), "kept", "a connection outlives the label");

  await Promise.all(hosts.hosts.map((host, index) => host.change({ kind: "task", task: WEB[index]! })));
  await tell(hosts, rows(hosts, BOTH_ACTIVE, 6));
  await allAnswer(t, hosts);
  t.is(hosts.run(first.host.namespace, ["ip", "-6", "address", "show", "tswarm0", "scope", "global"]), "");
}

kernelTest(
  "IPv6 clients reach native ports with their own addresses, from the label's start to its end",
  { needs: NEEDS, everyKernel: true, long: true },
  (t) => withMeshHosts(t, "n", 2, (hosts) => checkPaths(t, hosts)),
);

kernelTest("IPv6 clients reach native ports with iptables", { needs: [...NEEDS, "nftables"] }, (t) =>
  withMeshHosts(t, "o", 2, (hosts) => checkPaths(t, hosts), ["iptables-nft", "iptables-nft"]),
);

kernelTest(
  "native ports are repaired, avoid unreachable tasks, and keep to their addresses",
  { needs: [...NEEDS, "nftables", "native-speed"] },
  (t) =>
    withMeshHosts(t, "p", 2, async (hosts) => {
      const [first, second] = hosts.hosts as Pair;
      const client = hosts.client.namespace;
      const own = address6(hosts.client);
      const hostAddress = address6(first.host);
      await startWeb(hosts);
      hosts.run(first.host.namespace, ["sysctl", "--ignore", "net.bridge.bridge-nf-call-ip6tables=0"]);
      await makeNative(hosts);

      for (const namespace of [first.host.namespace, first.sandbox("ingress"), first.sandbox("web1")]) {
        hosts.run(namespace, ["nft", "flush ruleset ip6"]);
      }
      hosts.run(first.sandbox("web1"), ["sh", "-ec", "ip -6 rule del priority 100; ip -6 address flush dev eth0"]);
      const hasDrift = async () => (await first.observe()).items.some(({ state }) => state !== ItemState.ITEM_PRESENT);
      await until("the drift is repaired", async () => !(await hasDrift()));
      await allAnswerNatively(t, hosts);
      const { paths } = await first.observe();
      t.true(paths.some((path) => path.startsWith(":8080/tcp over IPv6") && path.includes(pairedIpv6("10.0.0.12"))));

      const known = nativeRows(hosts, BOTH_ACTIVE, 3);
      const endpoints = known.endpoints.map((row) => ({ ...row, isUnreachable: row.nodeId === second.nodeId }));
      await first.change({ kind: "rows", update: { ...known, endpoints } });
      t.deepEqual(await distinct(client, "tcp", hostAddress, 8080, 4), [`web.1 ${own}`]);

      const hashed = nativeRows(hosts, BOTH_ACTIVE, 4);
      await tell(hosts, { ...hashed, services: hashed.services.map((row) => ({ ...row, algorithm: "source-hash" })) });
      const chosen = await distinct(client, "tcp", hostAddress, 8080, 4);
      t.is(chosen.length, 1);
      t.deepEqual(await distinct(client, "tcp", address6(second.host), 8080, 4), chosen, "all nodes choose alike");

      const other = "2001:db8::99";
      hosts.run(first.host.namespace, ["ip", "address", "add", `${other}/64`, "dev", "eth0", "nodad"]);
      hosts.run(client, ["ip", "route", "add", pairedIpv6("0.0.0.0/0"), "via", hostAddress]);
      const onBridge = (id: string) =>
        /inet6 (fd[^/]+)/.exec(hosts.run(first.sandbox(id), ["ip", "-6", "address", "show", "eth1"]))![1]!;
      const ways = {
        mesh: [hostAddress, 8080],
        host: [hostAddress, 8081],
        "other address": [other, 8080],
        "other address in host mode": [other, 8081],
        "ingress sandbox": [onBridge("ingress"), 8080],
        task: [onBridge("web1"), 80],
      } as const;
      const neighbour = { ...NATIVE_WEB[0]!, id: "other", attachments: [], ingressPorts: [], hostPorts: [] };
      await first.change({ kind: "task", task: neighbour });
      const fromNeighbour = async (address: string, port: number) =>
        (await ask(first.sandbox("other"), "tcp", address, port, 1, { patienceMs: 1000 })).join();
      t.regex(await fromNeighbour(hostAddress, 8081), /^web\.1 /);
      t.regex(await fromNeighbour(onBridge("web1"), 80), /^error/, "tasks do not reach each other on the bridge");

      const openWays = async (addresses: readonly string[], revision: number) => {
        const update = nativeRows(hosts, BOTH_ACTIVE, revision);
        const restrict = <T>(ports: readonly T[]) => ports.map((port) => ({ ...port, addresses }));
        const services = update.services.map((row) => ({
          ...row,
          ports: [],
          restricted: { ports: restrict(row.ports) },
        }));
        const task = NATIVE_WEB[0]!;
        await first.change(
          {
            kind: "task",
            task: { ...task, ingressPorts: restrict(task.ingressPorts), hostPorts: restrict(task.hostPorts) },
          },
          { kind: "rows", update: { ...update, services } },
        );
        const open: string[] = [];
        for (const [name, [address, port]] of Object.entries(ways)) {
          const [answer] = await ask(client, "tcp", address, port, 1, { patienceMs: 1000 });
          if (answer!.endsWith(own)) open.push(name);
        }
        return open;
      };
      t.deepEqual(await openWays([hostAddress], 5), ["mesh", "host"]);
      t.deepEqual(await openWays(["eth0"], 6), Object.keys(ways).slice(0, 4));
      t.deepEqual(await openWays([first.host.address, "::1", "fe80::/64"], 7), []);
    }),
);
