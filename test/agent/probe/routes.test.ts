/** Tests on the real kernel what a host says about the routes of a client, and that each command repairs what it is for. */
import type { ExecutionContext } from "ava";
import { createNamespace, inNamespace, type Namespace, removeNamespace } from "../../../netns/namespace.js";
import { SourceRouting } from "../../../src/agent/network/kernel/source-routing.js";
import { callFollower, type TaskCall } from "../../../src/agent/probe/routes/follow-call.js";
import { followClient } from "../../../src/agent/probe/routes/follow-client.js";
import { HostRoutes, routeFaults } from "../../../src/agent/probe/routes/host-routes.js";
import type { FirewallVerdict } from "../../../src/api/generated/tswarm/v1/connection_check.js";
import {
  FollowClientRequest_Delivery as Delivery,
  FollowClientRequest,
} from "../../../src/api/generated/tswarm/v1/probe.js";
import { routeCommand, routeFaultText } from "../../../src/diagnosis/network/host-route-wording.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { shell } from "../../netns/packet-filter/network.js";

const HOST = `
  link set lo up
  link add tswarm0 up type bridge
  link add c0 up type bridge
  link add s0 up type bridge
  tuntap add vpn0 mode tun
  link set vpn0 up
  address add 172.18.0.1/16 dev tswarm0
  address add fd3c:9a51:7be2::ac12:1/112 dev tswarm0 nodad
  address add 10.77.1.1/24 dev c0
  address add fd77:1::1/64 dev c0 nodad
  address add 10.77.2.1/24 dev s0
  address add 100.64.0.1/32 dev vpn0
  route add default via 10.77.1.2
  route add ::/0 via fd77:1::2`;
const FORWARDING = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.rp_filter=0";
const EXIT_NODE = "ip route add default dev vpn0 table 52; ip rule add priority 5270 lookup 52";
const EXIT_NODE6 = EXIT_NODE.replaceAll("ip ", "ip -6 ");
const WG_QUICK = `ip route add default dev vpn0 table 51820
  ip rule add not fwmark 51820 table 51820; ip rule add table main suppress_prefixlength 0`;
const TO_TASKS = "sends the packets for tasks (172.18.0.0/16) to vpn0 instead of tswarm0";
const ANSWERS = "sends the answers of 10.77.1.1 to outside clients to vpn0 instead of c0";
const SIX = { client: "2001:db8::7" };
const on = (...addresses: string[]) => ({
  port: { protocol: "tcp", publishedPort: 8080, targetPort: 8080, addresses },
});

let count = 0;

function makeHost(t: ExecutionContext, script: string): Namespace {
  const host = createNamespace(`tsw-rt${process.pid}-${count++}`);
  t.teardown(() => {
    host.close();
    removeNamespace(host.name);
  });
  shell(host, `echo '${HOST}' | ip -batch -; ${FORWARDING}\n${script}`);
  return host;
}

const crowdSec = (banned: string) => `ipset create bans hash:net timeout 300; ipset add bans ${banned}
  iptables-nft -A FORWARD -m set --match-set bans src -j DROP`;
const CROWDSEC_TABLE = `nft 'table ip crowdsec { counter bans { }; set bans { type ipv4_addr; flags timeout; elements = { 203.0.113.7 timeout 4h }; }
  chain forward { type filter hook forward priority -10; ip saddr @bans counter name bans drop; }; }'`;

const atIngress = (family: string, devices: string, rule: string) =>
  `nft 'table ${family} ban { chain i { type filter hook ingress ${devices} priority -500; ${rule}; }; }'`;
const BELOW_C0 = "ip link add port0 up master c0 type veth peer port1";

interface Case {
  readonly script?: string;
  readonly request?: Partial<FollowClientRequest>;
  /** What is found for each way, as "LINK ADDRESS: FINDING". */
  readonly ways: readonly string[];
  /** Whether the node finds it without being asked about a client. */
  readonly isReported?: boolean;
}

// biome-ignore format: a table
const CASES: Readonly<Record<string, Case>> = {
  "an ordinary host": { ways: ["c0 10.77.1.1: "] },
  "an exit node": { script: EXIT_NODE, ways: [`c0 10.77.1.1: routing rule 5270 (table 52) ${TO_TASKS}`], isReported: true },
  "an exit node and rp_filter": { script: `${EXIT_NODE}; sysctl -qw net.ipv4.conf.all.rp_filter=1`, ways: [`c0 10.77.1.1: routing rule 5270 (table 52) ${TO_TASKS}`], isReported: true },
  "a rule for forwarded packets": { script: EXIT_NODE.replace("lookup", "iif c0 lookup"), ways: [`c0 10.77.1.1: routing rule 5270 (table 52) ${TO_TASKS}`], isReported: true },
  "wg-quick": { script: WG_QUICK, ways: [`c0 10.77.1.1: routing rule 32765 (table 51820) ${ANSWERS}`], isReported: true },
  "a kill switch": { script: "ip rule add priority 100 to 172.16.0.0/12 prohibit", ways: ["c0 10.77.1.1: routing rule 100 rejects the packets for tasks (172.18.0.0/16) with EACCES"], isReported: true },
  "a table that rejects": { script: "ip route add unreachable default table 7; ip rule add priority 100 to 172.16.0.0/12 lookup 7", ways: ["c0 10.77.1.1: routing rule 100 (table 7) rejects the packets for tasks (172.18.0.0/16) with EHOSTUNREACH"], isReported: true },
  "a narrower route in the main table": { script: "ip route add 172.18.0.0/24 dev vpn0", ways: [`c0 10.77.1.1: routing table main ${TO_TASKS}`], isReported: true },
  "OpenVPN's two halves": { script: "ip route add 0.0.0.0/1 dev vpn0; ip route add 128.0.0.0/1 dev vpn0", ways: [`c0 10.77.1.1: routing table main ${ANSWERS}`], isReported: true },
  "a ban by a route": { script: "ip route add blackhole 203.0.113.7", ways: ["c0 10.77.1.1: routing table main rejects the answers of 10.77.1.1 to outside clients with EINVAL"] },
  "no forwarding": { script: "sysctl -qw net.ipv4.ip_forward=0", ways: ["c0 10.77.1.1: the host does not forward IPv4 packets"] },
  "a client in the VPN": { script: EXIT_NODE.replace("default", "100.64.0.9"), request: { client: "100.64.0.9" }, ways: ["vpn0 100.64.0.1: "] },
  "a VPN that announces the LAN": { script: EXIT_NODE.replace("default", "10.77.1.0/24"), request: { client: "10.77.1.2" }, ways: [`c0 10.77.1.1: routing rule 5270 (table 52) ${ANSWERS}`] },
  "a port on the VPN's address": { request: on("100.64.0.1"), ways: [] },
  "a port on the client's interface": { request: on("c0"), ways: ["c0 10.77.1.1: "] },
  "a port on a floating address": { script: "ip address add 192.0.2.9 dev lo", request: on("192.0.2.9"), ways: ["c0 192.0.2.9: "] },
  "an address of another interface": { request: { address: "10.77.2.1" }, ways: ["c0 10.77.2.1: "] },
  "a ban in the forward chain": { script: "iptables-nft -A FORWARD -s 203.0.113.7 -j DROP", ways: ["c0 10.77.1.1: iptables-nft filter: -A FORWARD -s 203.0.113.7/32 -j DROP"] },
  "a ban in the input chain": { script: "iptables-nft -A INPUT -s 203.0.113.7 -j DROP", ways: ["c0 10.77.1.1: "] },
  "that ban, for a task in the host's network": { script: "iptables-nft -A INPUT -s 203.0.113.7 -j DROP", request: { delivery: Delivery.LOCAL }, ways: ["c0 10.77.1.1: iptables-nft filter: -A INPUT -s 203.0.113.7/32 -j DROP"] },
  "CrowdSec's IP set": { script: crowdSec("203.0.113.0/24"), ways: [`c0 10.77.1.1: iptables-nft filter: -A FORWARD -m set --match-set bans src -j DROP`] },
  "that set, with other addresses": { script: crowdSec("203.0.113.8"), ways: ["c0 10.77.1.1: "] },
  "that set, with an exception": { script: `${crowdSec("203.0.113.0/24")}; ipset add bans 203.0.113.7 nomatch`, ways: ["c0 10.77.1.1: "] },
  "a set of friends, in legacy iptables": { script: "ipset create friends hash:ip; iptables-legacy -A FORWARD -i c0 -m set ! --match-set friends src -j DROP", ways: ["c0 10.77.1.1: iptables-legacy filter: -A FORWARD -i c0 -m set ! --match-set friends src -j DROP"] },
  "a set of IPv6 addresses": { script: `ipset create bans hash:net family inet6; ipset add bans ${SIX.client}; ip6tables-nft -A FORWARD -m set --match-set bans src -j DROP`, request: SIX, ways: ["c0 fd77:1::1: ip6tables-nft filter: -A FORWARD -m set --match-set bans src -j DROP"] },
  "a set of addresses with ports": { script: "ipset create bans hash:ip,port; ipset add bans 203.0.113.7,8080; iptables-nft -A FORWARD -m set --match-set bans src,dst -j DROP", ways: ["c0 10.77.1.1: unclear"] },
  "CrowdSec's table of nf_tables": { script: CROWDSEC_TABLE, ways: ['c0 10.77.1.1: nft ip crowdsec: ip saddr @bans counter name "bans" drop'] },
  "that table, for another client": { script: CROWDSEC_TABLE, request: { client: "203.0.113.8" }, ways: ["c0 10.77.1.1: "] },
  "a ban of the answers before routing": { script: "iptables-nft -t raw -A PREROUTING -s 172.18.0.2 -j DROP", ways: ["c0 10.77.1.1: iptables-nft raw: -A PREROUTING -s 172.18.0.2/32 -j DROP, which stops the answers"] },
  "a port closed at the ingress": { script: atIngress("netdev", "device c0", "tcp dport 8080 drop"), ways: ["c0 10.77.1.1: nft netdev ban: tcp dport 8080 drop"] },
  "a ban at the ingress of two devices": { script: atIngress("netdev", "devices = { s0, c0 }", "ip saddr 203.0.113.7 drop"), ways: ["c0 10.77.1.1: nft netdev ban: ip saddr 203.0.113.7 drop"] },
  "a ban at the ingress, in the family inet": { script: atIngress("inet", "device c0", "ip saddr 203.0.113.7 drop"), ways: ["c0 10.77.1.1: nft inet ban: ip saddr 203.0.113.7 drop"] },
  "a ban of IPv4 at the ingress, and an IPv6 client": { script: atIngress("netdev", "device c0", "ip saddr 0.0.0.0/0 drop"), request: SIX, ways: ["c0 fd77:1::1: "] },
  "a ban of another client at the ingress": { script: atIngress("netdev", "device c0", "ip saddr 203.0.113.8 drop"), ways: ["c0 10.77.1.1: "] },
  "a ban at the ingress of another device": { script: atIngress("netdev", "device s0", "drop"), ways: ["c0 10.77.1.1: "] },
  "a policy at the ingress of a bridge's port": { script: `${BELOW_C0}; ${atIngress("netdev", "device port0", "policy drop")}`, ways: ["c0 10.77.1.1: unclear"] },
  "a ban of another client at that port": { script: `${BELOW_C0}; ${atIngress("netdev", "device port0", "ip saddr 203.0.113.8 drop")}`, ways: ["c0 10.77.1.1: "] },
  "native IPv6 and the input chain": { script: "ip6tables-nft -P INPUT DROP", request: SIX, ways: ["c0 fd77:1::1: "] },
  "relayed IPv6 and the input chain": { script: "ip6tables-nft -P INPUT DROP", request: { ...SIX, delivery: Delivery.RELAYED }, ways: ["c0 fd77:1::1: ip6tables-nft filter: policy of chain INPUT"] },
  "relayed IPv6 and an exit node for IPv4": { script: EXIT_NODE, request: { ...SIX, delivery: Delivery.RELAYED }, ways: [`c0 fd77:1::1: routing rule 5270 (table 52) ${TO_TASKS}`], isReported: true },
  "native IPv6 and an exit node": { script: EXIT_NODE6, request: SIX, ways: [`c0 fd77:1::1: routing rule 5270 (table 52) ${TO_TASKS.replace("172.18.0.0/16", "fd3c:9a51:7be2::ac12:0/112")}`], isReported: true },
};

function verdictText({ blockedBy, unclearRules }: Pick<FirewallVerdict, "blockedBy" | "unclearRules">): string {
  return blockedBy || (unclearRules.length > 0 ? "unclear" : "");
}

for (const [title, { script = "", request, ways, isReported = false }] of Object.entries(CASES)) {
  kernelTest(`a client's way with ${title}`, { needs: ["ipv6", "nftables", "iptables-nft"] }, (t) => {
    const host = makeHost(t, script);
    const asked = FollowClientRequest.fromPartial({ client: "203.0.113.7", ...on(), ...request });
    const follow = () => inNamespace(host, () => followClient(asked, () => "172.18.0.2")).ways;
    const found = follow();
    t.deepEqual(
      found.map(
        (one) => `${one.link} ${one.address}: ${one.routeFault ? routeFaultText(one.routeFault) : verdictText(one)}`,
      ),
      ways,
    );
    for (const { blockedBy, isByRule } of found) t.is(isByRule, blockedBy !== "" && !blockedBy.includes("policy of"));
    const { routeFault } = found[0] ?? {};
    t.deepEqual(inNamespace(host, routeFaults), { faults: isReported ? [routeFault] : [] });
    // The rule for the answers of a sandbox needs the data plane, which test/cluster/net-check-evidence.ts has.
    const command = routeFault && routeCommand(routeFault);
    if (!command || command.includes(" from ")) return;
    shell(host, command);
    t.not(follow()[0]!.routeFault?.kind, routeFault.kind, command);
  });
}

kernelTest(
  "a second uplink answers by its mark, and a strict reverse-path filter is named",
  { needs: ["ipv6", "nftables"] },
  (t) => {
    const host = makeHost(
      t,
      "ip route add default via 10.77.2.2 table 200; ip rule add priority 200 from 10.77.2.1 lookup 200",
    );
    inNamespace(host, () => {
      const routing = new SourceRouting("tswarm0");
      routing.follow("172.18.0.0/16");
      routing.close();
    });
    const asked = FollowClientRequest.fromPartial({ client: "203.0.113.7", ...on("10.77.2.1") });
    const fault = () => inNamespace(host, () => followClient(asked, () => "172.18.0.2")).ways[0]!.routeFault;
    t.is(fault(), undefined);
    shell(host, "sysctl -qw net.ipv4.conf.all.rp_filter=1");
    t.regex(routeFaultText(fault()!), /^rp_filter drops the packets of outside clients on s0/);
    shell(host, routeCommand(fault()!)!);
    t.is(fault(), undefined);
    shell(
      host,
      "ip route add default dev vpn0 table 52; ip rule add priority 100 fwmark 0x41000000/0xff000000 lookup 52",
    );
    t.regex(
      routeFaultText(fault()!),
      /^routing rule 100 \(table 52\) sends the answers of 10.77.2.1 .* to vpn0 instead of s0$/,
    );
  },
);

kernelTest("a host names a client in each network that it has a route to", { needs: ["ipv6"] }, (t) => {
  const host = makeHost(t, "ip route add 100.64.0.9 dev vpn0 table 52; ip address add 10.77.2.254/24 dev s0");
  const found = inNamespace(host, () => {
    using routes = new HostRoutes("ip");
    return routes.neighbours("s0");
  });
  t.deepEqual([found[0], found.slice(1).sort()], ["10.77.2.253", ["10.77.1.254", "100.64.0.9"]]);
});

/** The chains by which ufw is recognized, its test of the destination, and its default policies. */
const UFW = `iptables-nft -N ufw-user-forward; iptables-nft -N ufw-not-local; iptables-nft -A INPUT -j ufw-not-local
  iptables-nft -A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN; iptables-nft -A ufw-not-local -j DROP
  iptables-nft -P INPUT DROP`;
const TO_HOST = { address: "10.77.1.1" };

/** Each script with a call of the task 172.18.0.3, and what the host says of it, as "CHAIN: RULE | REMEDY". */
// biome-ignore format: a table
const CALLS: Readonly<Record<string, readonly [string, Partial<TaskCall>, string | undefined]>> = {
  "an ordinary host": ["", {}, "forward:  | "],
  "a ban of the task": ["iptables-nft -A FORWARD -s 172.18.0.3 -j REJECT", {}, "forward: iptables-nft filter: -A FORWARD -s 172.18.0.3/32 -j REJECT --reject-with icmp-port-unreachable | "],
  "a ban of another task": ["iptables-nft -A FORWARD -s 172.18.0.4 -j DROP", {}, "forward:  | "],
  "a ban of the server by CrowdSec": [crowdSec("203.0.113.7"), {}, "forward: iptables-nft filter: -A FORWARD -m set --match-set bans src -j DROP, which stops the answers | "],
  "a rule for the host's own addresses": ["iptables-nft -t raw -A PREROUTING -m addrtype --dst-type LOCAL -j DROP", {}, "forward:  | "],
  "a limit on the rate": ["iptables-nft -A FORWARD -m limit --limit 1/s -j DROP", {}, "forward: unclear | "],
  "ufw, and a server outside": [UFW, {}, "forward:  | "],
  "ufw, and a port of the host": [UFW, TO_HOST, "input: iptables-nft filter: policy of chain INPUT | ufw allow from 172.18.0.0/16 to any port 5432 proto tcp"],
  "ufw, and a published port": [UFW, { ...TO_HOST, isPublished: true }, "forward:  | "],
  "a ban of the task from the host": ["iptables-nft -A INPUT -s 172.18.0.3 -j DROP", TO_HOST, "input: iptables-nft filter: -A INPUT -s 172.18.0.3/32 -j DROP | "],
  "a source on an overlay network": [UFW, { source: "10.0.1.5" }, undefined],
};

for (const [title, [script, call, expected]] of Object.entries(CALLS)) {
  kernelTest(`a task's call with ${title}`, { needs: ["ipv6", "nftables", "iptables-nft"] }, (t) => {
    const asked = { source: "172.18.0.3", address: "203.0.113.7", port: 5432, ...call };
    const found = inNamespace(makeHost(t, script), () => callFollower()(asked));
    t.is(
      found && `${found.isInput ? "input" : "forward"}: ${found.error}${verdictText(found)} | ${found.remedy}`,
      expected,
    );
  });
}
