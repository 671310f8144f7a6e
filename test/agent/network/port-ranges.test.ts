/** Counts what a large range of ports costs the data plane. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test from "ava";
import { abridge } from "../../../ipvs/fwmark/abridged.js";
import { wantedIpvs } from "../../../ipvs/fwmark/ipvs-state.js";
import { setsRebuilt } from "../../../ipvs/fwmark/mark-sets.js";
import { withUdpServices } from "../../../ipvs/fwmark/udp-services.js";
import { close, listen } from "../../../native-bindings/libc.js";
import { RouteSocket, setLink } from "../../../native-bindings/route/index.js";
import { listeningSockets } from "../../../native-bindings/socket-diagnostics.js";
import { ON_LOOPBACK, outsidePorts } from "../../../native-bindings/socket-filter.js";
import { inNewNetworkNamespace } from "../../../native-bindings/thread-namespace.js";
import { compileRules } from "../../../netns/packet-filter/nftables-compile.js";
import { boundDescriptor } from "../../../netns/sockets.js";
import { NetworkKeyStore } from "../../../src/agent/network/encryption/network-key-store.js";
import { GatewayAddresses } from "../../../src/agent/network/gateway-addresses.js";
import {
  hostListensOn,
  hostServicePorts,
  type LoopbackListener,
} from "../../../src/agent/network/kernel/listening-ports.js";
import { WantedState } from "../../../src/agent/network/wanted/wanted-state.js";
import { BUILD } from "../../../src/host/installation.js";
import { A, web } from "../../ipvs/services.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { serviceRow, update } from "./rows.js";

const numbers = (first: number, length: number) => Array.from({ length }, (_, at) => first + at);
const range = (first: number, length: number) =>
  numbers(first, length).map((port) => ({ name: "", protocol: "udp" as const, publishedPort: port, targetPort: port }));

function publishing(stateDir: string, count: number, programs: readonly LoopbackListener[] = []): WantedState {
  const node = { nodeId: "node", stateDir, vxlanPort: 4789, underlayMtu: 1500, bridgeName: "tswarm0" };
  const wanted = new WantedState(
    { ...node, loadBalancer: "nftables", packetFilter: "nftables", lookIntervalMs: 4000 },
    { facts: { hasIpv6: false }, canIsolatePorts: () => true, loopbackPrograms: () => programs },
    new GatewayAddresses(join(stateDir, "gateway.json"), () => "172.18.0.0/16"),
    new NetworkKeyStore(join(stateDir, "keys.json"), () => undefined),
  );
  const subnet = { subnet: "10.0.0.0/24", gatewayPrefix: "10.0.0.1/24" };
  wanted.networks.set("n1", { id: "n1", name: "ingress", vni: 4096, ...subnet, ingress: true, internal: false });
  wanted.setIngress({ networkId: "n1", addressPrefix: "10.0.0.2/24" });
  wanted.rows.apply(update({ services: [serviceRow({ ports: range(10_000, count) })] }));
  wanted.setTask({
    ...{ id: "t1", name: "web.1", slot: 1, serviceId: "s1", serviceName: "web", hostname: "web" },
    attachments: [{ networkId: "n1", addressPrefix: "10.0.0.4/24" }],
    ingressPorts: range(10_000, count),
    hostPorts: [...range(20_000, count), ...range(30_000, count).map((port) => ({ ...port, addresses: ["eth0"] }))],
  });
  return wanted;
}

test("ranges need as many rules, elements and checks of the firewall as single ports", (t) => {
  const work = (count: number) => {
    const wanted = publishing(temporaryDirectory(t), count);
    const rules = [wanted.hostRules(), wanted.sandboxRules("t1")].flatMap(compileRules).flatMap((table) => table.rules);
    return [rules.length, wanted.unrestrictedPorts(), rules.some(({ portSet }) => portSet && portSet.ports.length > 8)];
  };
  t.deepEqual(work(10_000), work(1));
});

test("the host's rules are worked out again only when their input changes", (t) => {
  const programs: LoopbackListener[] = [];
  const wanted = publishing(temporaryDirectory(t), 100, programs);
  const changes = [
    () => programs.push({ address: "127.0.0.53", port: 10_053 }),
    () => wanted.rows.apply(update({ services: [serviceRow({ serviceId: "s2", ports: range(53, 1) })] })),
    () => wanted.tasks.delete("t1"),
  ];
  for (const change of changes) {
    const before = wanted.hostRules();
    t.true(wanted.hostRules() === before);
    change();
    t.notDeepEqual(wanted.hostRules(), before);
  }
});

test("IPVS is compared by one port of each protocol", (t) => {
  const published = (["tcp", "udp"] as const).flatMap((protocol) => numbers(1, 99).map((port) => ({ protocol, port })));
  const wanted = [web(300, { [A]: 1 }, { virtual: undefined, published }), web(301, {})];
  const { services, sets } = abridge(wanted)!;
  t.is(sets.ip.frontends.publishedServices.size, 2);
  t.deepEqual(setsRebuilt(sets, services), []);
  t.deepEqual(wantedIpvs(withUdpServices(services)), wantedIpvs(withUdpServices(wanted)));
});

kernelTest("the kernel leaves the relay's sockets out of its lists", { needs: ["ipv6", "native-speed"] }, (t) => {
  inNewNetworkNamespace(() => {
    using routes = RouteSocket.open();
    routes.execute(setLink({ name: "lo" }, { up: true }));
    for (const protocol of ["tcp", "udp"] as const) {
      for (const port of [53, ...numbers(999, 103)]) {
        const fd = boundDescriptor(protocol, { address: port === 53 ? "127.0.0.53" : "::", port });
        t.teardown(() => close(fd));
        if (protocol === "tcp") listen(fd, 1);
      }
      const listed = (filter: Uint8Array) => new Set(listeningSockets(protocol, filter).map(({ port }) => port));
      t.deepEqual(listed(ON_LOOPBACK), new Set([53]));
      t.deepEqual(
        [
          ...listed(
            outsidePorts([
              [1051, 1100],
              [1000, 1049],
            ]),
          ),
        ].sort(),
        [1050, 1101, 53, 999],
      );
    }
    t.deepEqual(hostServicePorts(4789, { tcp: numbers(999, 102), udp: numbers(1000, 102) }), {
      tcp: [1101],
      udp: [999],
    });
    t.deepEqual([53, 998, 999, 65_535].filter(hostListensOn), [999]);
  });
});

/** Prints what differs after each change: of a range beside 3,500 scattered ports, as its backend comes and goes. */
const IN_CONTAINER = `
import { NftablesLoadBalancer } from "${BUILD}/ipvs/nftables/driver.js";
import { NftablesFilter } from "${BUILD}/netns/packet-filter/nftables-filter.js";
import { hostRules } from "${BUILD}/src/agent/network/rules/host-rules.js";
const published = Array.from({ length: 13500 }, (_, at) => ({ protocol: "udp", port: at < 10000 ? at + 1 : 2 * at }));
const print = (drift) => console.log(drift.filter(({ state }) => state !== "present").length);
const bridge = { bridge: "tswarm0", bridgeSubnet: "172.18.0.0/16", ingressAddress: "172.18.0.2", vxlanPort: 4789 };
const rules = hostRules({ ...bridge, meshPorts: published, hostPorts: [] });
new NftablesFilter().apply(rules);
print(new NftablesFilter().observe(rules));
const balancer = new NftablesLoadBalancer({});
for (const destinations of [[], [{ address: "10.0.0.4", weight: 1 }], undefined]) {
  const services = destinations ? [{ id: "media", mark: 300, published, destinations }] : [];
  balancer.apply(services);
  print(new NftablesLoadBalancer({}).observe(services));
}`;

kernelTest("thousands of ports are published in a user namespace", { needs: ["nftables", "native-speed"] }, (t) => {
  const node = [process.execPath, "--input-type=module", "-e", IN_CONTAINER];
  t.is(execFileSync("unshare", ["--map-root-user", "--net", ...node], { encoding: "utf8" }), "0\n0\n0\n0\n");
});
