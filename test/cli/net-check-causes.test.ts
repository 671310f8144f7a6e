/** Tests that plain `tsctl net check` names each cause once. */
import test from "ava";
import { ItemState, NodeObservation } from "../../src/api/generated/tswarm/v1/link.js";
import { ProbeOutcome as Outcome, Probe, ProbeResult } from "../../src/api/generated/tswarm/v1/probe.js";
import { causesOf, renderCauses } from "../../src/cli/net/check/causes.js";
import { type CompletedProbe, probeFindings } from "../../src/cli/net/check/diagnose.js";
import type { ProbeSubject } from "../../src/cli/net/check/plan.js";

/** @param ways such as "h1>h2", or "h1>" for a probe of no other node */
function failed(subject: ProbeSubject, ways: string, outcome = Outcome.PROBE_SILENT): readonly CompletedProbe[] {
  return ways.split(" ").map((way) => {
    const [from = "", to = ""] = way.split(">");
    const ends = { nodeId: from, from, to, ...(to && { toNodeId: to }) };
    return { ...ends, subject, probe: Probe.create(), result: ProbeResult.create({ outcome }) };
  });
}

const tunnel = (network: string, ways: string) => failed({ kind: "tunnel", network }, ways);
const port = (service: string, ways: string, outcome?: Outcome) =>
  failed({ kind: "port", service, port: "8080/tcp", target: 80, isInternal: false }, ways, outcome);

function causes(probes: readonly CompletedProbe[], ...blocking: readonly string[]): readonly string[] {
  const items = [{ kind: "firewall", key: "tunnels", state: ItemState.ITEM_DIFFERENT, found: "blocked by a rule" }];
  const observations = blocking.map((nodeId) => NodeObservation.fromPartial({ nodeId, result: { items } }));
  const { rows, notes } = causesOf(probeFindings(probes, observations, 4789));
  return [...rows.map(({ from, to, what, found }) => `${from} > ${to}, ${what}: ${found}`), ...notes];
}

const AROUND_H3 = "h3>h1 h3>h2 h1>h3 h2>h3";
const BEHIND_TUNNELS = [
  ...tunnel("ingress", AROUND_H3),
  ...tunnel("shop", AROUND_H3),
  ...failed({ kind: "virtual", network: "shop", name: "db" }, "h3>"),
  ...port("web", "h1>h3"),
];

test("a rule against tunnels is one row, with or without knowing the rule", (t) => {
  const note =
    "The same cause affects 8 more probes, from h1, h2, h3: network ingress, network shop, virtual address on shop, port 8080/tcp of web.";
  t.deepEqual(causes(BEHIND_TUNNELS, "h3"), ["h1, h2 > h3, network ingress: blocked by a rule", note]);
  t.deepEqual(causes(BEHIND_TUNNELS), ["h1, h2 > h3, network ingress: no packets pass the tunnel", note]);
});

test("of two nodes, the row leads to the one that has the rule", (t) => {
  t.is(causes(tunnel("ingress", "h2>h1 h1>h2"), "h2")[0], "h1 > h2, network ingress: blocked by a rule");
});

test("different causes keep their rows", (t) => {
  const refused = ["web", "api"].flatMap((service) => port(service, "h1>h3", Outcome.PROBE_REFUSED));
  t.deepEqual(causes([...tunnel("ingress", "h1>h2 h1>h3 h3>h1"), ...refused], "h2", "h3"), [
    "h1 > h2, network ingress: blocked by a rule",
    "h1 > h3, network ingress: blocked by a rule",
    "h1 > h3, port 8080/tcp of web: refused",
    "h1 > h3, port 8080/tcp of api: refused",
    "The cause in row 2 affects 1 more probe, from h3: network ingress.",
  ]);
});

const having = (more: Partial<CompletedProbe>, probes: readonly CompletedProbe[]): readonly CompletedProbe[] =>
  probes.map((one) => ({ ...one, ...more }));
const RULE = "iptables-nft filter: -A DOCKER-USER ! -s 198.51.100.0/24 -i eth0 -j DROP";
const TO_DOWN = having({ isToDownNode: true }, [...tunnel("shop", "h1>h3 h2>h3"), ...port("web", "h1>h3")]);
const START = 'h3: node h3 is down | start tswarmd on h3; if it runs, see "tsctl why h3"';
const firewall = (key: string) => ({
  kind: "firewall",
  key,
  state: ItemState.ITEM_DIFFERENT,
  found: "a rule",
  remedy: "open",
});

/** The probes, the drift of h3, and the rows as "TO: FOUND | REMEDY". */
// biome-ignore format: a table
const REMEDIES: Readonly<Record<string, readonly [readonly CompletedProbe[], readonly object[], readonly string[]]>> = {
  "a node that is down": [TO_DOWN, [], [START]],
  "a port of a node that is down": [TO_DOWN.slice(-1), [], [START]],
  "a host that is off": [having({ followUp: { shortPasses: false, hostAnswers: false } }, TO_DOWN.slice(0, 1)), [], ["h3: host h3 is unreachable from h1 | check the network between the hosts: ping h3"]],
  "another fault beside a node that is down": [[...TO_DOWN, ...port("web", "h1>h2")], [], [START, "h2: no answer | "]],
  "a rule against tunnels": [tunnel("ingress", AROUND_H3), [firewall("tunnels")], ["h3: a rule | on h3: open"]],
  "a rule that is found as drift": [port("web", "h1>h3"), [firewall("from tasks")], ["h3: no answer: firewall from tasks is different | on h3: open"]],
  "a rule against some clients": [having({ blockedBy: RULE }, port("web", "h1>h2 h3>h2")), [], [`h2: blocked by ${RULE} | if that is not intended, change that rule on h2`]],
  "a rule that rejects them": [having({ blockedBy: RULE }, port("web", "h1>h2", Outcome.PROBE_REFUSED)), [], [`h2: blocked by ${RULE} | if that is not intended, change that rule on h2`]],
};

for (const [title, [probes, items, expected]] of Object.entries(REMEDIES)) {
  test(`the cause and the remedy for ${title}`, (t) => {
    const observations = [NodeObservation.fromPartial({ nodeId: "h3", result: { items } })];
    const { rows } = causesOf(probeFindings(probes, observations, 4789));
    t.deepEqual(
      rows.map(({ to, found, remedy }) => `${to}: ${found} | ${remedy}`),
      expected,
    );
  });
}

test("a narrow screen shows the whole cause, and the client beside a host is explained", (t) => {
  const beside = having({ from: "beside h2", probe: Probe.create({ from: "stranger" }) }, port("web", "h2>h2"));
  const probes = having({ blockedBy: RULE }, [...beside, ...port("web", "h1>h2")]);
  const { rows, notes } = causesOf(probeFindings(probes, [], 4789));
  t.deepEqual(renderCauses(rows, 80).split("\n"), [
    "From beside h2, h1 to h2, port 8080/tcp of web:",
    "  blocked by iptables-nft filter: -A DOCKER-USER ! -s 198.51.100.0/24 -i eth0 -j",
    "  DROP",
    "",
  ]);
  for (const columns of [undefined, 200]) t.regex(renderCauses(rows, columns), /^FROM +TO +WHAT +FOUND\n.* -j DROP\n$/);
  t.regex(notes.join(), /^"beside h2" is a test client on that host/);
});
