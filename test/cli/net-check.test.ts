/** Tests the diagnosis of probes that failed. */
import test from "ava";
import { ItemState, type NodeObservation, ObserveResult, PathKind } from "../../src/api/generated/tswarm/v1/link.js";
import { ProbeOutcome as Outcome, Probe, ProbeResult } from "../../src/api/generated/tswarm/v1/probe.js";
import { type CompletedProbe, probeFindings, rowOf } from "../../src/cli/net/check/diagnose.js";
import type { ProbeSubject } from "../../src/cli/net/check/plan.js";
import { twinned } from "../wording/twinned.js";

const NAME: ProbeSubject = { kind: "name", network: "shop", name: "web", expected: "10.0.1.2" };
const VIRTUAL: ProbeSubject = { kind: "virtual", network: "shop", name: "web" };
const PORT: ProbeSubject = { kind: "port", service: "web", port: "8080/tcp", target: 80, isInternal: false };
const DATAGRAMS: ProbeSubject = { kind: "datagrams", service: "dns", port: "53/udp", stopped: ["10.0.0.5"] };
const TUNNEL: ProbeSubject = { kind: "tunnel", network: "ingress" };

const findingsOf = await twinned(probeFindings, "src/cli/net/check/diagnose.ts");
const diagnose = (...args: Parameters<typeof probeFindings>) => probeFindings(...args).map(rowOf);

function checked(
  subject: ProbeSubject,
  result: Partial<ProbeResult>,
  more: Partial<CompletedProbe> = {},
): CompletedProbe {
  const about = { nodeId: "n1", from: "one", to: "two", toNodeId: "n2", probe: Probe.fromPartial({}) };
  return { ...about, subject, result: ProbeResult.fromPartial(result), ...more };
}

function drifted(nodeId: string, key: string): NodeObservation {
  const item = { kind: "link", place: "network", key, state: ItemState.ITEM_MISSING };
  return { nodeId, hostname: nodeId, error: "", result: ObserveResult.fromPartial({ items: [item] }) };
}

const silent = { outcome: Outcome.PROBE_SILENT };
const answered = { outcome: Outcome.PROBE_ANSWERED };
const refused = { outcome: Outcome.PROBE_REFUSED };

const ENCRYPTED: ProbeSubject = { kind: "tunnel", network: "shop", encryption: "ipsec" };
const BY_WIREGUARD: ProbeSubject = { kind: "tunnel", network: "back", encryption: "wireguard" };
const hostsAnswer = { followUp: { shortPasses: false, hostAnswers: true } };

function shut(nodeId: string, key: string): NodeObservation {
  const found = `blocked by nft inet filter: policy of chain input, for ${key}`;
  const item = { kind: "firewall", place: "host", key, found, state: ItemState.ITEM_DIFFERENT, remedy: "nft insert …" };
  return { nodeId, hostname: nodeId, error: "", result: ObserveResult.fromPartial({ items: [item] }) };
}

const rows: readonly (readonly [string, readonly CompletedProbe[], readonly RegExp[], NodeObservation[]?])[] = [
  ["the name's own address", [checked(NAME, { ...answered, found: "10.0.1.2" })], []],
  ["another one", [checked(NAME, { ...answered, found: "10.9.9.9" })], [/^10\.9\.9\.9 instead of 10\.0\.1\.2$/]],
  ["no resolver", [checked(NAME, silent)], [/^the resolver does not answer$/]],
  ["a virtual address where nobody listens", [checked(VIRTUAL, refused)], []],
  [
    "one that is lost with an object",
    [checked(VIRTUAL, silent)],
    [/: link vxlan0 is missing$/],
    [drifted("n1", "vxlan0")],
  ],
  ["a program that listens elsewhere", [checked(PORT, refused)], [/^refused$/]],
  [
    "a port of a service on internal networks alone",
    [checked({ ...PORT, isInternal: true }, refused)],
    [/^no task is reachable: the service is only on internal networks$/],
  ],
  ["datagrams for tasks that run", [checked(DATAGRAMS, { ...answered, found: "10.0.0.6 10.0.0.7" })], []],
  [
    "datagrams for a task that stops",
    [checked(DATAGRAMS, { ...answered, found: "10.0.0.5 10.0.0.6" })],
    [/^still forwarded to 10\.0\.0\.5, which is stopping$/],
  ],
  ["a datagram that nobody refuses", [checked({ ...PORT, port: "53/udp" }, silent)], []],
  [
    "a port beyond a tunnel",
    [
      checked(PORT, silent),
      checked(TUNNEL, silent, { followUp: { shortPasses: false, hostAnswers: false } }),
      checked({ kind: "same-port", service: "web", port: "8080/tcp" }, silent),
    ],
    [/^no answer: the tunnel between one and two is blocked$/, /^host two is unreachable from one$/],
  ],
  [
    "a firewall between the hosts that drops ESP",
    [checked(ENCRYPTED, silent, hostsAnswer), checked(TUNNEL, answered, hostsAnswer)],
    [/though the tunnel of network ingress works; something between the hosts therefore drops IP protocol 50 \(ESP\)$/],
  ],
  [
    "one that drops every tunnel",
    [checked(ENCRYPTED, silent, hostsAnswer), checked(TUNNEL, silent, hostsAnswer)],
    [/^no packets pass the tunnel$/, /^no packets pass the tunnel$/],
  ],
  [
    "one that drops the packets of WireGuard",
    [checked(BY_WIREGUARD, silent, hostsAnswer), checked(ENCRYPTED, answered, hostsAnswer)],
    [/though the tunnel of network shop works; something between the hosts therefore drops UDP port 4788$/],
  ],
  [
    "a host's own firewall, which stops each kind by itself",
    [checked(ENCRYPTED, silent, hostsAnswer), checked(BY_WIREGUARD, silent, hostsAnswer)],
    [/for IPsec$/, /for WireGuard$/],
    [shut("n1", "WireGuard"), shut("n2", "IPsec")],
  ],
  [
    "a node that cannot be asked",
    [checked(TUNNEL, { outcome: Outcome.PROBE_FAILED, found: "node one is down" })],
    [/down$/],
  ],
];

test("what to do about a firewall that drops forwarded packets in both directions", (t) => {
  const items = ["to", "from"].map((way) => ({
    kind: "firewall",
    key: `${way} tasks`,
    state: ItemState.ITEM_DIFFERENT,
    remedy: `ufw ${way}`,
  }));
  const seen = { ...shut("n2", ""), result: ObserveResult.fromPartial({ items }) };
  t.like(diagnose([checked(PORT, silent)], [seen], 4789), [{ remedy: "ufw to && ufw from" }]);
});

test("what to do about a firewall that drops an encrypted network's packets", (t) => {
  const remedyOf = (subject: ProbeSubject) => diagnose([checked(subject, silent, hostsAnswer)], [], 4789)[0]?.remedy;
  t.is(remedyOf(TUNNEL), "allow UDP port 4789 between the hosts, in both directions");
  t.regex(remedyOf(ENCRYPTED) ?? "", /^allow IP protocol 50 \(ESP\) between the hosts, in both directions/);
  t.is(remedyOf(BY_WIREGUARD), "allow UDP port 4788 between the hosts, in both directions");
});

for (const [title, probes, expected, observations = []] of rows) {
  test(title, (t) => {
    const findings = findingsOf(probes, observations, 4789).map(rowOf);
    t.is(findings.length, expected.length);
    for (const [index, pattern] of expected.entries()) t.regex(findings[index]!.found, pattern);
  });
}

const LOSS = { nodeId: "n2", peerId: "n1", from: "two", to: "one", kind: PathKind.PATH_VXLAN, probes: 100, lost: 15 };

for (const [title, probe, loss, found] of [
  ["a tunnel", checked(TUNNEL, silent, hostsAnswer), LOSS, "no answer: 15 % packet loss"],
  ["a port", checked(PORT, silent), { ...LOSS, peerId: "n3" }, "no answer: 15 % packet loss"],
  ["no refusal", checked(PORT, refused), LOSS, "refused"],
  ["no other kind of tunnel", checked(ENCRYPTED, silent, hostsAnswer), LOSS, "no packets pass the tunnel"],
  ["no other pair", checked(TUNNEL, silent, hostsAnswer), { ...LOSS, peerId: "n3" }, "no packets pass the tunnel"],
] as const) {
  test(`a measured loss explains ${title}`, (t) => {
    const [finding] = diagnose([probe], [], 4789, [loss]);
    t.is(finding?.found, found);
    t.is(/overloaded link/.test(finding!.remedy), found.includes("loss"));
  });
}

const TCP: ProbeSubject = { kind: "tunnel-tcp", network: "ingress" };
const lostSyn = checked(TCP, { ...silent, linkName: "ens192" });
const back = { nodeId: "n2", toNodeId: "n1", from: "two", to: "one" };
const OFFLOAD = /^on one, run ethtool -K ens192 tx-checksum-ip-generic off, .* tsctl init --data-path-port 7789$/;

const TCP_ROWS: readonly (readonly [string, readonly CompletedProbe[], readonly RegExp[], port?: number])[] = [
  ["a refusal is an answer", [checked(TCP, refused)], []],
  ["ICMP passes", [checked(TUNNEL, answered), lostSyn], [OFFLOAD]],
  ["a port suffers too", [lostSyn, checked(PORT, silent)], [OFFLOAD, OFFLOAD]],
  ["ICMP is lost too", [checked(TUNNEL, silent, hostsAnswer), lostSyn], [/^allow UDP port 4789 /]],
  ["ICMP is lost on the way back", [checked(TUNNEL, silent, { ...hostsAnswer, ...back }), lostSyn], [/^allow UDP/]],
  ["the node names no interface", [checked(TCP, silent)], [/ethtool -K INTERFACE .* data path address/]],
  ["the port is not NSX's", [lostSyn], [/ at every boot$/], 7789],
  ["the tunnel is encrypted", [checked({ ...TCP, encryption: "wireguard" }, silent)], [/^look for a packet filter/]],
];
for (const [title, probes, remedies, port = 4789] of TCP_ROWS) {
  test(`TCP in a tunnel: ${title}`, (t) => {
    const findings = diagnose(probes, [], port);
    t.is(findings.length, remedies.length);
    for (const [at, remedy] of remedies.entries()) t.regex(findings[at]!.remedy, remedy);
  });
}

test("half-closed connections are judged by the timeout that the node's operator has chosen", (t) => {
  const findings = (result: Partial<ProbeResult>) =>
    diagnose([checked({ kind: "half-closed", at: "the host" }, { ...answered, ...result })], [], 4789).length;
  t.is(findings({ seconds: 119 }), 1);
  t.is(findings({ seconds: 119, chosenSeconds: 120 }), 0);
  t.is(findings({ seconds: 59, chosenSeconds: 120 }), 1);
});
