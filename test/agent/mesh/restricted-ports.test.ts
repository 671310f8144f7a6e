/** Tests on the real kernel who can connect to a port that is published on some addresses only, and who cannot. */
import type { ExecutionContext } from "ava";
import { macFromAddress } from "../../../overlay/mac-address.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { EndpointKind, EndpointState, ItemState } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { probe } from "../../kernel/probes.js";
import { endpoint, serviceRow, update } from "../network/rows.js";
import { ask } from "./ask.js";
import { type MeshHost, type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import { SOURCE } from "./web-mesh.js";

const PROTOCOLS = ["tcp", "udp"] as const;
const MESH_PORT = 8080;
const HOST_PORT = 9090;
/** How long a request that must fail is given. A slow machine cannot fail the test by it. */
const SILENCE_MS = probe("native-speed") === undefined ? 300 : 5000;
const INGRESS = { id: "ingress", name: "ingress", vni: 4096, subnet: "10.0.0.0/24", gatewayPrefix: "10.0.0.1/24" };

/** Each protocol has a mesh port with the target 80, and one in host mode with the target 90. */
function task(id: string, address: string, addresses: readonly string[] | undefined): LocalTask {
  const ports = (publishedPort: number, targetPort: number) =>
    id === "db" ? PROTOCOLS.map((protocol) => ({ protocol, publishedPort, targetPort, addresses })) : [];
  return {
    id,
    name: id,
    slot: 1,
    serviceId: id,
    serviceName: id,
    hostname: id,
    attachments: [{ networkId: "ingress", addressPrefix: `${address}/24` }],
    ingressPorts: ports(MESH_PORT, 80),
    hostPorts: ports(HOST_PORT, 90),
  };
}

function publish(host: MeshHost, addresses: readonly string[] | undefined): Promise<void> {
  const own = (id: string, address: string) => ({
    id: `${id}/ingress`,
    nodeId: host.nodeId,
    networkId: "ingress",
    tunnelAddress: host.host.address,
    address,
    mac: macFromAddress(address),
  });
  const gateway = { kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY, state: EndpointState.ENDPOINT_CONNECTED };
  const ports = PROTOCOLS.map((protocol) => ({ protocol, targetPort: 80, publishedPort: MESH_PORT, name: "" }));
  const published = addresses ? { restricted: { ports: ports.map((port) => ({ ...port, addresses })) } } : { ports };
  const rows = update({
    endpoints: [
      endpoint({ ...own("db", "10.0.0.11"), serviceId: "db" }),
      endpoint({ ...own(host.nodeId, "10.0.0.2"), serviceId: "", ...gateway }),
    ],
    services: [serviceRow({ serviceId: "db", networkId: "ingress", virtualAddress: "", ...published })],
  });
  return host.change({ kind: "task", task: task("db", "10.0.0.11", addresses) }, { kind: "rows", update: rows });
}

/** A namespace, the address that it calls, and the ports. */
type Way = readonly [namespace: string, address: string, ports?: readonly number[]];

/** Sets up a host with the service and another task, and a neighbour that routes loopback addresses and the gateway bridge to it. */
async function prepare(hosts: MeshHosts) {
  const [node] = hosts.hosts as readonly [MeshHost];
  const { host } = node;
  const neighbour = hosts.client.namespace;
  const other = node.sandbox("other");
  const shell = (namespace: string, ...lines: readonly string[]) =>
    hosts.run(namespace, ["sh", "-ec", lines.join("\n")]);
  await node.change(
    { kind: "restored" },
    { kind: "networks", networks: [{ ...INGRESS, internal: false, ingress: true }] },
    { kind: "ingress", ingress: { networkId: "ingress", addressPrefix: "10.0.0.2/24" } },
    { kind: "task", task: task("other", "10.0.0.12", undefined) },
  );
  await publish(node, undefined);
  const server = (port: string) => node.inSandbox("db", [process.execPath, `${SOURCE}/echo-server.mjs`, "db", port]);
  await Promise.all(["80", "90"].map((port) => hosts.serve(server(port))));
  const onBridge = (namespace: string, link = "eth1") =>
    /inet ([\d.]+)/.exec(hosts.run(namespace, ["ip", "-4", "address", "show", link]))![1]!;
  const bridge = onBridge(host.namespace, "tswarm0");
  const ingress = onBridge(node.sandbox("ingress"));
  const db = onBridge(node.sandbox("db"));
  const routeLoopback = (via: string, link: string) => [
    `echo 1 >/proc/sys/net/ipv4/conf/${link}/route_localnet`,
    `ip route add 127.0.0.0/29 via ${via} dev ${link} table local`,
    "ip route del local 127.0.0.1 table local",
  ];
  shell(neighbour, ...routeLoopback(host.address, "eth0"), `ip route add default via ${host.address}`);
  shell(other, ...routeLoopback(bridge, "eth1"));
  const both = [MESH_PORT, HOST_PORT];
  const ways = {
    loopback: [host.namespace, "127.0.0.1", both],
    "own address": [host.namespace, host.address, both],
    neighbour: [neighbour, host.address, both],
    "neighbour to loopback": [neighbour, "127.0.0.1", both],
    "neighbour to the proxy's address": [neighbour, "127.0.0.6", both],
    "neighbour to the ingress sandbox": [neighbour, ingress, [MESH_PORT]],
    "neighbour to the task": [neighbour, db, [90]],
    "task to the host": [other, host.address, both],
    "task to the bridge": [other, bridge, both],
    "task to loopback": [other, "127.0.0.1", both],
    "task to the task": [other, "10.0.0.11", [80, MESH_PORT]],
    "task to the task on the bridge": [other, db, [80, 90]],
    "task to the ingress sandbox": [other, "10.0.0.2", [MESH_PORT]],
    "task to the ingress sandbox on the bridge": [other, ingress, [MESH_PORT]],
    vpn: [neighbour, "10.77.0.1", both],
  } satisfies Record<string, Way>;
  const addVpn = () => {
    shell(
      host.namespace,
      `ip link add vpn0 type veth peer name vpn0 netns ${neighbour}`,
      "ip address add 10.77.0.1/24 dev vpn0",
      "ip link set vpn0 up",
    );
    shell(neighbour, "ip address add 10.77.0.2/24 dev vpn0", "ip link set vpn0 up");
  };
  return { node, ways, addVpn };
}

/** Returns, for each protocol and port, whether the task answers. */
function answers([namespace, address, ports = []]: Way, patienceMs?: number): Promise<readonly boolean[]> {
  const isAnswered = async (protocol: string, port: number) =>
    (await ask(namespace, protocol, address, port, 1, { patienceMs }))[0]!.startsWith("db ");
  return Promise.all(PROTOCOLS.flatMap((protocol) => ports.map((port) => isAnswered(protocol, port))));
}

async function checkWays(t: ExecutionContext, hosts: MeshHosts): Promise<void> {
  const { node, ways, addVpn } = await prepare(hosts);
  type Name = keyof typeof ways;
  const expectOpen = async (names: readonly Name[], when: string) => {
    for (const name of names) t.false((await answers(ways[name])).includes(false), `${when}: ${name} is open`);
  };
  const expectOnly = async (addresses: readonly string[], open: readonly Name[]) => {
    await expectOpen(open, addresses.join());
    const others = (Object.keys(ways) as Name[]).filter((name) => !open.includes(name));
    const found = await Promise.all(others.map((name) => answers(ways[name], SILENCE_MS)));
    t.deepEqual(
      others.filter((_, at) => found[at]!.includes(true)),
      [],
      addresses.join(),
    );
  };
  const step = async (addresses: readonly string[], open: readonly Name[]) => {
    await publish(node, addresses);
    await expectOnly(addresses, open);
  };

  // These are open without a restriction, so the checks below can fail.
  await expectOpen(["neighbour", "task to the host"], "all");
  const closed = ["neighbour to the ingress sandbox", "neighbour to the task", "task to the task"] as const;
  for (const name of closed)
    t.false((await answers(ways[name], SILENCE_MS)).includes(true), `${name} is closed for every port`);
  await step(["127.0.0.1"], ["loopback"]);
  await step(["10.77.0.0/24", "vpn0"], []);
  addVpn();
  await expectOnly(["10.77.0.0/24", "vpn0"], ["vpn"]);
  await step(["vpn0"], ["vpn"]);
  await step([node.host.address], ["own address", "neighbour", "task to the host"]);
  await step(["0.0.0.0/0"], ["loopback", "own address", "neighbour", "task to the host", "task to the bridge", "vpn"]);
  const { items } = await node.observe();
  t.deepEqual(
    items.filter(({ state }) => state !== ItemState.ITEM_PRESENT),
    [],
  );
}

kernelTest(
  "a restricted port answers only where it is published",
  { needs: ["load-balancer", "packet-filter", "vxlan"], everyKernel: true, long: true },
  (t) => withMeshHosts(t, "r", 1, (hosts) => checkWays(t, hosts)),
);

kernelTest(
  "a restricted port answers only where it is published, with iptables",
  { needs: ["nftables", "vxlan"] },
  (t) => withMeshHosts(t, "s", 1, (hosts) => checkWays(t, hosts), ["iptables-nft"]),
);
