/** Finds the ports of Docker's routing mesh in a real kernel, which has the rules of each kind of engine. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import test from "ava";
import { inNamespace } from "../../../netns/namespace.js";
import { parseIptablesSave } from "../../../netns/packet-filter/iptables-save.js";
import { type Mesh, publishedByMesh, servedMeshPorts } from "../../../src/migrate/check/firewall/mesh-ports.js";
import { observeKernel } from "../../../src/migrate/check/firewall/observe.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { makeNetwork, type Network, shell } from "../../netns/packet-filter/network.js";

const SANDBOX = "172.18.0.2";
/** A container whose address begins like the sandbox's. */
const CONTAINER = "172.18.0.21";
const FOUND = ["8080/tcp", "53/udp"];

const engine = (ServerVersion: string, hasProxy = true): Mesh["engineInfo"] => ({
  ServerVersion,
  FirewallBackend: { Driver: "iptables", ...(hasProxy && { Info: [["EnableUserlandProxy", "true"]] }) },
});
const MESH: Mesh = {
  engineInfo: engine("29.10.2"),
  rules: {
    saved: [{ program: "iptables", tables: parseIptablesSave("*filter\n:DOCKER-USER - [0:0]\nCOMMIT\n") }],
    native: [],
  },
  sandbox: { link: "docker_gwbridge", address: SANDBOX },
  network: { EnableIPv6: false, Options: null },
};

function portsOn({ router }: Network): readonly string[] {
  const ports = inNamespace(router, () => servedMeshPorts({ ...MESH, rules: observeKernel("tswarm0").rules.ip }));
  return ports.map(({ port, protocol }) => `${port}/${protocol}`);
}

const inChain = (chain: string) => `iptables-nft -N DOCKER-USER
  for chain in DOCKER DOCKER-INGRESS; do iptables-nft -t nat -N $chain; done
  iptables-nft -t nat -A DOCKER -p tcp --dport 9090 -j DNAT --to ${CONTAINER}:80
  iptables-nft -t nat -A ${chain} -p tcp --dport 8080 -j DNAT --to ${SANDBOX}:8080
  iptables-nft -t nat -A ${chain} -p udp --dport 53 -j DNAT --to ${SANDBOX}:53
  iptables-nft -t nat -A ${chain} -j RETURN`;

const IN_NFTABLES = `nft -f - <<'END'
table ip docker-bridges {
  chain forward { type filter hook forward priority 0; ip daddr ${SANDBOX} tcp dport 7070 accept; }
  chain translate {
    tcp dport 9090 counter dnat to ${CONTAINER}:80
    tcp dport 8080 counter dnat to ${SANDBOX}:8080 comment "DNAT"
    iifname != docker_gwbridge udp dport 53 dnat to ${SANDBOX}:53
  }
}
END`;

for (const [title, rules] of [
  ["before 29.8", inChain("DOCKER-INGRESS")],
  ["since 29.8", inChain("DOCKER")],
  ["with the nftables backend", IN_NFTABLES],
] as const) {
  kernelTest(`the ports of the mesh are found ${title}`, { needs: ["nftables", "iptables-nft"] }, (t) => {
    using network = makeNetwork();
    shell(network.router, rules);
    t.deepEqual(portsOn(network), FOUND);
  });
}

kernelTest("an engine without rules has a proxy for each port", { needs: ["nftables", "iptables-nft"] }, async (t) => {
  using network = makeNetwork();
  for (const [namespace, port, address] of [
    [network.router, 8080, SANDBOX],
    [network.router, 9090, CONTAINER],
    [network.server, 7070, SANDBOX],
  ] as const) {
    const flags = `-proto tcp -host-ip 0.0.0.0 -host-port ${port} -container-ip ${address}`.split(" ");
    const proxy = inNamespace(namespace, () => spawn("sh", ["-c", "echo; read line", "docker-proxy", ...flags]));
    t.teardown(() => void proxy.kill());
    await once(proxy.stdout, "data");
  }
  t.deepEqual(portsOn(network), ["8080/tcp"]);
});

const NO_RULES = { saved: [], native: [] };
const BOUND = { "com.docker.network.bridge.host_binding_ipv4": "10.0.0.1" };

for (const [title, more, hasIpv6, isForwarded] of [
  ["29.7", { engineInfo: engine("29.7.2") }, false, true],
  ["29.7 without rules", { engineInfo: engine("29.7.2"), rules: NO_RULES }, false, true],
  ["29.8", { engineInfo: engine("29.8.0") }, true, true],
  ["29.10", {}, true, true],
  ["29.10 without rules", { rules: NO_RULES }, true, false],
  ["29.10 without docker-proxy", { engineInfo: engine("29.10.2", false) }, false, true],
  ["29.10 on a bridge with IPv6", { network: { EnableIPv6: true, Options: null } }, false, true],
  ["29.10 on one address", { network: { EnableIPv6: false, Options: BOUND } }, false, true],
] as const) {
  test(`how clients reach the mesh of ${title}`, (t) => {
    const port = publishedByMesh({ ...MESH, ...more }, { protocol: "tcp", port: 8080 });
    t.deepEqual([port.hasIpv6, port.today !== undefined], [hasIpv6, isForwarded]);
  });
}
