/** Tests what a node's rules add to the host's firewall, and that they return after its reload. */
import type { ExecutionContext } from "ava";
import { PAIRED_RANGE, pairedIpv6 } from "../../../overlay/paired-ipv6.js";
import { until } from "../../../scripts/fabric/poll.js";
import { ItemState } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { nextSource } from "../../kernel/source-port.js";
import { type Exchange, serve, succeeds } from "./differential/exchange.js";
import { ip, nft } from "./differential/internet.js";
import { place, publishServices, SERVICES, TARGET_PORT } from "./differential/services.js";
import { type MeshHost, type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import { address6 } from "./native-web.js";

type Pair = readonly [MeshHost, MeshHost];

const LIMITS_MS = { open: 20_000, closed: 300 };
/** No resync comes to help. */
const NO_RESYNC = { lookIntervalMs: 3_600_000 };

function call(protocol: Exchange["protocol"], address: string, port: number): Exchange {
  return { protocol, from: nextSource(address), to: { address, port }, requestBytes: 8, answerBytes: 8 };
}

async function expectPort(
  t: ExecutionContext,
  state: keyof typeof LIMITS_MS,
  from: string,
  address: string,
  port: number,
): Promise<void> {
  const answered = (["tcp", "udp"] as const).map((one) => succeeds(from, call(one, address, port), LIMITS_MS[state]));
  t.deepEqual(await Promise.all(answered), [state === "open", state === "open"], `${address} ${port} is ${state}`);
}

async function onlyTranslated(t: ExecutionContext, mesh: MeshHosts): Promise<void> {
  const [first] = mesh.hosts as Pair;
  const client = mesh.client.namespace;
  ip(client, 4, `route add ${first.facts.gatewaySubnet} via ${first.host.address}`);
  ip(client, 6, `route add ${PAIRED_RANGE} via ${address6(first.host)}`);
  for (const [sandbox, link, published, inside] of [
    ["hostnative", "eth0", SERVICES.hostnative.port, TARGET_PORT],
    ["native", "eth1", SERVICES.native.port, SERVICES.native.port],
    ["ingress", "eth1", SERVICES.native.port, SERVICES.native.port],
  ] as const) {
    await place(mesh, { tasks: sandbox === "native" ? "local" : "remote", prefersSameNode: false });
    const own = /inet ([\d.]+)/.exec(mesh.run(first.sandbox(sandbox), ["ip", "address", "show", link]))![1]!;
    for (const address of [first.host.address, address6(first.host)])
      await expectPort(t, "open", client, address, published);
    for (const address of [own, pairedIpv6(own)]) await expectPort(t, "closed", client, address, inside);
  }
}

async function closedNodePorts(t: ExecutionContext, mesh: MeshHosts): Promise<void> {
  const [first, second] = mesh.hosts as Pair;
  const task = first.sandbox("host");
  for (const { namespace, address } of mesh.fabric.hosts) {
    for (const port of [7000, 7946]) t.teardown(await serve(namespace, { address, port }));
  }
  for (const { namespace, address } of [first.host, second.host]) {
    // The real tunnels' packets are longer.
    const count = "udp dport { 4788, 4789 } udp length 16 counter";
    nft(namespace, `table ip seen { chain input { type filter hook input priority 10; ${count}; }; }`);
    const seen = (): string => nft(namespace, "list table ip seen");
    for (const port of [4788, 4789]) await succeeds(task, call("udp", address, port), 1);
    await expectPort(t, "closed", task, address, 7946);
    await expectPort(t, "open", task, address, 7000);
    t.regex(seen(), /packets 0 /);
    await succeeds(mesh.client.namespace, call("udp", address, 4789), 1);
    await until("the packet of another machine is counted", () => !seen().includes("packets 0 "));
  }
  await expectPort(t, "open", task, mesh.client.address, 7946);
}

async function reload(t: ExecutionContext, mesh: MeshHosts): Promise<void> {
  const [first] = mesh.hosts as Pair;
  const { namespace, address } = first.host;
  const { client } = mesh;
  const { port } = SERVICES.native;
  ip(client.namespace, 4, `route del ${first.facts.gatewaySubnet}`);
  const translated = call("udp", address, port);
  t.true(await succeeds(client.namespace, translated, LIMITS_MS.open));
  const missed = [
    [client.namespace, call("udp", address, port)],
    [first.sandbox("host"), call("udp", client.address, 7000)],
  ] as const;
  const unrelated = [
    [client.namespace, call("udp", address, 7000)],
    [namespace, call("udp", client.address, port)],
  ] as const;
  await first.whilePaused(async () => {
    nft(namespace, "flush ruleset; table inet site { chain in { type filter hook input priority 0; ct state new; }; }");
    for (const [from, flow] of missed) t.false(await succeeds(from, flow, 100));
    for (const [from, flow] of unrelated) await succeeds(from, flow, 1);
  });
  for (const [from, flow] of missed) t.true(await succeeds(from, flow, LIMITS_MS.open));
  const tracked = mesh.run(namespace, ["conntrack", "-L", "-p", "udp"]);
  for (const { from } of [translated, ...unrelated.map(([, flow]) => flow)])
    t.true(tracked.includes(`sport=${from.port} `));
}

for (const packetFilter of ["nftables", "iptables-nft"] as const) {
  kernelTest.serial(
    `with ${packetFilter}, neither neighbours nor tasks get around a firewall, and its reload leaves no flow dead`,
    { needs: ["nftables", packetFilter, "vxlan", "conntrack"] },
    (t) => {
      const run = async (mesh: MeshHosts): Promise<void> => {
        const [first, second] = mesh.hosts as Pair;
        for (const host of mesh.fabric.hosts) ip(host.namespace, 6, `address add ${address6(host)}/64 dev eth0 nodad`);
        await publishServices(mesh, undefined);
        for (const sandbox of [first.sandbox("hostnative"), first.sandbox("native"), second.sandbox("native")]) {
          for (const address of ["0.0.0.0", "::"]) t.teardown(await serve(sandbox, { address, port: TARGET_PORT }));
        }
        for (const step of [onlyTranslated, closedNodePorts, reload]) await step(t, mesh);
        // The limits on forwarding return only once the ruleset has stopped changing.
        await until("all rules are back", async () =>
          (await first.observe()).items.every(({ state }) => state === ItemState.ITEM_PRESENT),
        );
      };
      return withMeshHosts(t, "fw", 2, run, [{ ...NO_RESYNC, packetFilter }]);
    },
  );
}
