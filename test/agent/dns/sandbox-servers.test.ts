import test from "ava";
import { upstreamsAt } from "../../../src/agent/dns/resolv-conf.js";
import { sandboxServers } from "../../../src/agent/dns/sandbox-servers.js";
import { SHOP } from "./sandbox.js";

const networks = [
  { id: "i", name: "ingress", subnet: "10.0.0.0/24", ingress: true },
  { ...SHOP, subnet6: "fd00:1::/64" },
];
const TASKS = {
  ordinary: { hasWayOut: true },
  "with IPv6": { hasWayOut: true, ipv6Egress: "all-hosts" },
  "open internal": {},
  closed: { hasClosedDns: true },
  "closed, but on the engine's bridge": { hasClosedDns: true, hasWayOut: true },
  VPN: { hasWayOut: true, administersNetwork: true },
  "closed VPN": { hasClosedDns: true, administersNetwork: true },
  "only public": { hasWayOut: true, allowTo: { list: "public", nodeAddresses: [], proxyPorts: [] } },
  "no destination": { hasWayOut: true, allowTo: { list: "none", nodeAddresses: [], proxyPorts: [] } },
} as const;

for (const [kind, source, address, wanted] of [
  ["ordinary", "own", "192.0.2.53", "sandbox only-to-check"],
  ["ordinary", "own", "10.0.1.2", "sandbox"],
  ["ordinary", "own", "fd00:1::2", "sandbox"],
  ["ordinary", "own", "127.0.0.1", "sandbox if-unreachable"],
  ["ordinary", "own", "10.0.0.2", "host"],
  ["ordinary", "own", "2001:db8::53", "sandbox if-unreachable"],
  ["ordinary", "inherited", "192.0.2.53", "host"],
  ["with IPv6", "own", "2001:db8::53", "sandbox only-to-check"],
  ["with IPv6", "own", "::1", "sandbox if-unreachable"],
  ["with IPv6", "own", "fe80::1%eth0", "host"],
  ["open internal", "own", "192.0.2.53", "sandbox if-unreachable"],
  ["closed", "own", "10.0.0.2", "sandbox"],
  ["closed", "inherited", "192.0.2.53", "nowhere"],
  ["closed, but on the engine's bridge", "inherited", "192.0.2.53", "host"],
  ["VPN", "own", "127.0.0.1", "sandbox"],
  ["VPN", "inherited", "127.0.0.53", "host"],
  ["closed VPN", "inherited", "127.0.0.53", "nowhere"],
  ["closed VPN", "inherited", "192.0.2.53", "sandbox"],
  ["only public", "own", "192.0.2.53", "sandbox only-to-check"],
  ["only public", "own", "10.0.0.2", "sandbox"],
  ["only public", "own", "127.0.0.53", "sandbox"],
  ["only public", "inherited", "10.0.0.2", "host"],
  ["no destination", "own", "10.0.1.2", "sandbox"],
  ["no destination", "inherited", "192.0.2.53", "nowhere"],
] as const) {
  test(`${kind}: the ${source} server ${address} is asked from ${wanted}`, (t) => {
    const nameServers = source === "own" ? [address] : [];
    const task = { id: "t", name: "t", hostname: "t", attachments: [], nameServers, ...TASKS[kind] };
    const inherited = () => upstreamsAt(source === "own" ? [] : [address]);
    const [server] = (sandboxServers({ task, namespacePath: "sandbox", networks }, inherited) ?? inherited)();
    t.is(server ? `${server.namespacePath ?? "host"} ${server.fromHost ?? ""}`.trim() : "nowhere", wanted);
  });
}
