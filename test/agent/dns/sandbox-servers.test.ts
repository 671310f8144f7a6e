import test from "ava";
import { upstreamsAt } from "../../../src/agent/dns/resolv-conf.js";
import { sandboxServers, trustedServers } from "../../../src/agent/dns/sandbox-servers.js";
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
  ["ordinary", "engine's", "192.0.2.53", "sandbox only-to-check"],
  ["ordinary", "engine's", "127.0.0.1", "host"],
  ["ordinary", "engine's", "10.0.0.2", "host"],
  ["ordinary", "engine's", "10.0.1.2", "sandbox"],
  ["open internal", "engine's", "192.0.2.53", "host"],
  ["closed", "engine's", "192.0.2.53", "nowhere"],
  ["closed", "engine's", "127.0.0.1", "nowhere"],
  ["closed", "engine's", "10.0.1.2", "sandbox"],
  ["VPN", "engine's", "192.0.2.53", "sandbox"],
  ["VPN", "engine's", "127.0.0.53", "host"],
  ["closed VPN", "engine's", "127.0.0.53", "nowhere"],
  ["only public", "engine's", "192.168.0.53", "host"],
  ["no destination", "engine's", "192.0.2.53", "nowhere"],
] as const) {
  test(`${kind}: the ${source} server ${address} is asked from ${wanted}`, (t) => {
    const nameServers = source === "own" ? [address] : [];
    const engineDns = { servers: source === "inherited" ? [] : [address], search: [], options: [] };
    const task = { id: "t", name: "t", hostname: "t", attachments: [], nameServers, engineDns, ...TASKS[kind] };
    const inherited = () => upstreamsAt(source === "own" ? [] : [address]);
    const [server] = (sandboxServers({ task, namespacePath: "sandbox", networks }, inherited) ?? inherited)();
    t.is(server ? `${server.namespacePath ?? "host"} ${server.fromHost ?? ""}`.trim() : "nowhere", wanted);
  });
}

test("the host asks the engine's servers for listed names, except for one on the task's networks", (t) => {
  const trusted = (...servers: string[]) => {
    const engineDns = { servers, search: [], options: [] };
    const task = { id: "t", name: "t", hostname: "t", attachments: [], engineDns, ...TASKS["only public"] };
    return trustedServers({ task, namespacePath: "sandbox", networks });
  };
  t.deepEqual(trusted("127.0.0.1", "10.0.1.2", "10.0.0.2"), upstreamsAt(["127.0.0.1", "10.0.0.2"]));
  t.is(trusted("10.0.1.2"), undefined);
});
